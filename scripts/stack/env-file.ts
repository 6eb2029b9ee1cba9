import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeText, EncodingError } from "../../lib/shared/decode-text.ts";
import { CliError } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";

/**
 * Patterns for one statement of an env file: a blank line, a comment or an assignment. `util.parseEnv` and dotenv are
 * not used, because they silently skip a line that they cannot parse. In an unquoted value, "#" starts a comment only
 * after a space.
 */
const SPACE = String.raw`[^\S\n]*`;
const VALUE = String.raw`(?<quote>["'\x60])(?<quoted>(?:(?!\k<quote>)[^])*)\k<quote>|(?<bare>[^\s"'\x60“”‘’#][^\n#]*(?<!\s))?(?!#)`;
const STATEMENT = `${SPACE}(?:(?:export[ \t]+)?(?<name>[A-Za-z_][\\w.-]*)${SPACE}=${SPACE}(?:${VALUE}))?${SPACE}(?:#[^\n]*)?(?:\n|$)`;

/**
 * Valid names that .env.example does not list, because the operator chooses them or only Holdfast's scripts and tests
 * use them.
 */
const OTHER_NAMES =
  /^HOLDFAST_(?:TEST_\w+|UPSTREAM_\w+_(?:URL|KEY)|URL|API_KEY|OPERATOR_KEY(?:_HASH)?|OPERATOR_JWKS|SPOOL_FSYNC|WATCHES_PARENT)$/;

/** Reads a file like .env.example. Empty values are omitted, so they override nothing. Throws CliError. */
export function readEnvFile(file: string): Record<string, string> {
  const text = readText(file).replaceAll(/\r\n?/g, "\n");
  const values = new Map<string, string>();
  const statement = new RegExp(STATEMENT, "y");
  while (statement.lastIndex < text.length) {
    const start = statement.lastIndex;
    const groups = statement.exec(text)?.groups;
    if (groups === undefined) {
      // The line may contain a secret, so it is not quoted.
      const line = text.slice(0, start).split("\n").length;
      throw new CliError(
        `line ${line} of ${file} is not NAME=value; use matching straight quotes, and quote a value that contains #`,
      );
    }
    const { name, quote, quoted, bare = "" } = groups;
    if (name === undefined) continue;
    const value = (quote === '"' ? quoted?.replaceAll(String.raw`\n`, "\n") : quoted) ?? bare;
    if ((values.get(name) ?? value) !== value)
      throw new CliError(`${file} sets ${name} twice with different values; remove one`);
    if (value !== "") values.set(name, value);
  }
  return Object.fromEntries(values);
}

/**
 * Returns the text of an env file without the empty variables. Such files have no escape for a quote, so each value gets
 * a kind of quote that it lacks. Throws CliError if there is none.
 */
export function formatEnvFile(variables: Readonly<Record<string, string | undefined>>): string {
  const lines = Object.entries(variables).flatMap(([name, value = ""]) => {
    if (value === "") return [];
    // Within double quotes, readers interpret a backslash, and a shell also a dollar sign.
    const quote = ["'", ...(value.includes("\\") ? [] : ['"']), "`"].find((each) => !value.includes(each));
    if (quote === undefined)
      throw new CliError(`${name} has too many kinds of quotes for an env file; remove one kind`);
    return [`${name}=${quote}${value}${quote}\n`];
  });
  return lines.join("");
}

/** One warning for each HOLDFAST_* name that .env.example does not document, which is usually a typo. */
export function unknownVariableWarnings(env: Readonly<Record<string, string | undefined>>): string[] {
  const example = join(ROOT, ".env.example");
  if (!existsSync(example)) return [];
  const known = new Set(readText(example).match(/HOLDFAST_\w+/g));
  return Object.keys(env)
    .filter((name) => /^HOLDFAST[_-]/i.test(name) && !known.has(name) && !OTHER_NAMES.test(name))
    .map((name) => `warning: ${name} is not a known setting; check its spelling against .env.example`);
}

/** Reads a file in UTF-8, or in UTF-16 with a byte order mark. Throws CliError. */
export function readText(file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (cause) {
    if (cause instanceof EncodingError)
      throw new CliError(`${file} ${cause.message}; save it as UTF-8`, { cause });
    throw new CliError(`cannot read ${file}; check the path and permissions`, { cause });
  }
}
