import { parseAnchor } from "../../billing/cycle.ts";
import { CAP_UNITS_MIN } from "../link-fields.ts";

/** A cell's value, or a problem that is worded to follow the cell's text, such as "is not a date". */
export type ParsedValue<T> = { readonly value: T } | { readonly problem: string };

/** How databases, scripts and people write "no value" in a column of dates, numbers, flags or URLs. */
export const EMPTY_VALUE_PATTERN =
  /^(?:|null|\\N|none|nil|nan|nat|undefined|n\/?a|never|unlimited|inf(?:inity)?|[-–—]|0000-00-00[ 0:.]*)$/i;

/**
 * The values that mean yes. "archived" and "hidden" count as active, because such links still redirect at other
 * shorteners.
 */
const YES =
  /^(?:y|yes|t|true|on|1(?:\.0+)?|active|enabled|archived|hidden|ja|wahr|oui|vrai|s[ií]|verdadero)$/i;
const NO =
  /^(?:n|no|f|false|off|0(?:\.0+)?|inactive|disabled|deactivated|deleted|expired|nein|falsch|non|faux|falso)$/i;

export function parseFlag(text: string): ParsedValue<boolean> {
  return YES.test(text) || NO.test(text) ? { value: YES.test(text) } : { problem: "is not yes or no" };
}

/** Accepts 1000, 1000.0, 1,000, 1 000, 1.000.000 and 1e+03. */
export function parseCap(text: string): ParsedValue<number> {
  if (/^\d{1,3}\.\d{3}$/.test(text)) return { problem: "is ambiguous; write it without a separator" };
  const grouped = /^([1-9]\d{0,2}([,.'’_\s])\d{3}(?:\2\d{3})*)(?:(?!\2)[.,]0{1,2})?$/.exec(text);
  const digits = (grouped ?? /^\+?(\d+)(?:\.0+|,00?)?$/.exec(text))?.[1];
  const value = Number(/^\d(?:\.\d+)?e\+?\d+$/i.test(text) ? text : digits?.replaceAll(/\D/g, ""));
  return Number.isSafeInteger(value) && value >= CAP_UNITS_MIN
    ? { value }
    : {
        problem: `is not a whole number from ${CAP_UNITS_MIN} to ${Number.MAX_SAFE_INTEGER}; leave it empty for no cap`,
      };
}

const MONTHS = "january february march april may june july august september october november december".split(
  " ",
);
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*\.?,? /i;
const TIME = /(?:T|,? (?:at )?)(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(?: ?([ap])\.?m\.?)?(.*)$/i;
/** A time zone, including Go's "+0100 CET" and JavaScript's "GMT+0100 (Central European Standard Time)". */
const ZONE = /^(?:Z|UTC|GMT)?(?: ?([+-])(\d\d?)(?::?(\d\d))?(?: [A-Z]{2,5}| \(.*\)|\[.*\])?)?$/i;
const NOT_A_DATE = { problem: "is not a date; use ISO 8601, such as 2027-01-31T12:00Z" };

const pad = (part: number | string): string => String(part).padStart(2, "0");

export type DateOrder = "day first" | "month first";

/**
 * Detects whether a column's dates put the day or the month first. Undefined if its unambiguous dates disagree, or
 * there are none.
 */
export function dateOrderOf(cells: readonly string[]): DateOrder | undefined {
  const orders = new Set<DateOrder>();
  for (const cell of cells) {
    const [, first, second] = /^\s*(\d\d?)[-/](\d\d?)[-/]\d{4}\b/.exec(cell.slice(0, 40)) ?? [];
    if (Number(first) > 12 && Number(second) <= 12) orders.add("day first");
    if (Number(second) > 12 && Number(first) <= 12) orders.add("month first");
  }
  return orders.size === 1 ? [...orders][0] : undefined;
}

/** Milliseconds since 1970. A time without a zone is UTC. `order` decides a date such as 04/03/2037. */
export function parseTime(typed: string, order?: DateOrder): ParsedValue<number> {
  if (/^\d{13}$/.test(typed)) return { value: Number(typed) };
  if (/^\d{10}(?:\.\d+)?$/.test(typed)) return { value: Math.round(Number(typed) * 1000) };
  const text = typed
    .replaceAll(/\s+/g, " ")
    .replace(WEEKDAY, "")
    .replace(/^(\d{8}T\d\d)(\d\d)(\d\d)/, "$1:$2:$3");
  const time = TIME.exec(text);
  const date = parseDate(text.slice(0, time?.index), order);
  if ("problem" in date) return date;
  const [, hour = "0", minute = "0", second = "0", fraction = "0", half, zoneText = ""] = time ?? [];
  const zone = ZONE.exec(zoneText.trim());
  if (zone === null) return { problem: "has an unknown time zone; use an offset, such as +01:00" };
  if (half !== undefined && Number(hour) > 12) return NOT_A_DATE;
  const [, sign = "+", zoneHour = "0", zoneMinute = "0"] = zone;
  const hours = half === undefined ? hour : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0);
  const clock = `${pad(hours)}:${pad(minute)}:${pad(second)}.${fraction.slice(0, 3)}`;
  const parsed = parseAnchor(`${date.value}T${clock}${sign}${pad(zoneHour)}:${pad(zoneMinute)}`);
  return parsed.ok ? { value: parsed.anchorMs } : { problem: "is not a date and time that exists" };
}

/** Whether a text that `parseTime` accepts is neither a Unix time nor has a time of day. */
export const isDateOnly = (typed: string): boolean => !/^\d{10}|^\d{8}T|:/.test(typed);

/** Parses a date, and returns it as YYYY-MM-DD. */
function parseDate(text: string, order: DateOrder | undefined): ParsedValue<string> {
  const parts =
    /^(\d{4})(\d\d)(\d\d)$/.exec(text)?.slice(1) ??
    text.replace(/(?<=\d)(?:st|nd|rd|th)\b/i, "").split(/[-/., ]+/);
  const [first = "", second = "", third = ""] = parts;
  const date = (year: string, month: string, day: string): ParsedValue<string> => {
    const named = month.length < 3 ? 0 : MONTHS.findIndex((name) => name.startsWith(month.toLowerCase())) + 1;
    const value = `${year}-${pad(named || month)}-${pad(day)}`;
    return parts.length === 3 && /^\d{4}-\d\d-\d\d$/.test(value) ? { value } : NOT_A_DATE;
  };
  if (/^\d{4}$/.test(first)) return date(first, second, third);
  if (/^\d\d$/.test(third)) return { problem: "has a two-digit year; use ISO 8601, such as 2027-01-31" };
  if (/^\D/.test(first) || Number(second) > 12) return date(third, first, second);
  // Dates with dots put the day first.
  const isDayFirst =
    /^\D/.test(second) || Number(first) > 12 || Number(first) === Number(second) || text.includes(".");
  const dayFirst = date(third, second, first);
  if (isDayFirst || order === "day first" || "problem" in dayFirst) return dayFirst;
  return order === "month first"
    ? date(third, first, second)
    : { problem: "could be day first or month first; use ISO 8601, such as 2027-01-31" };
}
