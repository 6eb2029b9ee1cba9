"use client";

import { useQuery } from "convex/react";
import { KeyRound, Plus } from "lucide-react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { foldLetters } from "../../../lib/rules/dashboard/search-terms.ts";
import { Button } from "../../components/ui/button.tsx";
import { CheckboxField } from "../../components/ui/field.tsx";
import { ListControls, SearchField } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { BillingPermissionNotice, useCanManageBilling } from "../billing-permission.tsx";
import { ExampleApiRequest } from "./first-call.tsx";
import { type KeyView, ApiKeyTable } from "../../components/keys/api-key-table.tsx";
import { NewKeyDialog } from "../../components/keys/new-key-dialog.tsx";
import { SecretDialog } from "../../components/keys/secret-dialog.tsx";
import { useCreatedKeys } from "../../components/keys/use-created-keys.ts";

const REVOKED = { shown: true };

/** The account's API keys. The browser generates each key and sends only its hash, so the secret can be shown only once. */
export function KeysScreen() {
  const listed = useQuery(api.apiKeys.listOwn, {});
  const [isMaking, setIsMaking] = useState(false);
  const { made, show, close } = useCreatedKeys();
  const [text, setText] = useTextFilter();
  const [all, setAll] = useFilter("revoked", REVOKED, "");
  const isAll = all !== "";

  const fits = ({ name, prefix, revokedAtMs }: KeyView) =>
    (isAll || revokedAtMs === null) && foldLetters(`${name} ${prefix}`).includes(foldLetters(text));
  const shown = listed?.apiKeys.filter(fits);
  const canManage = useCanManageBilling();
  const make = canManage && (
    <Button look="primary" onClick={() => setIsMaking(true)}>
      <Plus aria-hidden className="size-4" />
      New key
    </Button>
  );
  return (
    <>
      <ScreenHeader title="API keys" docs="for-your-customers#your-keys-and-data" action={make}>
        Send a key as a bearer token. Its secret is shown only once.
      </ScreenHeader>
      <BillingPermissionNotice action="create, rotate or revoke keys" />
      <Panel id="keys" title="Your keys">
        <ListControls>
          <SearchField label="Search keys" placeholder="Name or prefix…" value={text} onSearch={setText} />
          <div className="flex h-9 items-center">
            <CheckboxField
              label="Include revoked"
              checked={isAll}
              onChange={(event) => setAll(event.target.checked ? "shown" : "")}
            />
          </div>
        </ListControls>
        {listed === undefined || shown === undefined ? (
          <Loading what="your keys" />
        ) : shown.length > 0 ? (
          <ApiKeyTable isReadOnly={!canManage} keys={shown} onRotated={show} />
        ) : (
          <EmptyState
            icon={KeyRound}
            title={listed.apiKeys.length === 0 ? "No keys yet" : "No matching keys"}
            action={listed.apiKeys.length === 0 ? make : undefined}
          >
            {listed.apiKeys.length === 0
              ? "Create one key per application so that you can revoke them separately."
              : "Change the search or include revoked keys."}
          </EmptyState>
        )}
      </Panel>
      <ExampleApiRequest />
      <NewKeyDialog isOpen={isMaking} onClose={() => setIsMaking(false)} onMade={show} />
      <SecretDialog made={made} onClose={close} />
    </>
  );
}
