import "./preload.mjs";

await import("./load.ts");
