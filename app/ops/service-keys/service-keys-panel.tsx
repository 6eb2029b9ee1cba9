"use client";

import { useMutation, useQuery } from "convex/react";
import { KeyRound } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import { ApiKeyTable } from "../../components/keys/api-key-table.tsx";
import { SecretDialog } from "../../components/keys/secret-dialog.tsx";
import { useCreatedKeys } from "../../components/keys/use-created-keys.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { makeApiKey } from "../../components/keys/api-key.ts";
import { TextField } from "../../components/ui/field.tsx";
import { FormDialog, readFormText } from "../../components/forms/form-dialog.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";

export function ServiceKeysPanel(): ReactNode {
  const keys = useQuery(api.apiKeys.listService, {})?.serviceKeys;
  const create = useMutation(api.apiKeys.createService);
  const [isCreating, setIsCreating] = useState(false);
  const { made, show, close } = useCreatedKeys();

  async function submit(form: FormData): Promise<null> {
    const name = readFormText(form, "name");
    const { secret, keyHash, prefix } = await makeApiKey("hf_svc_");
    await create({ name, keyHashNew: keyHash, prefix });
    show({ name, secret, isRotated: false });
    return null;
  }

  return (
    <Panel
      id="service-keys"
      title="Keys"
      about="A service key acts for any customer. Keep it on your server."
      aside={<ActionButton run={() => setIsCreating(true)}>Create service key</ActionButton>}
    >
      {keys === undefined ? (
        <Loading what="service keys" />
      ) : keys.length === 0 ? (
        <EmptyState icon={KeyRound} title="No service keys" />
      ) : (
        <ApiKeyTable isService keys={keys} onRotated={show} />
      )}
      <FormDialog
        title="Create service key"
        isOpen={isCreating}
        onClose={() => setIsCreating(false)}
        submit={submit}
      >
        <TextField
          label="Name"
          name="name"
          required
          maxLength={200}
          placeholder="Production backend"
          autoComplete="off"
        />
      </FormDialog>
      <SecretDialog made={made} onClose={close} />
    </Panel>
  );
}
