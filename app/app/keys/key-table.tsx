"use client";

import { useMutation } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { makeApiKey } from "../../components/api-key.ts";
import { Badge } from "../../components/badge.tsx";
import { Button } from "../../components/button.tsx";
import { ConfirmDialog } from "../../components/dialog.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Ago, Instant } from "../../components/time.tsx";
import { toast } from "../../components/toast.tsx";
import { describeScopes } from "./scopes.ts";
import type { MadeKey } from "./secret-dialog.tsx";

/** Service keys have no scopes. */
export type KeyView = FunctionReturnType<typeof api.apiKeys.listService>["serviceKeys"][number] & {
  scopes?: string[];
};

/** Asked about a key before it is done. */
interface Asked {
  readonly act: "rotate" | "revoke";
  readonly key: KeyView;
}

const columnsOf = (ask: (act: Asked["act"], key: KeyView) => void): readonly Column<KeyView>[] => [
  {
    name: "Key",
    cell: ({ name, prefix, revokedAtMs }) => (
      <span className={revokedAtMs === null ? "" : "text-muted"}>
        <span className="font-medium">{name}</span>{" "}
        <code className="font-mono text-xs text-muted">{prefix}…</code>
      </span>
    ),
  },
  {
    name: "Permissions",
    cell: ({ scopes }) => <span className="text-muted">{describeScopes(scopes)}</span>,
  },
  { name: "Created", cell: ({ createdAtMs }) => <Instant ms={createdAtMs} /> },
  {
    name: "Last used",
    cell: ({ lastUsedAtMs }) =>
      lastUsedAtMs === null ? <span className="text-muted">Never</span> : <Ago ms={lastUsedAtMs} />,
  },
  {
    name: "Status",
    cell: ({ revokedAtMs }) =>
      revokedAtMs === null ? (
        <Badge tone="good">Active</Badge>
      ) : (
        <span className="text-muted">
          Revoked <Instant ms={revokedAtMs} />
        </span>
      ),
  },
  {
    name: "Actions",
    isActions: true,
    cell: (key) =>
      key.revokedAtMs === null && (
        <>
          <Button size="sm" onClick={() => ask("rotate", key)}>
            Rotate<span className="sr-only"> {key.name}</span>
          </Button>
          <Button size="sm" look="danger" onClick={() => ask("revoke", key)}>
            Revoke<span className="sr-only"> {key.name}</span>
          </Button>
        </>
      ),
  },
];

export function KeyTable({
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
  onRotated: (made: MadeKey) => void;
}) {
  const revoke = useMutation(isService ? api.apiKeys.revokeService : api.apiKeys.revokeOwn);
  const rotate = useMutation(isService ? api.apiKeys.rotateService : api.apiKeys.rotateOwn);
  const revokeFor = useMutation(api.apiKeys.revoke);
  const rotateFor = useMutation(api.apiKeys.rotate);
  const [asked, setAsked] = useState<Asked | null>(null);
  // Kept while the dialog fades out, so that its words do not change on the way.
  const [isAsking, setIsAsking] = useState(false);
  const ask = (act: Asked["act"], key: KeyView) => {
    setAsked({ act, key });
    setIsAsking(true);
  };

  async function onConfirm() {
    if (asked === null) return;
    const { act, key } = asked;
    if (act === "revoke") {
      const result = await (accountId === undefined
        ? revoke({ apiKeyId: key.id })
        : revokeFor({ accountId, apiKeyId: key.id }));
      if ("serviceKey" in result || result.kind === "revoked") toast.done(`${key.name} revoked`);
      else toast.failed("Not revoked", "Key not found.");
      return;
    }
    const { secret, keyHash, prefix } = await makeApiKey(isService ? "hf_svc_" : "hf_live_");
    const change = { apiKeyId: key.id, keyHashNew: keyHash, prefix };
    const answer = await (accountId === undefined ? rotate(change) : rotateFor({ accountId, ...change }));
    if ("serviceKey" in answer || answer.kind === "rotated")
      onRotated({ name: key.name, secret, isRotated: true });
    else toast.failed("Not rotated", "The key has been revoked.");
  }

  const isRevoke = asked?.act === "revoke";
  return (
    <>
      <Table
        label="API keys"
        columns={columnsOf(ask).filter(({ isActions }) => !(isActions && isReadOnly))}
        rows={keys}
        keyOf={({ id }) => id}
      />
      <ConfirmDialog
        isOpen={isAsking}
        onClose={() => setIsAsking(false)}
        title={`${isRevoke ? "Revoke" : "Rotate"} ${asked?.key.name ?? ""}?`}
        confirm={isRevoke ? "Revoke key" : "Rotate key"}
        act={onConfirm}
      >
        {isRevoke ? (
          <p>Requests with this key will fail immediately with 401. This cannot be undone.</p>
        ) : (
          <p>
            The key gets a new secret and keeps its name and permissions. The old secret stops working
            immediately.
          </p>
        )}
      </ConfirmDialog>
    </>
  );
}
