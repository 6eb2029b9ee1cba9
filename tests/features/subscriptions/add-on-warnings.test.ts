import { expect, test } from "vitest";
import { openAddOnSubscriber, premium, SSO } from "./add-on-subscriber.ts";

const codesOf = ({ warnings }: { warnings: { code: string }[] }) =>
  warnings.map(({ code }) => code).filter((code) => code !== "no_subscription");

test.each([
  [{ flags: { sso: false } }, SSO, ["add_on_overridden"]],
  [{ limits: { tokens: 0 } }, premium(1), ["add_on_overridden"]],
  [{ limits: { tokens: 1000 } }, premium(1), []],
  [{ limits: { tokens: null } }, premium(1), []],
  [{ flags: { beta: true }, limits: { tokens: 1000 } }, SSO, []],
])("a customer's own %j with %j warns with %j", async (own, addOns, codes) => {
  const s = await openAddOnSubscriber();
  const put = async (id: string, fields: object) =>
    codesOf(await s.ok(s.service(`PUT /customers/${id}`, fields)));
  expect(await put("acme", own)).toEqual([]);
  expect(codesOf(await s.change(addOns))).toEqual(codes);
  expect(await put("acme", own)).toEqual(codes);
  expect(await put("new", { plan: "base", ...own, ...addOns })).toEqual(codes);
});

test("the offer of an add-on with only flags has terms", async () => {
  const s = await openAddOnSubscriber();
  const { addOns } = await s.acme.own("GET /offers");
  expect(addOns).toContainEqual(
    expect.objectContaining({ key: "sso", terms: expect.stringContaining("SSO") }),
  );
});

test.each([
  [4900, 16, []],
  [5000, 16, ["used_units_kept"]],
  [1, 31, ["fee_still_owed"]],
])(
  "after %i units, correcting 100 premium seats to 1 on day %i warns with %j",
  { tags: ["slow"] },
  async (units, day, codes) => {
    const s = await openAddOnSubscriber(premium(1));
    await s.toDay(15);
    await s.change(premium(100));
    await s.acme.use(units);
    await s.toDay(day);
    await s.deliver();
    const correction = { ...premium(1), correctFee: true };
    expect(codesOf(await s.change({ ...correction, dryRun: true }))).toEqual(codes);
    expect(codesOf(await s.change(correction))).toEqual(codes);
  },
);
