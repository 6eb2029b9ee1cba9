/** Functions without argument validators, so that they accept the secret that the web server's client adds. */
import { mutationGeneric as mutation, queryGeneric as query } from "convex/server";

export const nothing = mutation(() => "nothing");

export const addNote = mutation((ctx, { text }: { text: string }) => ctx.db.insert("notes", { text }));

export const notes = query(async (ctx) =>
  (await ctx.db.query("notes").collect()).map((note) => note["text"]),
);

export const large = query((_ctx, { chars }: { chars: number }) => "x".repeat(chars));
