import { Readable } from "node:stream";
import { getCloneableBody } from "next/dist/server/body-streams.js";
import { expect, test, vi } from "vitest";
import config from "../../../../next.config.ts";
import { SMALL_BODY_BYTES_MAX } from "../../../../lib/server/http/small-body.ts";

test("of a long body that is sent to a page no more is kept than the screens send", async () => {
  vi.spyOn(console, "warn").mockImplementation(() => undefined);
  const sent = Readable.from(Array.from({ length: 5_000 }, () => Buffer.alloc(100, "[")));
  // As Next's server hands the body to proxy.ts.
  const body = getCloneableBody(sent as never, config.experimental?.proxyClientMaxBodySize as number);
  let keptBytes = 0;
  for await (const chunk of body.cloneBodyStream()) keptBytes += (chunk as Buffer).length;
  expect(keptBytes).toBe(Math.floor(SMALL_BODY_BYTES_MAX / 100) * 100);
});
