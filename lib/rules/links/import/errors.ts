/** The file, or one row of it, cannot be read. The message is for the user. */
export class ImportError extends Error {
  override readonly name = "ImportError";
}
