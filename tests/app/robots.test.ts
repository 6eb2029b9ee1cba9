import { expect, test } from "vitest";
import robots from "../../app/robots.ts";

test("robots.txt blocks the screens, but no short link that starts like one", () => {
  const rules = [robots().rules].flat().flatMap(({ disallow = [] }) => disallow);
  const paths = ["/app", "/app/links", "/ops?tab=1", "/apple", "/ops-day", "/api-guide"];
  expect(paths.filter((path) => rules.some((rule) => `${path}$`.startsWith(rule)))).toEqual(
    paths.slice(0, 3),
  );
});
