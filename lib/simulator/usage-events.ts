import { eventEntryKey } from "../usage/event.ts";
import { Chance } from "./chance.ts";
import { FEATURES } from "./features.ts";
import { callWithRefresh, type Tenant } from "./job-life.ts";
import { pickMember } from "./pricing-acts.ts";
import { check } from "./violation.ts";
import { World } from "./world.ts";

/** A batch of events over several features, sent twice at once. Lost responses make the server send it again. */
export async function sendUsageEvents(
  world: World,
  tenant: Tenant,
  stepNumber: number,
  chance: Chance,
): Promise<void> {
  const events = Array.from({ length: chance.between(1, 6) }, (_, index) => ({
    key: `event-${stepNumber}-${index}`,
    feature: chance.pick(FEATURES),
    units: chance.between(1, 400),
    enforce: chance.strikes(0.7),
  }));
  // The metadata tells the checks at each commit which entries had to fit, and how much was used.
  const args = {
    events: events.map((event) => ({
      ...event,
      metadata: { enforced: String(event.enforce), units: String(event.units), ...pickMember(chance) },
    })),
  };
  const responses = await Promise.all([1, 2].map(() => callWithRefresh(world, tenant, "usage:record", args)));
  for (const [index, { key, enforce }] of events.entries()) {
    const statuses = responses.flatMap((response) => response?.results?.[index]?.status ?? []);
    const accepted = statuses.filter((status) => status === "recorded" || status === "duplicate");
    const describe = (): string => `${key}: ${statuses.join(" ")}`;
    world.trace.note(describe());
    check(
      accepted.filter((status) => status === "recorded").length <= 1,
      "an event is recorded once",
      describe,
    );
    check(enforce || accepted.length === statuses.length, "only enforced events are refused", describe);
    if (accepted.length > 0)
      world.checks.promise("entries", "key", eventEntryKey(tenant.accountId, false, key));
  }
}
