"use client";

import { useMutation, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { BellRing } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import { WEBHOOK_EVENTS, webhookSecret } from "../../../lib/rules/webhooks/events.ts";
import { type CreatedKey, SecretDialog } from "../../components/keys/secret-dialog.tsx";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Answer } from "../../components/ui/answer.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { Button } from "../../components/ui/button.tsx";
import { ConfirmDialog } from "../../components/forms/dialog.tsx";
import { FormDialog } from "../../components/forms/form-dialog.tsx";
import { CheckboxField } from "../../components/ui/field.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { TimeAgo } from "../../components/ui/time.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { useTextFilter } from "../../components/ui/use-filter.ts";
import { DeliveriesPanel } from "./deliveries-panel.tsx";
import { EndpointFields, readEndpointFields } from "./endpoint-fields.tsx";

type Endpoint = FunctionReturnType<typeof api.webhooks.listEndpoints>["endpoints"][number];

const DISABLED_BECAUSE = { gone: "The receiver responded with 410", operator: "By an operator" } as const;

const newSecret = (): string => webhookSecret(crypto.getRandomValues(new Uint8Array(32)));

const columnsOf = (
  select: (id: string) => void,
  edit: (endpoint: Endpoint) => void,
  rotate: (endpoint: Endpoint) => void,
  remove: (endpoint: Endpoint) => void,
): Column<Endpoint>[] => [
  {
    name: "URL",
    cell: ({ url }) => <span className="block font-mono text-xs wrap-anywhere @3xl:min-w-64">{url}</span>,
  },
  {
    name: "Status",
    cell: ({ disabled }) =>
      disabled === null ? (
        <Badge tone="good">Enabled</Badge>
      ) : (
        <>
          <Badge tone="bad">Disabled</Badge>
          <span className="block text-xs text-muted">
            {DISABLED_BECAUSE[disabled.reason]}, <TimeAgo ms={disabled.atMs} />
          </span>
        </>
      ),
  },
  {
    name: "Events",
    isWide: true,
    cell: ({ events }) => {
      const [first, ...others] = WEBHOOK_EVENTS.filter((type) => !events.includes(type));
      if (first === undefined) return "All events";
      return others.length === 0 ? `All events except ${first}` : events.join(", ");
    },
  },
  { name: "Thresholds", cell: ({ thresholds }) => thresholds.map((percent) => `${percent}%`).join(", ") },
  {
    name: "Actions",
    isActions: true,
    cell: (endpoint) => (
      <>
        <Button size="sm" onClick={() => select(endpoint.id)}>
          Deliveries
        </Button>
        <Button size="sm" onClick={() => edit(endpoint)}>
          Edit
        </Button>
        <Button size="sm" onClick={() => rotate(endpoint)}>
          Rotate secret
        </Button>
        <ToggleButton endpoint={endpoint} />
        <Button size="sm" look="danger" onClick={() => remove(endpoint)}>
          Delete
        </Button>
      </>
    ),
  },
];

export function EndpointsPanel(): ReactNode {
  const endpoints = useQuery(api.webhooks.listEndpoints, {})?.endpoints;
  const failingIds = useQuery(api.dashboard.overview.waiting, {})?.failingEndpointIds;
  const create = useMutation(api.webhooks.createEndpoint);
  const update = useMutation(api.webhooks.updateEndpoint);
  const rotate = useMutation(api.webhooks.rotateSecret);
  const remove = useMutation(api.webhooks.removeEndpoint);
  const [isCreating, setIsCreating] = useState(false);
  const [created, setCreated] = useState<CreatedKey | null>(null);
  const [editing, setEditing] = useState<Endpoint>();
  const [rotating, setRotating] = useState<Endpoint>();
  const [deleting, setDeleting] = useState<Endpoint>();
  const [selectedId, select] = useTextFilter("endpoint");
  const selected =
    endpoints?.find(({ id }) => id === selectedId) ??
    endpoints?.find(({ id }) => failingIds?.includes(id)) ??
    endpoints?.[0];

  async function submit(form: FormData): Promise<null> {
    const secret = newSecret();
    await create({ ...readEndpointFields(form), secret });
    setCreated({ name: "for verifying signatures", secret, isRotated: false });
    return null;
  }

  async function submitRotation(form: FormData): Promise<null> {
    if (rotating === undefined) return null;
    const secret = newSecret();
    await rotate({ endpointId: rotating.id, secret, expirePrevious: form.has("expirePrevious") });
    setCreated({ name: "verifying signatures", secret, isRotated: true });
    return null;
  }

  const failing = endpoints?.filter(({ id }) => failingIds?.includes(id)) ?? [];
  return (
    <>
      {endpoints?.length !== 0 && (
        <Answer label="Summary" isBad={endpoints && failingIds && failing.length > 0}>
          {failing.length === 0
            ? "No endpoint is failing."
            : `Failing: ${failing.map(({ url }) => url).join(", ")}`}
        </Answer>
      )}
      <Panel
        id="endpoints"
        title="Endpoints"
        aside={<Button onClick={() => setIsCreating(true)}>Add endpoint</Button>}
      >
        {endpoints === undefined ? (
          <Loading what="endpoints" />
        ) : endpoints.length === 0 ? (
          <EmptyState icon={BellRing} title="No endpoints" />
        ) : (
          <Table
            label="Endpoints"
            columns={columnsOf(select, setEditing, setRotating, setDeleting)}
            rows={endpoints}
            keyOf={({ id }) => id}
          />
        )}
      </Panel>
      {selected !== undefined && (
        <DeliveriesPanel
          key={selected.id}
          endpointId={selected.id}
          url={selected.url}
          isDisabled={selected.disabled !== null}
        />
      )}
      <FormDialog
        title="Add endpoint"
        isOpen={isCreating}
        onClose={() => setIsCreating(false)}
        submit={submit}
      >
        <EndpointFields />
      </FormDialog>
      <FormDialog
        key={editing?.id}
        title="Edit endpoint"
        record={endpoints?.flatMap(({ id, url, events, thresholds }) =>
          id === editing?.id ? [url, events, thresholds] : [],
        )}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={async (form) => {
          if (editing !== undefined) await update({ endpointId: editing.id, ...readEndpointFields(form) });
          return null;
        }}
      >
        <EndpointFields endpoint={editing} />
      </FormDialog>
      <FormDialog
        title="Rotate the signing secret?"
        submitLabel="Rotate secret"
        isOpen={rotating !== undefined}
        onClose={() => setRotating(undefined)}
        submit={submitRotation}
      >
        <p className="text-sm break-words">
          For 24 hours, deliveries to {rotating?.url} are signed with both the old and the new secret. If you
          end the old one now, deliveries fail and are retried until your receiver has the new one.
        </p>
        <CheckboxField name="expirePrevious" label="End the old secret now" />
      </FormDialog>
      <SecretDialog made={created} onClose={() => setCreated(null)} />
      <ConfirmDialog
        isOpen={deleting !== undefined}
        onClose={() => setDeleting(undefined)}
        title="Delete this endpoint?"
        confirm="Delete endpoint"
        action={async () => {
          if (deleting !== undefined) await remove({ endpointId: deleting.id });
        }}
      >
        <p className="break-words">{deleting?.url} will receive no more events, including pending retries.</p>
      </ConfirmDialog>
    </>
  );
}

function ToggleButton({ endpoint }: { endpoint: Endpoint }): ReactNode {
  const update = useMutation(api.webhooks.updateEndpoint);
  const enabled = endpoint.disabled !== null;
  return (
    <ActionButton
      size="sm"
      failure="Not saved"
      run={() =>
        update({ endpointId: endpoint.id, enabled }).then(() =>
          toast.done(enabled ? "Endpoint enabled" : "Endpoint disabled"),
        )
      }
    >
      {enabled ? "Enable" : "Disable"}
    </ActionButton>
  );
}
