"use client";

import { useQuery } from "convex/react";
import { api } from "../../convex/_generated/api.js";
import { BUILT_IN_FEATURES, type Feature } from "../../lib/billing/features.ts";

/** Every feature of the installation. Only the built-in ones until the list has loaded. */
export function useFeatures(): readonly Feature[] {
  return useQuery(api.catalog.featureNames, {}) ?? BUILT_IN_FEATURES;
}

export function useFeatureName(key: string): string {
  return useFeatures().find((feature) => feature.key === key)?.name ?? key;
}
