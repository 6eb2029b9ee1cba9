import { seededRandom, type Random } from "../../../lib/local-convex/random.ts";

/** A seeded source of random choices, which makes every run reproducible. */
export class RandomChoices {
  private readonly random: Random;
  private readonly seed: number;

  constructor(seed: number) {
    this.seed = seed;
    this.random = seededRandom(seed);
  }

  /**
   * Derives an independent generator from the seed and `purpose`. Drawing numbers from one generator never affects
   * another.
   */
  fork(purpose: string): RandomChoices {
    let hash = this.seed ^ 0x811c9dc5;
    for (const char of purpose) hash = Math.imul(hash ^ char.codePointAt(0)!, 0x01000193);
    return new RandomChoices(hash >>> 0);
  }

  /** Returns a number x with 0 <= x < 1. */
  share(): number {
    return this.random.next();
  }

  /** Returns an integer from 0 up to but not including `end`. */
  below(end: number): number {
    return Math.floor(this.random.next() * end);
  }

  /** Returns an integer from `first` to `last`, inclusive. */
  between(first: number, last: number): number {
    return first + this.below(last - first + 1);
  }

  /** Returns true with the given probability. */
  happens(probability: number): boolean {
    return this.random.next() < probability;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }

  shuffled<Item>(items: readonly Item[]): Item[] {
    const left = [...items];
    return items.flatMap(() => left.splice(this.below(left.length), 1));
  }

  /** Picks one of the keys, with a probability proportional to its weight. */
  weighted<Name extends string>(weights: Readonly<Record<Name, number>>): Name {
    const names = Object.keys(weights) as Name[];
    let left = this.random.next() * names.reduce((sum, name) => sum + weights[name], 0);
    for (const name of names) {
      left -= weights[name];
      if (left < 0) return name;
    }
    return names.at(-1)!;
  }

  uint32(): number {
    return this.random.nextUint32();
  }
}
