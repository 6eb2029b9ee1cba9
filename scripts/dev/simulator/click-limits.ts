import { jsonToConvex, type JSONValue } from "convex/values";
import type { Doc } from "../../../convex/_generated/dataModel";
import type { RandomChoices } from "./chance.ts";
import { KINDE_CLICK_LIMITS } from "./features.ts";
import type { DatabaseMirror, MirroredRowChange } from "./mirror.ts";
import type { SimulationState } from "./perform.ts";
import { OPERATOR_KEY_HASH } from "./server.ts";
import { checkInvariant } from "./violation.ts";

/** Sets or removes an account's own click limit, or turns Kinde's limits on or off. */
export async function changeClickLimit(
  { world, actors }: SimulationState,
  chance: RandomChoices,
): Promise<void> {
  const { accountId, name, customer } = chance.pick(actors.filter(({ links }) => links.length > 0));
  const own = { accountId, feature: "clicks" };
  const [path, args]: [string, object] =
    customer !== null
      ? ["settings:save", { enforceKindeClickLimits: chance.happens(0.85) }]
      : chance.happens(0.1)
        ? ["accounts:removeLimit", own]
        : ["accounts:setLimit", { ...own, limitUnits: chance.pick([null, 0, 5, 12, 20, 40]) }];
  await world.server.as(OPERATOR_KEY_HASH).mutation(path, args);
  world.trace.note(`click limit of ${name}: ${path} ${JSON.stringify(args)}`);
}

/** Checks a commit's clicks against the limit at that commit. The total comes from the entries, and not the counters. */
export function checkClickLimits(mirror: DatabaseMirror, changes: readonly MirroredRowChange[]): void {
  for (const { table, after } of changes) {
    const click = table === "entries" ? (after as unknown as Doc<"entries"> | null) : null;
    if (click?.origin.kind !== "click") continue;
    const { limitUnits, isKnown } = limitOf(mirror, click);
    const totalUnits = mirror
      .docs("entries")
      .filter(
        ({ accountId, feature, cycle }) =>
          accountId === click.accountId && feature === "clicks" && cycle === click.cycle,
      )
      .reduce((sum, { origin, units }) => sum + ("reviewId" in origin ? 0 : units), 0);
    const describe = (): string => `${totalUnits} of ${limitUnits}: ${JSON.stringify(click)}`;
    if (click.units > 0 && isKnown)
      checkInvariant(totalUnits <= limitUnits, "no click is billed beyond the click limit", describe);
    if (click.origin.rule.startsWith("click limit"))
      checkInvariant(totalUnits >= limitUnits, "no click is refused below the click limit", describe);
  }
}

/** `isKnown` is false for a plan at Kinde that Holdfast has not read, or that a later billing event has replaced. */
function limitOf(mirror: DatabaseMirror, click: Doc<"entries">): { limitUnits: number; isKnown: boolean } {
  const own = mirror
    .docs("fixedLimits")
    .find(({ accountId, feature }) => accountId === click.accountId && feature === "clicks");
  if (own !== undefined || !mirror.docs("settings")[0]?.enforceKindeClickLimits)
    return { limitUnits: own?.limitUnits ?? Infinity, isKnown: true };
  const account = mirror.docs("accounts").find(({ _id }) => _id === click.accountId)!;
  const billingId = mirror.rows("meters").get(click.meterId)!["agreementId"];
  const { planKey, fromMs = 0 } =
    mirror.docs("agreements").find(({ agreementId }) => agreementId === billingId) ?? {};
  const isReplaced = [...mirror.rows("planChanges").values()].some((row) => {
    const fact = jsonToConvex(row as JSONValue) as Doc<"planChanges">;
    return (
      fact.accountId === account._id &&
      (fact.planKey ?? planKey) !== planKey &&
      Number(fact.atNs) / 1e6 > fromMs
    );
  });
  const isRead = account.kindeClicks?.some((each) => each.planKey === planKey) ?? false;
  return {
    limitUnits: KINDE_CLICK_LIMITS[planKey ?? ""] ?? Infinity,
    isKnown: isRead && !isReplaced,
  };
}
