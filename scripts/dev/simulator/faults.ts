/** How likely trouble is, at every place where there can be some. Read at each use, so it can be called off. */
export interface Faults {
  /** A commit is told that it lost, although it did not. */
  conflict: number;
  /** A syscall of a transaction takes up to this long, so that transactions overlap. */
  syscallMsMax: number;
  /** A scheduled function or cron times out without effect. */
  timeout: number;
  /** A call of our server never arrives, or its answer never comes back. */
  lostRequest: number;
  lostReply: number;
  /** A request to the provider fails in one way or another. */
  provider: number;
  /** The provider's list of agreements is one of some time ago. */
  oldList: number;
  /** A webhook comes again, much later, or never. */
  webhook: number;
  /** The weight of "never" among those, where all others together have eleven. */
  webhookNever: number;
  /** The end of an agreement is told without saying of which. */
  unnamedEnd: number;
}

/** Every fifth world changes plans often and hears little of it. */
export const isDeaf = (seed: number): boolean => seed % 5 === 0;

export const TROUBLE: Readonly<Faults> = {
  conflict: 0.03,
  syscallMsMax: 3,
  timeout: 0.1,
  lostRequest: 0.02,
  lostReply: 0.03,
  provider: 0.15,
  oldList: 0.3,
  webhook: 0.4,
  webhookNever: 1,
  unnamedEnd: 0,
};

export const DEAF_TROUBLE: Readonly<Faults> = {
  ...TROUBLE,
  oldList: 0.4,
  webhook: 0.6,
  webhookNever: 4,
  unnamedEnd: 0.2,
};

export const CALM: Readonly<Faults> = {
  conflict: 0,
  syscallMsMax: 1,
  timeout: 0,
  lostRequest: 0,
  lostReply: 0,
  provider: 0,
  oldList: 0,
  webhook: 0,
  webhookNever: 0,
  unnamedEnd: 0,
};
