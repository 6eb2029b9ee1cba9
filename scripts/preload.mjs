// Runs before each command. It is plain JavaScript, so that an older Node can load it and print the version to install.
import module from "node:module";
import "../lib/shared/require-node.mjs";

// The cache halves a command's start. Node's default folder is in /tmp, where another user could plant compiled code.
if (process.env.HOME) module.enableCompileCache(`${process.env.HOME}/.cache/holdfast`);
