"use client";

import { useMutation, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { KeyRound } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { SecretDialog } from "../../components/keys/secret-dialog.tsx";
import { useCreatedKeys } from "../../components/keys/use-created-keys.ts";
import { makeApiKey } from "../../components/keys/api-key.ts";
import { Button } from "../../components/ui/button.tsx";
import { SelectField, TextField } from "../../components/ui/field.tsx";
import { FormDialog, readFormText } from "../../components/forms/form-dialog.tsx";
import { type KeyAction, KeyTable } from "../../components/lists/key-table.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import type { Column } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { Actor } from "../actor.tsx";

type Key = FunctionReturnType<typeof api.access.operatorKeys.list>["operatorKeys"][number];

const ROLES: Readonly<Record<Key["role"], string>> = { read_only: "Read-only", admin: "Admin" };

const DETAILS: readonly Column<Key>[] = [
  { name: "Role", cell: ({ role }) => ROLES[role] },
  { name: "Created", cell: ({ createdAtMs }) => <LocalTimestamp ms={createdAtMs} /> },
  { name: "Created by", cell: ({ createdBy }) => <Actor actor={createdBy} account={null} /> },
];

export function OperatorKeysScreen(): ReactNode {
  const keys = useQuery(api.access.operatorKeys.list, {})?.operatorKeys;
  const create = useMutation(api.access.operatorKeys.create);
  const revoke = useMutation(api.access.operatorKeys.revoke);
  const [isCreating, setIsCreating] = useState(false);
  const { made, show, close } = useCreatedKeys();

  async function submit(form: FormData): Promise<null> {
    const name = readFormText(form, "name");
    const { secret, keyHash, prefix } = await makeApiKey("hf_op_");
    await create({ name, role: readFormText(form, "role") as Key["role"], keyHashNew: keyHash, prefix });
    show({ name, secret, isRotated: false });
    return null;
  }

  const revocation: KeyAction<Key> = {
    verb: "Revoke",
    warning: "The key and its dashboard sessions stop working immediately. Keys that it created stay active.",
    async run({ id, name }) {
      await revoke({ keyId: id });
      toast.done(`${name} revoked`);
    },
  };

  return (
    <>
      <ScreenHeader title="Operator keys" docs="dashboard#add-another-operator">
        Give each person and tool its own key. The audit log names the key behind every change.
      </ScreenHeader>
      <Panel
        id="operator-keys"
        title="Named keys"
        about="The key in the data directory is not listed, and always has full access."
        aside={<Button onClick={() => setIsCreating(true)}>Create operator key</Button>}
      >
        {keys === undefined ? (
          <Loading what="operator keys" />
        ) : keys.length === 0 ? (
          <EmptyState icon={KeyRound} title="No named keys" />
        ) : (
          <KeyTable
            label="Operator keys"
            keys={keys}
            nameClass={() => "wrap-anywhere"}
            details={DETAILS}
            actions={[revocation]}
          />
        )}
      </Panel>
      <FormDialog
        title="Create operator key"
        isOpen={isCreating}
        onClose={() => setIsCreating(false)}
        submit={submit}
      >
        <TextField
          label="Name"
          name="name"
          required
          maxLength={64}
          placeholder="Prometheus"
          autoComplete="off"
        />
        <SelectField
          label="Role"
          name="role"
          hint="A read-only key can collect metrics. On a standalone server, it can also view the dashboard."
        >
          {Object.entries(ROLES).map(([role, label]) => (
            <option key={role} value={role}>
              {label}
            </option>
          ))}
        </SelectField>
      </FormDialog>
      <SecretDialog made={made} onClose={close} />
    </>
  );
}
