import { Holdfast } from "@holdfast/sdk";
import pricing from "./pricing.ts";

/** Does the same as `holdfast push pricing.ts` and `holdfast stripe-sync`, for this app's plans, and puts them on sale. */
export async function pushPlans(baseUrl: string, operatorKey: string): Promise<void> {
  const operator = new Holdfast({ baseUrl, apiKey: operatorKey });
  await operator.call("pushPriceList", pricing);
  for (const key of Object.keys(pricing.plans)) await operator.call("syncPlanToStripe", { key });
  const { plans } = await operator.call("getHostedPage", {});
  await operator.call("updateHostedPage", { plans: [...plans, "chat_plus", "chat_max"] });
}
