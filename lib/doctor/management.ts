import { readErrorCode } from "../providers/kinde/schemas.ts";
import type { Probe, ProbeFailure, ProbeResponse } from "./probe.ts";
import { type CheckFinding, failed } from "./report.ts";

/** Access to Kinde's management API, for the checks of webhooks, plans and features. */
export interface ManagementAccess {
  readonly probe: Probe;
  readonly issuerUrl: string;
  readonly accessToken: string;
}

export const CONTACT_KINDE = "run the doctor again; if the error persists, contact Kinde support";

export function read(api: ManagementAccess, path: string): Promise<ProbeResponse | ProbeFailure> {
  const headers = { accept: "application/json", authorization: `Bearer ${api.accessToken}` };
  return api.probe({ url: `${api.issuerUrl}${path}`, headers });
}

export function unexpected(call: string, { status, json }: ProbeResponse): CheckFinding {
  const code = readErrorCode(json);
  if (status === 401) {
    return failed(
      "audience_missing",
      `${call} rejected the token${code === null ? "" : ` (${code})`}`,
      "in Kinde, open the machine-to-machine application and authorize the Kinde Management API under APIs",
    );
  }
  const detail = `${call} returned ${status}${code === null ? "" : ` (${code})`}`;
  return failed("unexpected_answer", detail, CONTACT_KINDE);
}
