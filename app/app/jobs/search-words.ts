import type { JobView } from "../../../lib/rules/gate/job-view.ts";

/** A search finds the first jobs by key, and their status is looked at after that: it says nothing of the others. */
export interface Searched {
  readonly jobs: readonly unknown[];
  /** Whether there are jobs with such a key that were not looked at. */
  readonly hasMore: boolean;
}

export interface SearchWords {
  /** Where none is listed. */
  readonly title: string;
  readonly about: string;
  /** Below those that are listed; null when they are all. */
  readonly more: string | null;
}

/** `searched`: null without a search. */
export function searchWords(searched: Searched | null, status: JobView["status"] | ""): SearchWords {
  if (searched === null || !searched.hasMore) {
    return { title: "No matching jobs", about: "Change the search or the status.", more: null };
  }
  const looked = `the first ${searched.jobs.length} jobs with this prefix`;
  return {
    title: status === "" ? "No matching jobs" : `None of ${looked} is ${status}`,
    about: "More jobs have this prefix. Enter a longer one.",
    more:
      status === ""
        ? `Showing ${looked}. Enter a longer prefix.`
        : `Searched ${looked}. Enter a longer prefix.`,
  };
}
