import type { Metadata } from "next";
import { emulatorControl } from "../../../lib/server/backend/emulator-control.ts";
import { ReconciliationScreen } from "./reconciliation-screen.tsx";

export const metadata: Metadata = { title: "Reconciliation" };

export default function ReconciliationPage() {
  return <ReconciliationScreen hasEmulator={emulatorControl(process.env) !== null} />;
}
