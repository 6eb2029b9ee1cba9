"use client";

import { useMutation, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { BellRing } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import {
  THRESHOLDS_DEFAULT,
  WEBHOOK_EVENTS,
  type WebhookEvent,
  webhookSecret,
} from "../../../lib/webhooks/events.ts";
import { type MadeKey, SecretDialog } from "../../app/keys/secret-dialog.tsx";
import { Button } from "../../components/button.tsx";
import { ConfirmDialog } from "../../components/dialog.tsx";
import { CheckField, TextField } from "../../components/field.tsx";
import { FormDialog, formText } from "../../components/form-dialog.tsx";
import { Panel } from "../../components/panel.tsx";
import { Empty, Loading } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { useTextFilter } from "../../components/use-filter.ts";
import { DeliveriesPanel } from "./deliveries-panel.tsx";

type Endpoint = FunctionReturnType<typeof api.webhooks.listEndpoints>["endpoints"][number];

const EVENT_LABELS: Readonly<Record<WebhookEvent, string>> = {
  "usage.threshold_reached": "Usage reached a threshold",
  "usage.limit_reached": "A limit or cap refused a request",
  "grant.threshold_reached": "A prepaid grant is running low",
  "statement.closed": "A cycle ended and its statement is ready",
  "statement.corrected": "A closed statement changed",
  "job.expired": "A job's lease expired",
  "plan.changed": "A customer's plan changed",
  "reminder.due": "A reminder is due",
  "review.opened": "A review was opened",
};

const columnsOf = (
  select: (id: string) => void,
  remove: (endpoint: Endpoint) => void,
): Column<Endpoint>[] => [
  { name: "URL", cell: ({ url }) => <span className="font-mono text-xs break-all">{url}</span> },
  {
    name: "Events",
    isWide: true,
    cell: ({ events }) => (events.length === WEBHOOK_EVENTS.length ? "All events" : events.join(", ")),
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
        <Button size="sm" look="danger" onClick={() => remove(endpoint)}>
          Delete
        </Button>
      </>
    ),
  },
];

export function EndpointsPanel(): ReactNode {
  const endpoints = useQuery(api.webhooks.listEndpoints, {})?.endpoints;
  const create = useMutation(api.webhooks.createEndpoint);
  const remove = useMutation(api.webhooks.removeEndpoint);
  const [isCreating, setIsCreating] = useState(false);
  const [created, setCreated] = useState<MadeKey | null>(null);
  const [deleting, setDeleting] = useState<Endpoint>();
  const [selectedId, select] = useTextFilter("endpoint");
  const selected = endpoints?.find(({ id }) => id === selectedId) ?? endpoints?.[0];

  async function submit(form: FormData): Promise<null> {
    const secret = webhookSecret(crypto.getRandomValues(new Uint8Array(32)));
    const thresholds = formText(form, "thresholds")
      .split(/[\s,;%]+/)
      .filter(Boolean)
      .map(Number);
    await create({
      url: formText(form, "url"),
      events: WEBHOOK_EVENTS.filter((type) => form.has(type)),
      thresholds,
      secret,
    });
    setCreated({ name: "for verifying signatures", secret, isRotated: false });
    return null;
  }

  return (
    <>
      <Panel
        id="endpoints"
        title="Endpoints"
        aside={<Button onClick={() => setIsCreating(true)}>Add endpoint</Button>}
      >
        {endpoints === undefined ? (
          <Loading what="endpoints" />
        ) : endpoints.length === 0 ? (
          <Empty icon={BellRing} title="No endpoints" />
        ) : (
          <Table
            label="Endpoints"
            columns={columnsOf(select, setDeleting)}
            rows={endpoints}
            keyOf={({ id }) => id}
          />
        )}
      </Panel>
      {selected !== undefined && (
        <DeliveriesPanel key={selected.id} endpointId={selected.id} url={selected.url} />
      )}
      <FormDialog
        title="Add endpoint"
        isOpen={isCreating}
        onClose={() => setIsCreating(false)}
        submit={submit}
      >
        <TextField
          label="URL"
          name="url"
          required
          placeholder="https://example.com/webhooks/holdfast"
          autoComplete="off"
        />
        <fieldset className="flex flex-col gap-2">
          <legend className="mb-2 text-sm font-medium">Events</legend>
          {WEBHOOK_EVENTS.map((type) => (
            <CheckField
              key={type}
              name={type}
              label={
                <span>
                  {EVENT_LABELS[type]} <span className="block font-mono text-xs text-muted">{type}</span>
                </span>
              }
              defaultChecked
            />
          ))}
        </fieldset>
        <TextField
          label="Usage thresholds"
          name="thresholds"
          defaultValue={THRESHOLDS_DEFAULT.join(", ")}
          hint="Whole percentages of a limit or grant, separated by commas."
        />
      </FormDialog>
      <SecretDialog made={created} onClose={() => setCreated(null)} />
      <ConfirmDialog
        isOpen={deleting !== undefined}
        onClose={() => setDeleting(undefined)}
        title="Delete this endpoint?"
        confirm="Delete endpoint"
        act={async () => {
          if (deleting !== undefined) await remove({ endpointId: deleting.id });
        }}
      >
        <p className="break-words">{deleting?.url} will receive no more events, including pending retries.</p>
      </ConfirmDialog>
    </>
  );
}
