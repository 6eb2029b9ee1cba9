"use client";

import { useMutation } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { api } from "../../../convex/_generated/api";
import { makeApiKey } from "./api-key.ts";
import { type KeyAction, KeyTable } from "../lists/key-table.tsx";
import type { Column } from "../ui/table.tsx";
import { TimeAgo, LocalTimestamp } from "../ui/time.tsx";
import { toast } from "../ui/toast.tsx";
import { describeScopes } from "./scopes.ts";
import type { CreatedKey } from "./secret-dialog.tsx";

/** An API key as the key table shows it. `scopes` is absent for a service key. */
export type KeyView = FunctionReturnType<typeof api.apiKeys.listService>["serviceKeys"][number] & {
  scopes?: string[];
};

const DETAILS: readonly Column<KeyView>[] = [
  {
    name: "Permissions",
    cell: ({ scopes }) => <span className="text-muted">{describeScopes(scopes)}</span>,
  },
  { name: "Created", cell: ({ createdAtMs }) => <LocalTimestamp ms={createdAtMs} /> },
  {
    name: "Last used",
    cell: ({ lastUsedAtMs }) =>
      lastUsedAtMs === null ? <span className="text-muted">Never</span> : <TimeAgo ms={lastUsedAtMs} />,
  },
];

export function ApiKeyTable({
  keys,
  onRotated,
  isService = false,
  isReadOnly = false,
  accountId,
}: {
  /** Set when an operator manages a customer's keys. */
  accountId?: string;
  isService?: boolean;
  isReadOnly?: boolean;
  keys: readonly KeyView[];
  onRotated: (made: CreatedKey) => void;
}) {
  const revoke = useMutation(isService ? api.apiKeys.revokeService : api.apiKeys.revokeOwn);
  const rotate = useMutation(isService ? api.apiKeys.rotateService : api.apiKeys.rotateOwn);
  const revokeFor = useMutation(api.apiKeys.revoke);
  const rotateFor = useMutation(api.apiKeys.rotate);

  const rotation: KeyAction<KeyView> = {
    verb: "Rotate",
    warning:
      "The key gets a new secret and keeps its name and permissions. The old secret stops working immediately.",
    async run({ id, name }) {
      const { secret, keyHash, prefix } = await makeApiKey(isService ? "hf_svc_" : "hf_live_");
      const change = { apiKeyId: id, keyHashNew: keyHash, prefix };
      const result = await (accountId === undefined ? rotate(change) : rotateFor({ accountId, ...change }));
      if ("serviceKey" in result || result.kind === "rotated") onRotated({ name, secret, isRotated: true });
      else toast.failed("Not rotated", "The key has been revoked.");
    },
  };
  const revocation: KeyAction<KeyView> = {
    verb: "Revoke",
    warning: "Requests with this key will fail immediately with 401. This cannot be undone.",
    async run({ id: apiKeyId, name }) {
      const result = await (accountId === undefined
        ? revoke({ apiKeyId })
        : revokeFor({ accountId, apiKeyId }));
      if ("serviceKey" in result || result.kind === "revoked") toast.done(`${name} revoked`);
      else toast.failed("Not revoked", "Key not found.");
    },
  };
  return (
    <KeyTable
      label="API keys"
      keys={keys}
      nameClass={({ revokedAtMs }) => (revokedAtMs === null ? "" : "text-muted")}
      details={DETAILS}
      actions={isReadOnly ? [] : [rotation, revocation]}
    />
  );
}
