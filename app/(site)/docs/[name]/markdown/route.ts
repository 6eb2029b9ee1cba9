import { readGuides } from "../../guides.ts";

/** `/docs/NAME.md`, through a rewrite in next.config.ts. The name selects a loaded guide and never forms a path. */
export async function GET(
  _request: Request,
  { params }: { params: Promise<{ name: string }> },
): Promise<Response> {
  const { name } = await params;
  const guide = readGuides().find((candidate) => candidate.name === name);
  return guide === undefined
    ? new Response("No guide has this name. /llms.txt lists them.\n", { status: 404 })
    : new Response(guide.source, { headers: { "content-type": "text/markdown; charset=utf-8" } });
}
