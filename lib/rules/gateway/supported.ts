import { CAP_FIELDS, CHOICE_FIELDS, type Fields } from "../../sdk/metering/cap-fields.ts";
import { isObject, objectOf, joinStringValues } from "./fields.ts";
import { filesOf, PROSE_FIELDS, SCHEMA_FIELDS } from "./input.ts";
import { providerToolOf, type ProviderTools } from "./provider-tools.ts";
import type { Api } from "./request.ts";

/**
 * Validates gateway requests. Fields that can select a price, a tool or stored content accept only values that are
 * known to be harmless.
 */

/** A request that the gateway does not relay. `field` is the cause. */
export class UnsupportedRequest extends Error {
  override readonly name = "UnsupportedRequest";
  readonly field: string;

  constructor(field: string, reason: string) {
    super(`${field} ${reason}.`);
    this.field = field;
  }
}

const NOT_STORED =
  "is not supported: content stored at the provider has no known cost and is shared by all customers";
const STORED = `${NOT_STORED}. Send the content in the request`;
const STORED_TURN = `${NOT_STORED}. Set store: false in your client and send the whole conversation`;
const STORED_ITEM = `${STORED_TURN}. In the AI SDK, that is providerOptions: { openai: { store: false } }`;
const SERVER_TOOL =
  "is not supported: tools that the provider runs have costs that a hold cannot bound. Use tools that your client runs";
const OTHER_PRICE = "is not supported: it changes the model or its price";

/**
 * For each restricted field: the reason for refusing it, and the values that are allowed besides null, false and empty
 * ones.
 */
const SELECTORS = new Map<string, readonly [reason: string, ...allowed: unknown[]]>([
  ["store", [STORED_TURN]],
  ["previous_response_id", [STORED_TURN]],
  ["conversation", [STORED_TURN]],
  ["prompt", [STORED]],
  ["container", [STORED]],
  ["thread", [STORED]],
  ["cached_content", [STORED]],
  ["background", ["is not supported: a background response reports no usage to bill"]],
  ["web_search_options", [SERVER_TOOL]],
  ["search_parameters", [SERVER_TOOL]],
  ["enable_search", [SERVER_TOOL]],
  ["data_sources", [SERVER_TOOL]],
  ["mcp_servers", [SERVER_TOOL]],
  ["plugins", [SERVER_TOOL]],
  ["models", [OTHER_PRICE]],
  ["fallbacks", [OTHER_PRICE]],
  ["preset", [OTHER_PRICE]],
  ["service_tier", [OTHER_PRICE, "auto", "default", "flex", "standard", "standard_only", "on_demand"]],
  ["speed", [OTHER_PRICE, "standard"]],
  ["inference_geo", [OTHER_PRICE, "global"]],
  ["modalities", [OTHER_PRICE, "text", "audio"]],
  ["access_programs", ["is not supported: it uses access that the provider has granted to the operator"]],
  ["priority", ["is not supported: it changes the call's place in a queue that all customers share", 0]],
]);
/** OpenRouter's routing options that cannot select a more expensive provider. */
const PROVIDER_FILTERS = ["allow_fallbacks", "data_collection", "max_price", "require_parameters", "zdr"];
/** Gemini reads its own options from `extra_body.google`. */
const NESTED_OPTIONS = ["extra_body", "google"];
/** How deeply options can be nested. Without a limit, a few megabytes of nested options would take seconds to check. */
const NESTED_OPTIONS_DEPTH_MAX = 3;
/**
 * Fields that are allowed only at the top level of a request. The hold is sized from them, and a proxy could replace
 * them with values from `extra_body`.
 */
const TOP_LEVEL_FIELDS = new Set([...CAP_FIELDS, ...CHOICE_FIELDS, "max_tool_calls", "model"]);
const CHECKED_FIELDS = new Set([
  ...SELECTORS.keys(),
  ...NESTED_OPTIONS,
  ...TOP_LEVEL_FIELDS,
  ...PROSE_FIELDS,
  ...SCHEMA_FIELDS,
  "provider",
  "reasoning",
  "stream",
  "stream_options",
  "tool_choice",
]);

const CLIENT_TOOL =
  /^(?:function|custom|namespace|local_shell|apply_patch|computer(?:_use|_use_preview)?|(?:bash|text_editor|computer|memory|wait|(?:computer|browser)_toolset)_\d+)$/;
const TOOL_CHOICE = /^(?:auto|any|none|required|tool|allowed_tools|shell|tool_search)$/;
const SOURCE_TYPES: readonly unknown[] = [undefined, "base64", "url", "text", "content"];
/** Ids that tie a result to a call, or a citation to a result, in the same request. */
const CALL_IDS = new Set(["call_id", "tool_call_id", "tool_use_id", "reference_ids"]);
/** The maximum number of characters of a request's `type` that an error message quotes. */
const QUOTED_LENGTH_MAX = 64;
/** OpenAI's maximum number of choices. */
const CHOICES_MAX = 128;

/**
 * Throws `UnsupportedRequest` if the request uses anything whose maximum cost cannot be known in advance. A hold could
 * not cover such a request.
 */
export function checkRequest(body: Fields, api?: Api, allowed: ProviderTools = {}): void {
  if (typeof (body.stream ?? false) !== "boolean")
    throw new UnsupportedRequest("stream", "must be a boolean");
  for (const name of CHOICE_FIELDS) {
    const count = body[name] ?? 1;
    if (typeof count !== "number" || !Number.isInteger(count) || count < 1 || count > CHOICES_MAX)
      throw new UnsupportedRequest(name, `must be an integer from 1 to ${CHOICES_MAX}`);
  }
  checkOptions({ ...body, ...withoutProviderTools(body, api, allowed) }, "");
  for (const name of PROSE_FIELDS) checkContent(body[name], name);
}

/**
 * Checks that the model allows the request's provider tools. Each is replaced by a placeholder function, so that later
 * errors report the right indexes.
 */
function withoutProviderTools(body: Fields, api: Api | undefined, allowed: ProviderTools): Fields {
  if (!Array.isArray(body.tools)) return {};
  let choice = objectOf(body.tool_choice);
  const tools = body.tools.map(objectOf).map((tool, index) => {
    const kind = providerToolOf(api, tool);
    if (kind === null) return tool;
    // Accept a `tool_choice` that names a provider tool only if the tool is also in `tools`, where its uses are
    // limited.
    if (kind === providerToolOf(api, choice)) choice = {};
    if (allowed[kind] !== undefined) return { type: "function" };
    const advice = tool.type === "web_search" ? '. In Codex, set web_search = "disabled"' : "";
    const reason = `is not supported for this model. The operator can allow it with providerTools.${kind}${advice}`;
    throw new UnsupportedRequest(`tools.${index}`, `(${joinStringValues(tool.type)}) ${reason}`);
  });
  return { tools, tool_choice: choice };
}

function checkOptions(options: Fields, prefix: string, depth: number = 0): void {
  for (const name of Object.keys(options)) {
    // Servers written in Go match field names in any case.
    const folded = name.toUpperCase().toLowerCase();
    if (depth > 0 && TOP_LEVEL_FIELDS.has(folded))
      throw new UnsupportedRequest(prefix + name, "must be at the top level of the request");
    if (folded !== name && CHECKED_FIELDS.has(folded))
      throw new UnsupportedRequest(prefix + name, `must be written as ${folded}`);
  }
  for (const [name, [reason, ...allowed]] of SELECTORS) {
    const given = options[name];
    if (!given || [given].flat().every((value) => value === false || allowed.includes(value))) continue;
    const advice = allowed.length > 0 ? `. The supported values are ${allowed.join(", ")}` : "";
    throw new UnsupportedRequest(prefix + name, reason + advice);
  }
  const provider = options.provider ?? {};
  if (!isObject(provider) || Object.keys(provider).some((name) => !PROVIDER_FILTERS.includes(name))) {
    const advice = `Its supported fields are ${PROVIDER_FILTERS.join(", ")}`;
    throw new UnsupportedRequest(`${prefix}provider`, `${OTHER_PRICE}. ${advice}`);
  }
  if ((objectOf(options.reasoning).mode ?? "standard") !== "standard") {
    const cause =
      "is not supported: it does more work than a hold can bound. The supported value is standard";
    throw new UnsupportedRequest(`${prefix}reasoning.mode`, cause);
  }
  checkTools(options.tools, `${prefix}tools`);
  const choice = objectOf(options.tool_choice);
  if (typeof choice.type === "string" && !TOOL_CHOICE.test(choice.type))
    checkTool(choice, `${prefix}tool_choice`);
  for (const name of NESTED_OPTIONS) {
    const nested = options[name];
    if (!isObject(nested)) continue;
    if (depth === NESTED_OPTIONS_DEPTH_MAX)
      throw new UnsupportedRequest(prefix + name, `is nested too deeply: options can have ${depth} levels`);
    checkOptions(nested, `${prefix}${name}.`, depth + 1);
  }
}

function checkTools(tools: unknown, path: string): void {
  // PHP and Lua encode an empty list as an object.
  if (tools === undefined || tools === null || (isObject(tools) && Object.keys(tools).length === 0)) return;
  if (!Array.isArray(tools)) throw new UnsupportedRequest(path, "must be an array");
  for (const [index, tool] of tools.entries()) checkTool(objectOf(tool), `${path}.${index}`);
}

function checkTool(tool: Fields, path: string): void {
  // A function needs no type. Gemini's own tools have neither a type nor a name, as in `{"google_search": {}}`.
  const type = tool.type ?? (tool.name || tool.function ? "function" : Object.keys(tool)[0]);
  const isLocal =
    ((type === "tool_search" || type === "video_read") && tool.execution === "client") ||
    (type === "shell" && (objectOf(tool.environment).type ?? "local") === "local");
  if (typeof type !== "string") throw new UnsupportedRequest(path, "must be a tool with a type or a name");
  if (!isLocal && !CLIENT_TOOL.test(type)) {
    const advice = type.startsWith("web_search_preview") ? ", or web_search if the model allows it" : "";
    throw new UnsupportedRequest(path, `(${type.slice(0, QUOTED_LENGTH_MAX)}) ${SERVER_TOOL}${advice}`);
  }
  if (type === "namespace") checkTools(tool.tools, `${path}.tools`);
}

/**
 * Checks content parts by their shape instead of against a list of types, because providers keep adding types, which
 * clients then send back.
 */
function checkContent(content: unknown, path: string): void {
  if (Array.isArray(content)) {
    for (const [index, part] of content.entries())
      if (typeof part === "object") checkContent(part, `${path}.${index}`);
  }
  if (!isObject(content)) return;
  checkNotStored(content, path);
  const { type, role, tools, tool, source } = content;
  if (type !== undefined || role !== undefined) checkTools(tools, `${path}.tools`);
  if (isObject(tool) && type !== undefined && type !== "tool_removal" && tool.type !== "tool_reference")
    checkTool(tool.type === "tool_definition" ? objectOf(tool.definition) : tool, `${path}.tool`);
  for (const name of ["content", "output", "tool_changes"]) checkContent(content[name], `${path}.${name}`);
  checkContent(objectOf(source).content, `${path}.source.content`);
}

function checkNotStored(part: Fields, path: string): void {
  const { type, role, id, source, file, audio } = part;
  if (part.file_id || objectOf(source).file_id || objectOf(file).file_id)
    throw new UnsupportedRequest("file_id", STORED);
  if (type === "item_reference" || (id && !type && !role))
    throw new UnsupportedRequest("item_reference", STORED_ITEM);
  // Some servers accept any JSON as a tool's result.
  if (type === undefined && role === undefined) return;
  // Other schemes, such as gs: and file:, are read with the provider's or the operator's credentials.
  const isPrivateUrl = filesOf(part).some(({ data }) => /^\s*(?!https?:|data:)[\w+.-]{1,32}:/i.test(data));
  const isStored =
    isPrivateUrl ||
    !SOURCE_TYPES.includes(objectOf(source).type) ||
    [part, audio, typeof type === "string" && part[type]].some(isOnlyIds);
  if (isStored) throw new UnsupportedRequest(path, STORED);
}

/** A part with nothing but ids refers to something outside the request. */
function isOnlyIds(part: unknown): boolean {
  const names = Object.keys(objectOf(part)).filter((name) => name !== "type" && name !== "cache_control");
  return names.length > 0 && names.every((name) => /(?:^|_)ids?$/.test(name) && !CALL_IDS.has(name));
}
