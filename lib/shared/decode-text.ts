/** The message is a clause about the file. The caller adds the remedy, which depends on where the file came from. */
export class EncodingError extends Error {
  override readonly name = "EncodingError";
}

const BYTE_ORDER_MARKS: Readonly<Record<string, readonly number[]>> = {
  "utf-8": [0xef, 0xbb, 0xbf],
  "utf-16le": [0xff, 0xfe],
  "utf-16be": [0xfe, 0xff],
};

/** Decodes a file by its byte order mark, or else as `charset`. Throws `EncodingError`. */
export function decodeText(bytes: Uint8Array, charset = "utf-8"): string {
  const [encoding = charset] =
    Object.entries(BYTE_ORDER_MARKS).find(([, mark]) => mark.every((byte, at) => bytes[at] === byte)) ?? [];
  const notText = `is not ${encoding.slice(0, 40).toUpperCase()} text`;
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    const unknown = `has the unknown encoding "${encoding.slice(0, 40)}"`;
    throw new EncodingError(cause instanceof RangeError ? unknown : notText, { cause });
  }
  // Zero bytes are valid UTF-8, but come from a binary file or from UTF-16 without a mark.
  if (text.includes("\0")) throw new EncodingError(notText);
  return text;
}
