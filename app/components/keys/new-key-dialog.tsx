"use client";

import { useMutation } from "convex/react";
import type { FormEvent } from "react";
import { api } from "../../../convex/_generated/api";
import { makeApiKey } from "./api-key.ts";
import { Button } from "../ui/button.tsx";
import { Dialog, DialogActions } from "../forms/dialog.tsx";
import { CheckboxField, FormError, TextField } from "../ui/field.tsx";
import { type RequestControls, useRequest } from "../forms/use-request.ts";
import { SCOPES } from "./scopes.ts";
import type { CreatedKey } from "./secret-dialog.tsx";

/**
 * Creates an API key. With `accountId`, an operator creates the key for a customer. By default that key can only call
 * models, like a customer key created through the API.
 */
export function NewKeyDialog(props: {
  accountId?: string;
  isOpen: boolean;
  onClose: () => void;
  onMade: (made: CreatedKey) => void;
}) {
  const sending = useRequest(props.onClose);
  return (
    <Dialog
      isOpen={props.isOpen}
      onClose={sending.close}
      sending={sending}
      title="New key"
      description="The secret is generated in your browser. Only its hash is stored."
    >
      <Form accountId={props.accountId} sending={sending} onDone={props.onClose} onMade={props.onMade} />
    </Dialog>
  );
}

function Form(props: {
  accountId: string | undefined;
  sending: RequestControls;
  onDone: () => void;
  onMade: (made: CreatedKey) => void;
}) {
  const { accountId, sending, onDone, onMade } = props;
  const createOwn = useMutation(api.apiKeys.createOwn);
  const create = useMutation(api.apiKeys.create);

  async function make(form: FormData): Promise<string | null> {
    const name = (form.get("name") as string).trim();
    if (name === "") return "Enter a name.";
    const scopes = SCOPES.map(({ scope }) => scope).filter((scope) => form.has(scope));
    if (scopes.length === 0) return "Select at least one permission.";
    const { secret, keyHash, prefix } = await makeApiKey();
    const key = { keyHashNew: keyHash, prefix, name, scopes };
    const { kind } = await (accountId === undefined ? createOwn(key) : create({ ...key, accountId }));
    if (kind !== "created") return "Customer not found.";
    onMade({ name, secret, isRotated: false });
    return null;
  }

  function onSubmit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    void sending.send(() => make(form), { onDone, failure: "Key not created" });
  }

  return (
    <form className="flex flex-col gap-4" onSubmit={onSubmit}>
      <TextField
        label="Name"
        name="name"
        required
        defaultValue={accountId === undefined ? "" : "Default"}
        maxLength={200}
        placeholder="production worker"
        autoComplete="off"
      />
      <fieldset className="flex flex-col gap-2">
        <legend className="mb-2 text-sm font-medium">Permissions</legend>
        {SCOPES.map(({ scope, about }) => (
          <CheckboxField
            key={scope}
            name={scope}
            defaultChecked={(scope === "models:use") === (accountId !== undefined)}
            label={
              <span>
                {about} <code className="font-mono text-xs text-muted">{scope}</code>
              </span>
            }
          />
        ))}
      </fieldset>
      <FormError error={sending.error} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.mustStayOpen}>
          Close
        </Button>
        <Button type="submit" look="primary" isBusy={sending.isBusy}>
          Create key
        </Button>
      </DialogActions>
    </form>
  );
}
