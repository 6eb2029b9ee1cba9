#!/bin/sh
//bin/sh -c :; exec node -- "$0" "$@"
// The `holdfast` command. The shell line above passes "--" to Node, which would otherwise take --env-file for itself.
import { existsSync } from "node:fs";
import "./preload.mjs";

// Node runs no TypeScript under node_modules, so the package has a bundle instead of the source.
const source = new URL("command.ts", import.meta.url);
await import(
  existsSync(source) ? source.href : new URL("../.next/holdfast/command.mjs", import.meta.url).href
);
