// Parses command lines with typed and bounded options, generates their help text, and prints errors as one line.
import { parseArgs } from "node:util";

type IntegerOption = {
  type: "integer";
  minimum?: number;
  maximum?: number;
  default?: number;
  help: string;
};
type NumberOption = {
  type: "number";
  minimum?: number;
  maximum?: number;
  default?: number;
  help: string;
};
/** A positional option is given without its name. The values of a multiple option are joined with commas. */
type StringOption = {
  type: "string";
  default?: string;
  positional?: true;
  multiple?: true;
  help: string;
};
type UrlOption = { type: "url"; default?: string; help: string };
/** The value is milliseconds. */
type DurationOption = { type: "duration"; default?: number; help: string };
type BooleanOption = { type: "boolean"; help: string };
export type OptionSpec =
  | IntegerOption
  | NumberOption
  | StringOption
  | UrlOption
  | DurationOption
  | BooleanOption;
export type OptionSpecs = Record<string, OptionSpec>;

/** The type of an option's parsed value. It can be undefined unless the option is a boolean or has a default. */
type OptionValue<O extends OptionSpec> = O extends BooleanOption
  ? boolean
  : O extends IntegerOption | NumberOption | DurationOption
    ? O extends { default: number }
      ? number
      : number | undefined
    : O extends { default: string }
      ? string
      : string | undefined;

export type Parsed<S extends OptionSpecs> = { [K in keyof S]: OptionValue<S[K]> } & { help: boolean };

/** An error that the user can fix. It is printed as one line, and the process exits with `exitCode`. */
export class CliError extends Error {
  readonly exitCode: number;

  constructor(message: string, { exitCode = 1, cause }: { exitCode?: number; cause?: unknown } = {}) {
    super(message, { cause });
    this.name = "CliError";
    this.exitCode = exitCode;
  }
}

/** The exit code for an invalid command line. */
const EXIT_USAGE = 2;

export function usageError(message: string): CliError {
  return new CliError(message, { exitCode: EXIT_USAGE });
}

/**
 * Reads `argv` (without node and the script). Names are given and returned in kebab-case, without the dashes.
 * Throws CliError with exit code 2 for an unknown option, a missing value or a value out of bounds.
 */
export function parseOptions<const S extends OptionSpecs>(specs: S, argv: readonly string[]): Parsed<S> {
  const raw = rawValues(specs, argv);
  const values: Record<string, unknown> = { help: raw.help === true };
  for (const [name, spec] of Object.entries(specs)) {
    const given = raw[name];
    const text = Array.isArray(given) ? given.join(",") : given;
    if (spec.type === "boolean") values[name] = text === true;
    else values[name] = typeof text === "string" ? parseValue(name, spec, text) : spec.default;
  }
  return values as Parsed<S>;
}

function rawValues(
  specs: OptionSpecs,
  argv: readonly string[],
): Record<string, string | boolean | (string | boolean)[] | undefined> {
  const options: Record<string, { type: "string" | "boolean"; short?: string; multiple?: boolean }> = {
    help: { type: "boolean", short: "h" },
  };
  for (const [name, spec] of Object.entries(specs)) {
    options[name] = { type: spec.type === "boolean" ? "boolean" : "string", multiple: "multiple" in spec };
  }
  const [positional] = Object.entries(specs).find(([, spec]) => "positional" in spec) ?? [];
  if (positional !== undefined) delete options[positional];
  let parsed;
  try {
    parsed = parseArgs({ args: [...argv], options, allowPositionals: positional !== undefined });
  } catch (error) {
    throw usageError(describeParseError(error, argv));
  }
  const [first, second] = parsed.positionals;
  if (second !== undefined) throw usageError(`unexpected argument ${second}`);
  return positional === undefined ? parsed.values : { ...parsed.values, [positional]: first };
}

/** Shortens a `parseArgs` error, which has several sentences, to one that names the option. */
function describeParseError(error: unknown, argv: readonly string[]): string {
  const message = error instanceof Error ? error.message : String(error);
  const option = /'(-[^ '=]+)/.exec(message)?.[1] ?? argv.find((word) => !word.startsWith("-")) ?? "";
  if (message.startsWith("Unknown option")) return `unknown option ${option} (see --help)`;
  if (message.startsWith("Unexpected argument"))
    return `unexpected argument ${/'([^']*)'/.exec(message)?.[1]}`;
  if (message.includes("does not take an argument")) return `${option} takes no value`;
  return `${option} needs a value`;
}

function parseValue(name: string, spec: Exclude<OptionSpec, BooleanOption>, text: string): string | number {
  switch (spec.type) {
    case "integer":
      if (!/^-?\d+$/.test(text)) throw usageError(`--${name} must be a whole number, not "${text}"`);
      return inBounds(name, spec, Number(text));
    case "number":
      if (!/^-?\d+(\.\d+)?$/.test(text)) throw usageError(`--${name} must be a number, not "${text}"`);
      return inBounds(name, spec, Number(text));
    case "duration":
      return parseDuration(name, text);
    case "url":
      return parseUrl(`--${name}`, text);
    default:
      if (text === "") throw usageError(`--${name} must not be empty`);
      return text;
  }
}

function inBounds(
  name: string,
  { minimum = 0, maximum = Number.MAX_SAFE_INTEGER }: { minimum?: number; maximum?: number },
  value: number,
): number {
  if (value < minimum || value > maximum) {
    throw usageError(`--${name} must be from ${minimum} to ${maximum}, not ${value}`);
  }
  return value;
}

const UNIT_MS: ReadonlyMap<string | undefined, number> = new Map([
  ["ms", 1],
  ["s", 1000],
  ["m", 60_000],
  ["h", 3_600_000],
  ["d", 86_400_000],
]);

function parseDuration(name: string, text: string): number {
  const match = /^(\d+)(ms|s|m|h|d)$/.exec(text);
  const unitMs = UNIT_MS.get(match?.[2]);
  if (!match || !unitMs) {
    throw usageError(`--${name} must be a duration such as 500ms, 30s, 10m, 2h or 1d, not "${text}"`);
  }
  return inBounds(name, {}, Number(match[1]) * unitMs);
}

/**
 * @param name the option or variable, for the error
 */
export function parseUrl(name: string, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (!url || (url.protocol !== "http:" && url.protocol !== "https:")) {
    throw usageError(`${name} must be an http or https URL, not "${text}"`);
  }
  return `${url.origin}${url.pathname.replace(/\/+$/, "")}`;
}

/**
 * Builds the text of --help.
 * @param usage the command's syntax, followed by its description
 */
export function helpText(usage: string, specs: OptionSpecs): string {
  const rows = Object.entries(specs).map(([name, spec]) => {
    if ("positional" in spec) return [name.toUpperCase(), spec.help];
    const value = spec.type === "boolean" ? "" : ` <${spec.type}>`;
    const fallback =
      "default" in spec && spec.default !== undefined ? ` (default ${formatDefault(spec)})` : "";
    return [`--${name}${value}`, `${spec.help}${fallback}`];
  });
  rows.push(["--help", "show this help"]);
  const width = Math.max(...rows.map(([left]) => left?.length ?? 0));
  const text = [usage, "", ...rows.map(([left, right]) => `  ${left?.padEnd(width)}  ${right}`)].join("\n");
  const isBin = /\/holdfast(?:\.mjs)?$/.test(process.argv[1] ?? "");
  return isBin
    ? text.replaceAll(/(?:npm (?:run )?|node scripts\/)(?!clock|run)(\w+)(?:\.mjs| --(?= ))?/g, "holdfast $1")
    : text;
}

/** Formats an option's default as the user would type it, such as `30s`. */
function formatDefault(spec: Exclude<OptionSpec, BooleanOption>): string {
  if (spec.type !== "duration") return String(spec.default);
  const ms = Number(spec.default);
  const [unit, unitMs] = [...UNIT_MS].findLast(([, one]) => ms % one === 0) ?? ["ms", 1];
  return `${ms / unitMs}${unit}`;
}

/**
 * Runs a script's main function, and uses its result as the exit code. A CliError is printed as one line on stderr. Any
 * other error is a bug, and is printed with its stack trace.
 * @param name the prefix of error messages
 */
export async function runMain(name: string, main: (argv: string[]) => Promise<number>): Promise<void> {
  exitOnBrokenPipe();
  try {
    process.exitCode = await main(process.argv.slice(2));
  } catch (error) {
    if (error instanceof CliError) {
      console.error(`${name}: ${error.message}`);
      process.exitCode = error.exitCode;
      return;
    }
    console.error(error);
    process.exitCode = 1;
  }
}

/** Parses the command line, then prints the help or runs `main` as `runMain` does. */
export function runCommand<const S extends OptionSpecs>(
  name: string,
  usage: string,
  specs: S,
  main: (options: Parsed<S>) => number | Promise<number>,
): Promise<void> {
  return runMain(name, async (argv) => {
    const options = parseOptions(specs, argv);
    if (!options.help) return await main(options);
    console.log(helpText(usage, specs));
    return 0;
  });
}

/** The exit code that a shell reports for a command killed by SIGPIPE. */
const EXIT_NO_READER = 141;

let needsReader = true;

/** Keeps the script running after the reader of its output has ended. A server calls this, because its output is a log. */
export function outliveReader(): void {
  needsReader = false;
  // A stream's error is thrown unless it has a listener.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
}

/**
 * Ends the script when the reader of its output closes the pipe, as `| head` does. If the script handles SIGTERM, it
 * shuts down through that handler. Any other write error, such as a full disk under a log file, only loses the line.
 */
function exitOnBrokenPipe(): void {
  const onError = (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE" || !needsReader) return;
    needsReader = false;
    if (process.listenerCount("SIGTERM") === 0) process.exit(EXIT_NO_READER);
    process.kill(process.pid, "SIGTERM");
  };
  process.stdout.on("error", onError);
  process.stderr.on("error", onError);
}
