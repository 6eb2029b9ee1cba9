import { expect, test } from "vitest";

import { EVENT_TYPES, typeName } from "../../app/components/event-words.tsx";

test.each([
  ["customer.plan_changed", "Plan changed"],
  ["user.created", "Customer signed up"],
  ["customer.something_new", "Something new"],
  ["other.thing", "Other thing"],
  [null, "Invalid event"],
])("the event %s is called %s", (type, name) => {
  expect(typeName(type)).toBe(name);
});

test("no two types have the same name", () => {
  const names = EVENT_TYPES.map(([, name]) => name);
  expect(new Set(names).size).toBe(names.length);
});
