export type { ModelUsage } from "../metering/pricing.ts";
export { holdfastMiddleware } from "./middleware.ts";
export { refusalResponse } from "./refusal.ts";
export type { MiddlewareOptions } from "./types.ts";
