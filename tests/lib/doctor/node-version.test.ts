import { expect, test } from "vitest";
import { nodeVersionWarnings } from "../../../lib/doctor/node-version.ts";

test.each([
  ["20.20.0", 1],
  ["22.9.0", 1],
  ["22.23.3", 1],
  ["22.23.4", 1],
  ["22.23.5", 0],
  ["22.100.0", 0],
  ["23.11.0", 1],
  ["24.22.0", 1],
  ["24.22.1", 0],
  ["25.9.0", 1],
  ["26.0.0", 1],
  ["26.12.0", 1],
  ["26.12.1", 0],
  ["27.0.0", 0],
])("Node %s gets %i warnings", (version, count) => {
  expect(nodeVersionWarnings(version)).toHaveLength(count);
});
