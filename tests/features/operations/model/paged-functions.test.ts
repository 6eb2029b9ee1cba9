import { expect, test } from "vitest";

const modules = import.meta.glob<Record<string, unknown>>([
  "../../../../convex/**/*.ts",
  "!**/_generated/**",
  "!**/auth.config.ts",
]);

test("every paged function schedules its own path for the next page", { timeout: 120_000 }, async () => {
  const paths: [own: string, scheduled: unknown][] = [];
  for (const [file, load] of Object.entries(modules)) {
    const modulePath = file.slice("../../../../convex/".length, -".ts".length);
    for (const [name, value] of Object.entries(await load()))
      if (typeof value === "function" && "pagedPath" in value)
        paths.push([`${modulePath}:${name}`, value.pagedPath]);
  }
  expect(paths).not.toEqual([]);
  expect(paths.filter(([own, scheduled]) => own !== scheduled)).toEqual([]);
});
