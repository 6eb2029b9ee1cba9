import type { ContractEngine } from "./engines.ts";

/** One guarantee, checked unchanged on every engine. */
export interface Scenario {
  readonly name: string;
  run(engine: ContractEngine): Promise<void>;
}
