/** Levels of arrays and objects in any JSON input. Convex allows a value as many, and our requests need four. */
export const JSON_DEPTH_MAX = 64;

/**
 * Whether JSON text nests deeper than `depthMax`. It reads the text once and does not recurse, so call it before anything
 * that walks the parsed value. The text need not be well-formed.
 */
export function isTooDeep(text: string, depthMax: number = JSON_DEPTH_MAX): boolean {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at];
    if (character === '"') isInString = !isInString;
    else if (isInString) at += character === "\\" ? 1 : 0;
    else if (character === "]" || character === "}") depth -= 1;
    else if ((character === "[" || character === "{") && ++depth > depthMax) return true;
  }
  return false;
}

/** The parsed value, or undefined if the text is not JSON or is nested too deeply. */
export function parseJson(text: string): unknown {
  try {
    return isTooDeep(text) ? undefined : (JSON.parse(text) as unknown);
  } catch {
    return undefined;
  }
}
