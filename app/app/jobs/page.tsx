import type { Metadata } from "next";
import { modelSettingsOf } from "../../../lib/server/model-jobs/settings.ts";
import { JobsScreen } from "./jobs-screen.tsx";

export const metadata: Metadata = { title: "Jobs" };

export default function JobsPage() {
  return <JobsScreen model={modelSettingsOf(process.env)?.model ?? null} />;
}
