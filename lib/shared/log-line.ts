import { writeSync } from "node:fs";

const DESCRIPTORS = { stdout: 1, stderr: 2 } as const;

/** Writes a line of a server's log. The write is synchronous, so that it completes even if the process exits next. */
export function writeLogLine(stream: keyof typeof DESCRIPTORS, text: string): void {
  try {
    writeSync(DESCRIPTORS[stream], `${text}\n`);
  } catch {
    // The log's reader has ended or its disk is full. Neither may stop the server, and there is nowhere to report it.
  }
}
