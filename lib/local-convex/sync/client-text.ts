import { randomBytes } from "node:crypto";

/**
 * A function's failure as clients see it, the same as over HTTP. The id only tells two failures apart.
 * As on a production deployment, public clients do not see the message, which may quote data and a stack.
 */
export function clientText(message: string, isPublic: boolean): string {
  return `[Request ID: ${randomBytes(8).toString("hex")}] Server Error${isPublic ? "" : `\n${message}`}`;
}
