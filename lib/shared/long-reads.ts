/**
 * The queries that can read many of one customer's documents. They take turns in the web server and in the embedded
 * engine's subscriptions, so that a burst of them cannot stall other customers' jobs. tests/security/long-reads.test.ts
 * measures every query that a customer can call.
 */
import { getOwnProperty } from "./own-value.ts";

type Args = Readonly<Record<string, unknown>>;

/** Each short link of a page needs up to 17 more documents, for its counters. */
const CHEAP_LINKS_MAX = 25;

const always = (): boolean => true;

/** A filter can skip many rows before a page is full. */
const filters =
  (...names: string[]) =>
  (args: Args): boolean =>
    names.some((name) => args[name] !== undefined && args[name] !== false);

const LONG_READS: Readonly<Record<string, (args: Args) => boolean>> = {
  "entries:exportPage": always,
  "entries:list": (args) => args["all"] !== true,
  "gate:estimates": always,
  "gate:listJobs": filters("kind", "parentJobId"),
  "links:list": (args) => filters("tag")(args) || Number(args["limit"]) > CHEAP_LINKS_MAX,
  "links:stats": always,
  "screensEntries:ofLink": always,
  "screensEntries:recent": (args) => args["all"] !== true || filters("linkId", "text")(args),
  "screensEvents:recent": filters("status", "type", "text"),
  "screensLists:links": always,
  "screensReminders:recent": filters("isUnread", "text"),
  "screensUsage:byDay": always,
  "usage:statement": always,
  "usage:summaryPage": always,
};

/** @param name a query's name, such as `links:list` */
export function isLongRead(name: string, args: Args): boolean {
  return name.startsWith("dataExport:") || (getOwnProperty(LONG_READS, name)?.(args) ?? false);
}
