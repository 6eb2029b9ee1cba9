import { expect, test } from "vitest";
import { type FeatureDraft, NEW_PLAN, toPlanDraft } from "../../app/ops/product/plan/draft.ts";
import { parsePlanDraft } from "../../app/ops/product/plan/read-draft.ts";
import { featureOptionsState, featureState, usedFeatureKeys } from "../../app/ops/product/plan/summaries.ts";

const FEATURES = ["tokens", "images", "clicks"].map((key) => ({ key, name: key }));
const DRAFT = toPlanDraft(NEW_PLAN, FEATURES);
const EMPTY = DRAFT.features[0]!;

test.each<Partial<FeatureDraft>>([
  { limit: "0" },
  { isUnlimited: true },
  { included: "5" },
  { price: "0" },
  { pricing: "package" },
  { pricing: "volume" },
  { includedPerSeat: "5" },
  { includedPerDay: "5" },
  { maxOverage: "0" },
  { rollover: "2" },
  { lowBalance: "5" },
])("a folded feature shows that it has %j", (fields) => {
  expect(featureState(EMPTY, {}).summary).toEqual([]);
  expect(featureState({ ...EMPTY, ...fields }, {}).summary).toHaveLength(1);
});

test.each<[Partial<FeatureDraft>, boolean]>([
  [{ limit: "many" }, false],
  [{ pricing: "graduated" }, false],
  [{ rollover: "999" }, true],
  [{ lowBalance: "few" }, true],
])("an error in %j opens its feature, and its options: %s", (fields, opensOptions) => {
  const tokens = { ...EMPTY, ...fields };
  const { errors } = parsePlanDraft({ ...DRAFT, features: DRAFT.features.with(0, tokens) }, NEW_PLAN, []);
  expect(DRAFT.features.with(0, tokens).map((each) => featureState(each, errors).hasError)).toEqual([
    true,
    false,
    false,
  ]);
  expect(featureOptionsState(tokens, errors).hasError).toBe(opensOptions);
});

const IMAGES = { ...NEW_PLAN, limits: { images: 0 } };

test.each([
  ["its own", { ...NEW_PLAN, lowBalance: { tokens: 5 } }, [IMAGES], ["tokens"]],
  ["those of the other plans, if it has none", NEW_PLAN, [IMAGES], ["images"]],
  ["all but clicks, if no plan has any", NEW_PLAN, [], ["tokens", "images"]],
])("the features that a plan opens with are %s", (_name, plan, others, keys) => {
  expect([...usedFeatureKeys(plan, others, FEATURES)]).toEqual(keys);
});
