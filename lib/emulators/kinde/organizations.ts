import { deleteBilling } from "./billing.ts";
import { recordChange } from "./changes.ts";
import type { Emulator } from "./context.ts";
import { timeOrderedId } from "./ids.ts";

/** An organization that is a billing customer. A user belongs to at most one organization, and always signs in to it. */
export interface Organization {
  readonly code: string;
  readonly name: string;
  readonly customerId: string;
}

const SELECT = "SELECT code, name, customer_id AS customerId FROM organizations";

export function createOrganization(emulator: Emulator, name: string): Organization {
  const [code, customerId] = [
    timeOrderedId("org", emulator.nowMs()),
    timeOrderedId("customer", emulator.nowMs()),
  ];
  emulator.storage.run("INSERT INTO organizations VALUES (?, ?, ?)", code, name, customerId);
  return { code, name, customerId };
}

/** Finds an organization by its code or its customer id. */
export function findOrganization({ storage }: Emulator, id: string): Organization | null {
  return storage.get<Organization>(`${SELECT} WHERE code = ? OR customer_id = ?`, id, id);
}

export function listOrganizations({ storage }: Emulator): Organization[] {
  return storage.all<Organization>(`${SELECT} ORDER BY code`);
}

export function addMember(
  { storage }: Emulator,
  code: string,
  userId: string,
  managesBilling: boolean,
): void {
  storage.run(
    "INSERT OR REPLACE INTO organization_members VALUES (?, ?, ?)",
    userId,
    code,
    Number(managesBilling),
  );
}

/** Deletes an organization and its billing data. Its members remain as users. */
export function deleteOrganization(emulator: Emulator, { code, customerId }: Organization): void {
  recordChange(emulator, { kind: "organization_deleted", userId: code });
  deleteBilling(emulator, customerId);
  emulator.storage.run("DELETE FROM organization_members WHERE org_code = ?", code);
  emulator.storage.run("DELETE FROM organizations WHERE code = ?", code);
}
