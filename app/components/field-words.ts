import type { FieldError } from "../../lib/shared/problem.ts";

/** What is wrong with the fields of a form, by the name that each field has in the functions. */
export type Faults = Readonly<Record<string, string>>;

/** Where the faults are that a form has no field for. A form shows them by its button. */
export const OF_FORM = "";

/** A character is named by its code, as U+3000, which is no amount. */
const AMOUNT = /(?<!U\+)\b\d{4,}/g;

/** The functions name a field as the API does ("units must be…"); a form calls it by its label. */
export function faultsOf(errors: readonly FieldError[], labels: Readonly<Record<string, string>>): Faults {
  const faults: Record<string, string> = {};
  for (const { path, message } of errors) {
    const label = labels[path];
    const said = message.startsWith(`${path} `) ? message.slice(path.length + 1) : message;
    const fault = `${label === undefined ? message : `${label} ${said}`}.`.replaceAll(AMOUNT, grouped);
    const place = label === undefined ? OF_FORM : path;
    faults[place] = faults[place] === undefined ? fault : `${faults[place]} ${fault}`;
  }
  return faults;
}

const grouped = (digits: string): string => BigInt(digits).toLocaleString("en-US");
