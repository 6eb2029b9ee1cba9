/** A broken invariant. `rule` names the invariant without any details, so it is the same for every occurrence. */
export class InvariantViolation extends Error {
  override readonly name = "Violation";
  readonly rule: string;
  constructor(rule: string, detail: string) {
    super(`${rule}: ${detail}`);
    this.rule = rule;
  }
}

export function checkInvariant(isKept: boolean, rule: string, detail: () => string): void {
  if (!isKept) throw new InvariantViolation(rule, detail());
}
