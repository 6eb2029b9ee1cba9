import { readGuides } from "../docs/guides.ts";

const INTRODUCTION = `# Holdfast

> Holdfast enforces usage limits and bills usage. A backend calls it through the HTTP API, the TypeScript SDK or the model gateway.`;

/** An index of the docs for coding agents. Its links are relative, so no request header reaches the response. */
export function GET(): Response {
  const guides = readGuides().map(({ name, title }) => `- [${title}](/docs/${name}.md)`);
  const api = "- [OpenAPI document](/api/v1/openapi.json): every operation, field and error code";
  return new Response(`${[INTRODUCTION, "## Guides", guides.join("\n"), "## API", api].join("\n\n")}\n`, {
    headers: { "content-type": "text/plain; charset=utf-8", "cache-control": "public, max-age=300" },
  });
}
