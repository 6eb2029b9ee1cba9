import first from "./89bf7d2.json" with { type: "json" };
import second from "./dd609f6e.json" with { type: "json" };

type Lists = Readonly<Record<string, string>>;

/** What a release exposed. Lists inside records are separated by spaces. */
interface Release {
  readonly commit: string;
  /** The kind and argument names of each function, by path. */
  readonly publicFunctions: Lists;
  readonly scheduledFunctions: readonly string[];
  readonly scheduledArguments?: Lists;
  readonly operations: readonly string[];
  readonly fields?: Lists;
  readonly errorCodes?: Readonly<Record<string, number>>;
  readonly commands: readonly string[];
  readonly subcommands?: readonly string[];
  readonly flags: Lists;
  readonly variables?: readonly string[];
  readonly sdkExports?: Lists;
}

export const RELEASES: readonly Release[] = [
  { commit: "89bf7d2", ...first },
  { commit: "dd609f6e", ...second },
];
