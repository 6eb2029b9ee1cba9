import type { Metadata } from "next";
import type { ReactNode } from "react";
import { openApiDocument, routes } from "../../../../lib/server/api/router.ts";
import { processClock } from "../../../../lib/server/process-clock.ts";
import { linkClass } from "../../../components/button.tsx";
import { Code, Commands, Text } from "../../text.tsx";
import { siteOrigin } from "../../origin.ts";
import { DocsHead } from "../docs-head.tsx";
import { type ApiDocument, operationsByTag } from "./api-document.ts";
import { exampleCommand } from "./examples.ts";
import { OperationPart } from "./operation-part.tsx";
import { Fold } from "./fold.tsx";
import { SchemaFields } from "./schema-fields.tsx";

export const metadata: Metadata = { title: "API reference" };

const OBJECTS = "Objects";

/** Rendered from the document that the server itself answers with, so that neither can say what the other does not. */
export default async function ApiPage() {
  const origin = await siteOrigin();
  const document = openApiDocument() as unknown as ApiDocument;
  const base = document.servers[0]?.url ?? "";
  const groups = operationsByTag(document);
  const nowMs = processClock().nowMs();
  const commands = new Map(
    routes.map((route) => [route.operationId, exampleCommand(route, origin + base, nowMs)]),
  );
  const objects = Object.entries(document.components.schemas);
  const objectsLine = [OBJECTS, objects.length] as const;
  return (
    <>
      <DocsHead title="API reference">{document.info.description}</DocsHead>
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
          The examples read keys and ids from shell variables, such as <Code>$SERVICE_KEY</Code> and{" "}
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
        <Commands text="export OPERATOR_KEY=$(cat .holdfast/operator-key)" />
      </div>
      <nav aria-label="Contents">
        <ul className="flex flex-wrap gap-x-5 gap-y-2 text-sm">
          {[...groups.map(({ tag, operations }) => [tag, operations.length] as const), objectsLine].map(
            ([name, count]) => (
              <li key={name}>
                <a href={`#${groupId(name)}`} className={linkClass}>
                  {name}
                </a>{" "}
                <span className="text-muted tabular-nums">{count}</span>
              </li>
            ),
          )}
        </ul>
      </nav>
      {groups.map(({ tag, operations }) => (
        <Group key={tag} name={tag}>
          {operations.map((operation) => (
            <OperationPart
              key={operation.id}
              operation={operation}
              base={base}
              command={commands.get(operation.id) ?? ""}
            />
          ))}
        </Group>
      ))}
      <Group name={OBJECTS}>
        {objects.map(([name, schema]) => (
          <Fold key={name} id={name} head={<h3 className="font-mono text-sm font-medium">{name}</h3>}>
            <SchemaFields schema={schema} />
          </Fold>
        ))}
      </Group>
    </>
  );
}

const groupId = (name: string): string => `group-${name.toLowerCase().replaceAll(/[^a-z]+/g, "-")}`;

function Group({ name, children }: { name: string; children: ReactNode }) {
  const id = groupId(name);
  return (
    <section aria-labelledby={id} className="flex flex-col gap-3">
      <h2 id={id} className="scroll-mt-6 text-xl font-semibold tracking-tight">
        {name}
      </h2>
      <div className="flex flex-col divide-y divide-line rounded-xl border border-line">{children}</div>
    </section>
  );
}
