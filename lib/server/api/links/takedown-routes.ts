import { z } from "zod";
import { REASON_CHARS_MAX } from "../../../rules/links/blocks.ts";
import { SEARCH_CHARS_MAX } from "../../../rules/links/search.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { invalidResponse, jsonResponse } from "../responses.ts";
import { accountBlock, link } from "./link-schemas.ts";
import { pageQuery, text } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";

const { takedown } = convexApi;
const common = { tag: "Links", auth: "operator" } as const;
const change = { ...common, problems: ["not_found"], repeatAdvice: "It is safe to retry." } as const;

const ownedLink = link.extend({
  accountId: z.string(),
  accountName: z.string(),
  deletedAtMs: z.number().nullable(),
});
const linkPage = z.object({ links: z.array(ownedLink), cursor: z.string().nullable() });
const linkResponse = z.object({ link: ownedLink });
const accountResponse = z.object({ accountBlock });
const blockBody = z.strictObject({
  reason: text(REASON_CHARS_MAX).describe("Shown to the owner, but not to visitors"),
});

/** How an operator finds and blocks abusive short links. */
export const takedownRoutes: readonly Route[] = [
  route({
    ...common,
    method: "GET",
    path: "/ops/links/search",
    operationId: "searchLinks",
    summary: "Search the links of all accounts",
    query: pageQuery.extend({
      query: z
        .string()
        .min(1)
        .max(SEARCH_CHARS_MAX)
        .describe(
          "A code, a short URL, or the host or URL of a target or fallback. A host alone also finds its subdomains",
        ),
    }),
    responses: {
      200: {
        description: "Matching links, including deleted ones. A page may be short and still have a cursor",
        schema: linkPage.extend({
          isIndexing: z
            .literal(true)
            .optional()
            .describe("Present shortly after an upgrade, while the subdomains of older links may be missing"),
        }),
      },
    },
    async handle({ query, backend }) {
      const args = { ...query, cursor: query.cursor ?? null };
      const { error, pausedAccountIds: _paused, ...page } = await backend.query(takedown.search, args);
      return error === undefined ? jsonResponse(page) : invalidResponse([{ path: "query", message: error }]);
    },
  }),
  route({
    ...change,
    method: "PUT",
    path: "/ops/links/{linkId}/block",
    operationId: "blockLink",
    summary: "Block a link",
    body: blockBody,
    responses: { 200: { description: "The link. It returns 410 within five seconds", schema: linkResponse } },
    handle: async ({ params, body, backend }) =>
      jsonResponse(await backend.mutation(takedown.blockLink, { linkId: params.linkId ?? "", ...body })),
  }),
  route({
    ...change,
    method: "DELETE",
    path: "/ops/links/{linkId}/block",
    operationId: "unblockLink",
    summary: "Lift a link's block",
    responses: {
      200: {
        description: "The link. It stays blocked while all links of its account are blocked",
        schema: linkResponse,
      },
    },
    handle: async ({ params, backend }) =>
      jsonResponse(await backend.mutation(takedown.blockLink, { linkId: params.linkId ?? "", reason: null })),
  }),
  route({
    ...common,
    method: "GET",
    path: "/accounts/{accountId}/links",
    operationId: "listAccountLinks",
    summary: "List an account's links",
    query: pageQuery,
    responses: {
      200: {
        description: "A page of links, newest first, including deleted ones",
        schema: linkPage.extend({ accountBlock }),
      },
    },
    problems: ["not_found"],
    async handle({ params, query, backend }) {
      const args = { accountId: params.accountId ?? "", ...query, cursor: query.cursor ?? null };
      return jsonResponse(await backend.query(takedown.linksOfAccount, args));
    },
  }),
  route({
    ...change,
    method: "PUT",
    path: "/accounts/{accountId}/links/block",
    operationId: "blockAccountLinks",
    summary: "Block all links of an account",
    body: blockBody,
    responses: {
      200: {
        description:
          "The block. The links return 410 within five seconds, and the account cannot create more",
        schema: accountResponse,
      },
    },
    async handle({ params, body, backend }) {
      const args = { accountId: params.accountId ?? "", ...body };
      return jsonResponse(await backend.mutation(takedown.blockAccountLinks, args));
    },
  }),
  route({
    ...change,
    method: "DELETE",
    path: "/accounts/{accountId}/links/block",
    operationId: "unblockAccountLinks",
    summary: "Lift the block of an account's links",
    responses: {
      200: { description: "The block was lifted. Blocks of single links remain", schema: accountResponse },
    },
    async handle({ params, backend }) {
      const args = { accountId: params.accountId ?? "", reason: null };
      return jsonResponse(await backend.mutation(takedown.blockAccountLinks, args));
    },
  }),
];
