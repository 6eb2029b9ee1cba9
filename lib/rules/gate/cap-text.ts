import { type Display, formatFigure } from "../../shared/unit-text.ts";
import { capWindowHoursOf } from "./caps.ts";
import type { CapView } from "./types.ts";

/** A cap in words, such as `300 per day for member ann`. */
export function describeCap({ units, per, by, value }: CapView, display?: Display): string {
  const hours = capWindowHoursOf(per);
  const period = hours === null ? per : hours === 1 ? "hour" : `${hours} hours`;
  const scope =
    by === undefined ? "" : typeof value === "string" ? ` for ${by} ${value}` : ` without a ${by}`;
  return `${formatFigure(units, display)} per ${period}${scope}`;
}
