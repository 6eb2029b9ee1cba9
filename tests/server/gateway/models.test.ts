import { expect, test } from "vitest";
import { openGateway } from "./harness.ts";

test.each([
  [{}, { maxInputTokens: 200_000, onDisconnect: "auto" }],
  [
    { maxInputTokens: 8_000, onDisconnect: "finish" },
    { maxInputTokens: 8_000, onDisconnect: "finish" },
  ],
])("a model saved with %j has %j", async (fields, expected) => {
  const { putModel, operator } = await openGateway();
  expect((await putModel("gpt", fields)).model).toMatchObject(expected);
  expect((await operator("GET /models")).models[1]).toMatchObject(expected);
});
