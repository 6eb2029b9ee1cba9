import { expect, test } from "vitest";
import { decodeText, EncodingError } from "../../../lib/shared/decode-text.ts";

const TEXT = "café, 5 €\r\n";
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
const WINDOWS_1252 = Buffer.from("café, 5 \x80\r\n", "latin1");

test.each<[string, Buffer, charset?: string]>([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a mark", Buffer.from(`\uFEFF${TEXT}`)],
  ["UTF-16 LE with a mark", utf16(`\uFEFF${TEXT}`)],
  ["UTF-16 BE with a mark", utf16(`\uFEFF${TEXT}`).swap16()],
  ["declared UTF-16", utf16(TEXT), "UTF-16"],
  ["declared Windows-1252", WINDOWS_1252, "windows-1252"],
  ["Windows-1252 declared as Latin-1", WINDOWS_1252, "ISO-8859-1"],
  ["a mark that contradicts the charset", Buffer.from(`\uFEFF${TEXT}`), "windows-1252"],
])("%s is decoded", (_name, bytes, charset) => {
  expect(decodeText(bytes, charset)).toBe(TEXT);
});

test.each<[string, Buffer, charset?: string]>([
  ["undeclared Windows-1252", WINDOWS_1252],
  ["undeclared UTF-16 without a mark", utf16("A=1")],
  ["UTF-16 appended to UTF-8", Buffer.concat([Buffer.from("A=1\n"), utf16("B=2")])],
  ["truncated UTF-16", utf16(`\uFEFF${TEXT}`).subarray(0, -1)],
  ["a workbook", Buffer.from("PK\x03\x04\0\0"), "windows-1252"],
  ["an unknown charset", Buffer.from(TEXT), "unknown"],
])("%s is refused", (_name, bytes, charset) => {
  expect(() => decodeText(bytes, charset)).toThrow(EncodingError);
});
