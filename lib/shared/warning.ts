import { type ObjectType, v } from "convex/values";

/** The text of a warning or a refusal. Screens show `summary` if there is one, and otherwise `message`. */
export const textFields = { message: v.string(), summary: v.optional(v.string()) };
export type Text = ObjectType<typeof textFields>;

/** `summary` states the effect in the dashboard's words. Only `advice`, which is for API callers, names request fields. */
export function withAdvice(summary: string, advice: string): Text {
  return { message: `${summary}. ${advice}`, summary };
}
