import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

import { webhookSecret } from "../../lib/rules/webhooks/events.ts";
import { argumentsFor, listFunctions } from "../security/function-list.ts";
import { createCustomer, type Customer, OPERATOR_KEYS, openWorld, type World } from "../security/world.ts";
import { subscribed, wireClient } from "../helpers/sync-wire.ts";

const APP = join(import.meta.dirname, "../../app");
const LIST = /useList\(\s*api\.([\w.]+)\.(\w+)/g;

/** The queries whose pages the screens watch, as the screens name them. */
const watched = readdirSync(APP, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(".tsx"))
  .flatMap((file) =>
    [...readFileSync(join(APP, file), "utf8").matchAll(LIST)].map(
      ([, module, name]) => `${module!.replaceAll(".", "/")}:${name}`,
    ),
  );
const { publicOnes } = await listFunctions();

let world: World;
let customer: Customer;
let endpointId: string;
beforeAll(async () => {
  world = await openWorld();
  customer = await createCustomer(world);
  const endpoint = { ...OPERATOR_KEYS, url: `${world.url}/hook`, secret: webhookSecret(new Uint8Array(32)) };
  endpointId = (
    await world.inside.mutation<{ endpoint: { id: string } }>("webhooks:createEndpoint", endpoint)
  ).endpoint.id;
});
afterAll(() => world.close());

/*
 * A client keeps the journal of a page, and the page is read anew up to the end that it names, however many rows have
 * come before it. A page without one has its size for ever.
 */
describe("a page that a screen watches does not grow with the list", () => {
  test("there are such lists", () => expect(watched.length).toBeGreaterThan(12));

  test.each([...new Set(watched)])("%s", async (path) => {
    const fn = publicOnes.find((one) => one.path === path)!;
    const named: Record<string, unknown> = {
      cycle: "2026-10",
      month: "2026-10",
      endpointId,
      query: "example.com",
      ...customer.ids,
      accountId: customer.accountId,
    };
    const args = argumentsFor(fn, (name, isOptional) => (isOptional ? undefined : named[name]));
    const keys = fn.door === "operator" ? OPERATOR_KEYS : customer.keys;
    const client = await wireClient(world.url);
    const { modifications } = await subscribed(client, [{ path, args: { ...args, ...keys } }]);
    client.socket.close();
    expect(modifications).toMatchObject([{ type: "QueryUpdated", journal: null }]);
  });
});
