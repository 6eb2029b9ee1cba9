import { expect, test } from "vitest";
import { checkRequest } from "../../../../lib/rules/gateway/supported.ts";

const parts = (...content: object[]) => ({ messages: [{ role: "user", content }] });
const items = (...input: object[]) => ({ input });
const addition = (definition: object) => ({
  type: "tool_addition",
  tool: { type: "tool_definition", definition },
});
const FUNCTION = { type: "function", name: "f" };
const SEARCH = { type: "web_search" };
const PART = "messages.0.content.0";

test.each<[body: object, field: string, named?: string]>([
  [{ service_tier: "fast" }, "service_tier", "auto, default"],
  [{ service_tier: "Priority" }, "service_tier"],
  [{ speed: "faster" }, "speed"],
  [{ inference_geo: "us" }, "inference_geo"],
  [{ modalities: ["text", "image"] }, "modalities"],
  [{ priority: -1 }, "priority"],
  [{ access_programs: { cyber: "daybreak_red" } }, "access_programs"],
  [{ extra_body: { access_programs: { cyber: "daybreak_red" } } }, "extra_body.access_programs"],
  [{ tools: [{ type: "video_read", execution: "server" }] }, "tools.0"],
  [{ tools: [{ type: "web_search", execution: "client" }] }, "tools.0"],
  [items({ type: "input_video_reference", execution: "server", file_id: "f" }), "file_id"],
  [parts({ type: "input_audio", audio_url: "gs://bucket/a.mp3" }), PART],
  [{ preset: "big" }, "preset"],
  [{ provider: { order: ["dear"] } }, "provider"],
  [{ provider: "dear" }, "provider"],
  [{ data_sources: [{}] }, "data_sources"],
  [{ enable_search: true }, "enable_search"],
  [{ extra_body: { google: { cached_content: "c" } } }, "extra_body.google.cached_content"],
  [
    { extra_body: { extra_body: { extra_body: { google: {} } } } },
    "extra_body.extra_body.extra_body.google",
    "nested",
  ],
  [{ extra_body: { max_tokens: 99_999 } }, "extra_body.max_tokens", "top level"],
  [{ extra_body: { MAX_TOKENS: null } }, "extra_body.MAX_TOKENS"],
  [{ extra_body: { extra_body: { n_predict: -1 } } }, "extra_body.extra_body.n_predict"],
  [{ extra_body: { n: 8 } }, "extra_body.n"],
  [{ extra_body: { model: "dear" } }, "extra_body.model"],
  [{ previous_response_id: "resp_1" }, "previous_response_id", "store: false"],
  [{ tools: [FUNCTION, SEARCH] }, "tools.1", "(web_search)"],
  [{ tools: [{ type: "next_tool_20270101", name: "f" }] }, "tools.0", "next_tool_20270101"],
  [{ tools: [{ google_search: {} }] }, "tools.0", "google_search"],
  [{ reasoning: { mode: "pro" } }, "reasoning.mode"],
  [{ tools: ["web_search"] }, "tools.0"],
  [{ tools: SEARCH }, "tools"],
  [{ tools: [{ type: "tool_search" }] }, "tools.0"],
  [{ tools: [{ type: "shell", environment: { type: "container_auto" } }] }, "tools.0"],
  [{ tools: [{ type: "namespace", tools: [SEARCH] }] }, "tools.0.tools.0"],
  [{ tool_choice: { type: "image_generation" } }, "tool_choice"],
  [items({ type: "additional_tools", role: "developer", tools: [FUNCTION, SEARCH] }), "input.0.tools.1"],
  [items({ type: "tool_search_output", tools: [{ type: "mcp" }] }), "input.0.tools.0"],
  [items({ type: "next_item", tools: [SEARCH] }), "input.0.tools.0"],
  [parts(addition({ type: "web_search_20250305" })), `${PART}.tool`, "web_search_20250305"],
  [parts({ type: "tool_addition", tool: { type: "mcp_toolset_reference" } }), `${PART}.tool`],
  [parts({ type: "compaction", tool_changes: [addition(SEARCH)] }), `${PART}.tool_changes.0.tool`],
  [{ system: [addition(SEARCH)] }, "system.0.tool"],
  [items({ type: "item_reference", id: "msg_1" }), "item_reference", "store: false"],
  [items({ type: "next_reference", store_id: "s" }), "input.0"],
  [items({ type: "function_call_output", output: [{ type: "input_image", file_id: "f" }] }), "file_id"],
  [parts({ type: "container_upload", file_id: "f" }), "file_id"],
  [parts({ type: "image_file", image_file: { file_id: "f" } }), PART],
  [parts({ type: "document", source: { type: "library", name: "n" } }), PART],
  [
    parts({ type: "document", source: { type: "content", content: [{ source: { file_id: "f" } }] } }),
    "file_id",
  ],
  [parts({ type: "image_url", image_url: { url: "gs://bucket/a.png" } }), PART],
  [parts({ type: "image_url", image_url: { url: "gs://bucket/a.png" }, source: { type: "text" } }), PART],
  [parts({ type: "image_url", image_url: { url: "gs://bucket/a.png" }, source: { url: "data:," } }), PART],
  [parts({ type: "file", file: { url: "data:,", file_data: "gs://bucket/a.pdf" } }), PART],
  [parts({ type: "file", file: { file_id: "f", filename: "a" }, source: {} }), "file_id"],
  [parts({ type: "input_file", file_url: "s3://bucket/a.pdf" }), PART],
  [{ messages: [{ role: "assistant", audio: { id: "audio_1" } }] }, "messages.0"],
])("%j is refused at %s", (body, field, named = "") => {
  expect(() => checkRequest({ ...body })).toThrow(
    expect.objectContaining({ field, message: expect.stringContaining(named) }),
  );
});

test.each<object>([
  { tools: {} },
  {
    tools: [{ type: "video_read", execution: "client" }],
    ...items(
      { role: "user", content: [{ type: "input_video_reference", execution: "client", video_id: "v" }] },
      { type: "video_read_call", id: "r", call_id: "c", execution: "client", video_id: "v" },
      { type: "video_read_call_output", call_id: "c", output: "Error: no such video" },
    ),
  },
  parts({ type: "reference", reference_ids: [1] }),
  ...["auto", "default", "flex", "standard_only", "on_demand", null].map((service_tier) => ({
    service_tier,
  })),
  { speed: "standard", inference_geo: "global", priority: 0, modalities: ["text", "audio"] },
  { store: false, background: null, plugins: [], tools: null, next_field: { id: 1 } },
  { provider: { zdr: true, require_parameters: true } },
  { service_tier: "", previous_response_id: "" },
  items({ type: "function_call_output", call_id: "c", output: { user_id: 5 } }),
  { extra_body: { google: { thinking_config: {} } } },
  { extra_body: { extra_body: { google: { thinking_config: {} } } } },
  ...[
    "computer_toolset_20260801",
    "browser_toolset_20260801",
    "wait_20261101",
    "bash_20250124",
    "apply_patch",
  ].map((type) => ({ tools: [{ type }] })),
  {
    tools: [{ name: "f", type: null }, { function: { name: "g" } }, { type: "namespace", tools: [FUNCTION] }],
  },
  { tools: [{ type: "tool_search", execution: "client" }, { type: "shell" }] },
  ...["auto", { type: "any" }, { type: "tool", name: "f" }, FUNCTION].map((tool_choice) => ({ tool_choice })),
  items({ type: "additional_tools", id: "at_1", role: "developer", tools: [FUNCTION] }),
  items(
    { type: "reasoning", id: "rs_1", summary: [] },
    { type: "web_search_call", id: "ws_1", status: "completed" },
  ),
  items({ type: "compaction_trigger" }, { type: "next_item", id: "n", text: "Hi" }),
  parts(addition({ name: "f" }), { type: "tool_addition", tool: { type: "tool_reference", name: "f" } }),
  parts(
    { type: "tool_removal", tool: { type: "mcp_tool_reference" } },
    { type: "tool_result", tool_use_id: "t" },
  ),
  parts({ type: "tool_use", id: "t", name: "f", input: { file_id: "mine", tools: [SEARCH] } }),
  parts({ type: "search_result", source: "kb://1", content: [{ type: "text", text: "Hi" }] }),
  parts({ type: "document", source: { type: "text", data: "Note: hi" } }),
  parts(
    { type: "image_url", image_url: "https://example.com/a.png" },
    { type: "file", file: { file_data: "JVBE" } },
  ),
])("%j is relayed", (body) => {
  expect(() => checkRequest({ ...body })).not.toThrow();
});
