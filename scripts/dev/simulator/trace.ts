import { createHash } from "node:crypto";

/** The log of a run. A long run keeps only its newest lines, but the digest covers all of them. */
export class Trace {
  private readonly lines: string[] = [];
  private readonly hash = createHash("sha256");
  private readonly elapsedMs: () => number;
  private readonly linesMax: number;

  constructor(elapsedMs: () => number, linesMax = 20_000) {
    this.elapsedMs = elapsedMs;
    this.linesMax = linesMax;
  }

  note(text: string): void {
    const line = `${(this.elapsedMs() / 1_000).toFixed(3).padStart(9)} ${text}`;
    this.hash.update(`${line}\n`);
    this.lines.push(line);
    if (this.lines.length > 2 * this.linesMax) this.lines.splice(0, this.linesMax);
  }

  digest(): string {
    return this.hash.copy().digest("hex");
  }

  newest(count = this.linesMax): string[] {
    return this.lines.slice(-count);
  }
}
