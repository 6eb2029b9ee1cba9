// Runs before each command. It is plain JavaScript, so that an older Node can load it and print the version to install.
import { existsSync, statSync } from "node:fs";
import module from "node:module";
import "../lib/shared/require-node.mjs";

// The cache halves a command's start. It must be in the user's own folder: in Node's default, /tmp, another user could
// plant compiled code.
const { HOME = "" } = process.env;
if (existsSync(HOME) && statSync(HOME).uid === process.geteuid?.())
  module.enableCompileCache(`${HOME}/.cache/holdfast`);
