import "./preload.mjs";

await import("./worker.ts");
