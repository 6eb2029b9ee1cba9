import { defineSchema, defineTable } from "convex/server";
import { v } from "convex/values";

export const rowFields = {
  Upper: v.optional(v.boolean()),
  anything: v.optional(v.any()),
  big: v.optional(v.union(v.int64(), v.null())),
  bytes: v.optional(v.bytes()),
  group: v.union(v.literal("a"), v.literal('"); throw 1; ("'), v.literal(1), v.null()),
  items: v.optional(v.array(v.object({ n: v.number(), tag: v.optional(v.string()) }))),
  labels: v.optional(v.record(v.string(), v.union(v.string(), v.array(v.number())))),
  nested: v.optional(v.union(v.object({ rank: v.number() }), v.null())),
  other: v.optional(v.id("shapes")),
  score: v.number(),
  text: v.optional(v.string()),
};

export default defineSchema({
  rows: defineTable(rowFields)
    .index("by_group", ["group", "score"])
    .index("by_rank", ["nested.rank", "text"]),
  shapes: defineTable(
    v.union(
      v.object({ group: v.literal("a"), score: v.number() }),
      v.object({
        group: v.null(),
        score: v.optional(v.number()),
        nested: v.optional(v.object({ rank: v.number() })),
      }),
    ),
  ).index("by_group", ["group", "score"]),
  inherited: defineTable({ group: v.any(), score: v.number(), toString: v.optional(v.string()) }).index(
    "by_group",
    ["group", "score"],
  ),
});
