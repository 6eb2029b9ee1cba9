"use client";

import { useRouter } from "next/navigation";
import { useEffect } from "react";

const DELAYS_MS = [1_000, 3_000, 6_000, 15_000];

/** A plan follows its payment by a few seconds, so the page that Checkout returns to reads it again. */
export function Refresh(): null {
  const router = useRouter();
  useEffect(() => {
    const timers = DELAYS_MS.map((ms) => setTimeout(() => router.refresh(), ms));
    return () => timers.forEach(clearTimeout);
  }, [router]);
  return null;
}
