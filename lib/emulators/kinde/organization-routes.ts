import { z } from "zod";
import { type EmulatorResponse, apiRefusal, json } from "./responses.ts";
import { getUserOrThrow, isExpanded, parseBody, requestedPage, requiredQuery } from "./api-input.ts";
import { requireMachineToken } from "./bearer.ts";
import { currentAgreement, startAgreement } from "./billing.ts";
import { DEFAULT_ORGANIZATION } from "./claims.ts";
import type { EmulatorRequest, Emulator, Route } from "./context.ts";
import { requireKnownPlan } from "./control.ts";
import {
  addMember,
  createOrganization,
  deleteOrganization,
  findOrganization,
  listOrganizations,
  type Organization,
} from "./organizations.ts";

export const organizationRoutes: readonly Route[] = [
  { method: "GET", path: "/api/v1/organization", handler: getOrganization },
  { method: "GET", path: "/api/v1/organizations", handler: getOrganizations },
  { method: "POST", path: "/control/organizations", handler: create },
  { method: "POST", path: "/control/organizations/{code}/members", handler: join },
  { method: "POST", path: "/control/organizations/{code}/plan", handler: changePlan },
  { method: "DELETE", path: "/control/organizations/{code}", handler: remove },
];

function getOrganization(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "read:organizations");
  const code = requiredQuery(call, "code");
  if (code === DEFAULT_ORGANIZATION.code) return json(200, { ...DEFAULT_ORGANIZATION, is_default: true });
  const { name, customerId } = requireOrganization(emulator, code);
  const agreement = currentAgreement(emulator, customerId);
  const agreements = agreement === null ? [] : [{ agreement_id: agreement.id, plan_code: agreement.planKey }];
  return json(200, {
    code,
    name,
    is_default: false,
    ...(isExpanded(call, "billing") ? { billing: { billing_customer_id: customerId, agreements } } : {}),
  });
}

/** Lists the first page of organizations. Holdfast reads no other. */
function getOrganizations(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "read:organizations");
  const all = [DEFAULT_ORGANIZATION, ...listOrganizations(emulator)];
  const { items } = requestedPage(
    call,
    all.map(({ code, name }) => ({ id: code, name })),
  );
  const organizations = items.map(({ id, name }) => ({
    code: id,
    name,
    is_default: id === DEFAULT_ORGANIZATION.code,
  }));
  return json(200, { code: "OK", message: "Success", organizations });
}

function create(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { name, planKey = emulator.catalogue.signUpPlan } = parseBody(
    z.strictObject({ name: z.string().trim().min(1).max(100), planKey: z.string().optional() }),
    call,
  );
  const organization = createOrganization(emulator, name);
  return json(201, {
    organization,
    agreement: startAgreement(emulator, organization.customerId, requireKnownPlan(emulator, planKey)),
  });
}

function join(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { userId, managesBilling } = parseBody(
    z.strictObject({ userId: z.string(), managesBilling: z.boolean().default(false) }),
    call,
  );
  addMember(
    emulator,
    requireOrganization(emulator, call.params["code"]).code,
    getUserOrThrow(emulator, userId).id,
    managesBilling,
  );
  return json(200, { user: getUserOrThrow(emulator, userId) });
}

function changePlan(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  const { planKey } = parseBody(z.strictObject({ planKey: z.string() }), call);
  const { customerId } = requireOrganization(emulator, call.params["code"]);
  return json(200, { agreement: startAgreement(emulator, customerId, requireKnownPlan(emulator, planKey)) });
}

function remove(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  deleteOrganization(emulator, requireOrganization(emulator, call.params["code"]));
  return json(200, { removed: true });
}

function requireOrganization(emulator: Emulator, code: string = ""): Organization {
  const organization = findOrganization(emulator, code);
  if (organization?.code !== code) throw apiRefusal(404, "ORGANIZATION_NOT_FOUND", "No such organization.");
  return organization;
}
