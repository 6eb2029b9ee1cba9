import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { FirstCall } from "../../app/(site)/first-call.tsx";
import { FirstMinute } from "../../app/(site)/first-minute.tsx";

const ORIGIN = "https://hold.example";

function textOf(hasEmulator: boolean): string {
  return [
    createElement(FirstMinute, { hasEmulator }),
    createElement(FirstCall, { hasEmulator, origin: ORIGIN }),
  ]
    .map((part) => renderToStaticMarkup(part))
    .join("");
}

const FOR_WHO_RUNS_IT = /test user|no password|emulator|operator|\.holdfast/i;

test("a customer of a real tenant is not told to make test users, nor where the operator key lies", () => {
  const text = textOf(false);
  expect(text).not.toMatch(FOR_WHO_RUNS_IT);
  expect(text).toContain('href="/app/keys"');
  expect(text).toContain(`curl -s ${ORIGIN}/api/v1/jobs`);
});

test("who tries it on their own machine is told both", () => {
  const text = textOf(true);
  for (const word of ["test user", "No password", "Select operator access", ".holdfast/operator-key"]) {
    expect(text).toContain(word);
  }
  expect(text).toContain(`curl -s ${ORIGIN}/api/v1/jobs`);
});
