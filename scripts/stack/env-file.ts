import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { CliError } from "../support/cli.mjs";

/** The variables of a file like .env.example. An empty one is left out, so that it takes nothing away. Throws CliError. */
export function readEnvFile(file: string): Record<string, string> {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (cause) {
    throw new CliError(`the file ${file} cannot be read`, { cause });
  }
  const given = parseEnv(text);
  const unclear = nameWithTwoValues(text, given);
  if (unclear !== undefined)
    throw new CliError(`the file ${file} gives ${unclear} twice, with different values`);
  return Object.fromEntries(
    Object.entries(given).filter((entry): entry is [string, string] => Boolean(entry[1])),
  );
}

/** The last value would count, and nothing would say so. An empty line of the example that is filled in below is no second one. */
function nameWithTwoValues(text: string, given: NodeJS.Dict<string>): string | undefined {
  const lines = text.split("\n").flatMap((line) => Object.entries(parseEnv(line)));
  const isRepeated = (name: string) => lines.filter(([other]) => other === name).length > 1;
  return lines.find(([name, value]) => value !== "" && value !== given[name] && isRepeated(name))?.[0];
}
