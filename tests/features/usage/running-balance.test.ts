import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { Balance } from "../../../app/components/billing/balance.tsx";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openProduct } from "../../helpers/product.ts";

test("what a running job has spent is not left, on the hosted page or the operator's", async () => {
  const { backend, customer, service, client } = await openProduct();
  const acme = await customer("acme", { limits: { tokens: 28_900 } });
  const { job } = await acme("POST /jobs", { key: "j", units: 28_900 });
  await acme(`POST /jobs/${job.id}/charge`, { fence: job.fence, step: 1, units: 14_000 });
  const { url } = await service("POST /customers/acme/portal-sessions", {});
  const { features } = await client(new URL(url).hash.slice(1))("GET /portal/usage");
  const rows = await dashboardHelpers(backend).query("usage:ofAccount", { accountId: acme.accountId });
  for (const listed of [features, rows]) {
    const usage = listed.find(({ feature }: { feature: string }) => feature === "tokens");
    const html = renderToStaticMarkup(createElement(Balance, { usage, feature: { name: "Tokens" } }));
    expect(html.replaceAll(/(?:<[^>]*>|\s)+/g, " ")).toContain("14,900 tokens left 0 available now");
  }
});
