import type { Metadata } from "next";
import { modelSettingsOf } from "../../../lib/server/model-jobs/settings.ts";
import { readSession } from "../../session.ts";
import { JobsScreen } from "./jobs-screen.tsx";

export const metadata: Metadata = { title: "Jobs" };

export default async function JobsPage() {
  const isOperator = (await readSession())?.isOperator ?? false;
  return <JobsScreen model={modelSettingsOf(process.env)?.model ?? null} isOperator={isOperator} />;
}
