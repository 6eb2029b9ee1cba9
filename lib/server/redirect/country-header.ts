type Environment = Readonly<Record<string, string | undefined>>;

const settingOf = (env: Environment): string => env["HOLDFAST_COUNTRY_HEADER"]?.trim().toLowerCase() ?? "";
const HEADER_NAME = /^[\w.-]+$/;

/** Returns the lower-case name of the header that has the visitor's country, or undefined if there is none. */
export function countryHeaderOf(env: Environment): string | undefined {
  return HEADER_NAME.exec(settingOf(env))?.[0];
}

export function countryHeaderError(env: Environment): string | null {
  const isValid = settingOf(env) === "" || countryHeaderOf(env) !== undefined;
  return isValid ? null : "must be the name of one header, such as CF-IPCountry";
}
