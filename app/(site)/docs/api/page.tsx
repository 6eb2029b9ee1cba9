import type { Metadata } from "next";
import { openApiDocument } from "../../../../lib/server/api/router.ts";
import { processClock } from "../../../../lib/server/process-clock.ts";
import { linkClass } from "../../../components/ui/button.tsx";
import { Code, ShellCommands, Text } from "../../text.tsx";
import { siteOrigin } from "../../../components/session/origin.ts";
import { DocsHeader } from "../docs-head.tsx";
import type { ApiDocument } from "./api-document.ts";
import { referenceHtml } from "./reference.tsx";

export const metadata: Metadata = { title: "API reference" };

/** The API reference. It is rendered from the OpenAPI document that the server serves, so the two cannot disagree. */
export default async function ApiPage() {
  const document = openApiDocument() as unknown as ApiDocument;
  const base = document.servers[0]?.url ?? "";
  const reference = await referenceHtml(document, await siteOrigin(), processClock().nowMs());
  return (
    <>
      <DocsHeader title="API reference">{document.info.description}</DocsHeader>
      <div className="flex flex-col gap-4">
        <Text>
          The base path is <Code>{base}</Code>. Download the OpenAPI 3.1 specification:{" "}
          {/* oxlint-disable-next-line nextjs/no-html-link-for-pages -- a document, not a page */}
          <a href={`${base}/openapi.json`} className={linkClass}>
            openapi.json
          </a>
          . Paginated lists return a <Code>cursor</Code>, which is null on the last page.
        </Text>
        <Text>
          The examples read keys and ids from shell variables, such as <Code>$HOLDFAST_API_KEY</Code> and{" "}
          <Code>$JOB_ID</Code>. They use the{" "}
          <a href="#putFeature" className={linkClass}>
            feature
          </a>
          ,{" "}
          <a href="#putPlan" className={linkClass}>
            plan
          </a>{" "}
          and{" "}
          <a href="#putCustomer" className={linkClass}>
            customer
          </a>{" "}
          that those three examples create. Sample responses show one item of each list.
        </Text>
        <ShellCommands text="export OPERATOR_KEY=$(cat .holdfast/operator-key)" />
      </div>
      <div className="flex flex-col gap-10" dangerouslySetInnerHTML={{ __html: reference }} />
    </>
  );
}
