/**
 * The commands of Convex that we tell people to run. `deploy` pushes to the production deployment, so its variables are
 * set with `--prod`: without it they would be those of the dev deployment. The generated code stays as it is committed: what
 * `deploy` would write has another form, and `npm run codegen` compares it.
 */
export const DEPLOY = "npx convex deploy --codegen disable";

export const setVariable = (name: string, value: string): string =>
  `npx convex env set --prod ${name} ${value}`;

/** Works wherever this program does: many systems have no sha256sum. The line end of the file is no part of the key. */
const hashOfKeyIn = (keyFile: string): string =>
  `"$(node -p 'crypto.hash("sha256", fs.readFileSync(0, "utf8").trim())' < ${forShell(keyFile)})"`;

const setOperatorKeyHash = (keyFile: string): string =>
  setVariable("HOLDFAST_OPERATOR_KEY_HASH", hashOfKeyIn(keyFile));

/** Where this server has from what a deployment has to know of it. */
export interface SecretPlaces {
  /** A file, or a variable of the environment. */
  readonly serverSecretPlace: string;
  readonly operatorKeyFile: string;
}

/** No command that sets the value: other servers may live by what is there, and it would lock them out. */
export function acceptServerSecret({ serverSecretPlace }: SecretPlaces): string {
  return (
    `add the secret in ${serverSecretPlace} to HOLDFAST_SERVER_SECRETS on the deployment; append it ` +
    "after a comma and keep the current value, which other servers may use (npx convex env get " +
    "--prod HOLDFAST_SERVER_SECRETS shows it)"
  );
}

/** A deployment knows one operator key, which the servers on it share. */
export function acceptOperatorKey({ operatorKeyFile }: SecretPlaces): string {
  return (
    `if another server uses this deployment, copy its operator key to ${operatorKeyFile}; otherwise ` +
    `run: ${setOperatorKeyHash(operatorKeyFile)}`
  );
}

/** Adapts advice to the deployment that `env` selects: Convex's CLI refuses `--prod` on a self-hosted one. */
export function forDeployment(advice: string, env: Readonly<Record<string, string | undefined>>): string {
  return env["CONVEX_SELF_HOSTED_URL"] ? advice.replaceAll(" --prod", "") : advice;
}

export function forShell(path: string): string {
  return /^[\w./@%+=:,-]+$/.test(path) ? path : `'${path.replaceAll("'", String.raw`'\''`)}'`;
}
