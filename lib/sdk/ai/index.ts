export { holdfastMiddleware } from "./middleware.ts";
export { refusalResponse } from "./refusal.ts";
export type { MiddlewareOptions, ModelUsage } from "./types.ts";
