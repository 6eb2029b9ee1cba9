"use client";

import { useMutation, useQuery } from "convex/react";
import { type FormEvent, type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { LinkView } from "../../../convex/model/links/links.ts";
import { Button } from "../../components/ui/button.tsx";
import { Dialog, DialogActions } from "../../components/forms/dialog.tsx";
import { CheckboxField, FormError, TextField } from "../../components/ui/field.tsx";
import { localTime } from "../../components/ui/local-time.ts";
import { Fold } from "../../components/ui/fold.tsx";
import { type FormErrors, toFormErrors, FORM_ERROR_KEY } from "../../components/forms/form-errors.ts";
import { toast } from "../../components/ui/toast.tsx";
import { type RequestControls, useRequest } from "../../components/forms/use-request.ts";
import { pickChangedFields } from "./link-changes.ts";
import { expiryError } from "./typed-expiry.ts";
import { currentServerTimeMs } from "../../components/ui/use-now.ts";
import { parseUnits } from "../../components/forms/parse-units.ts";
import { UnitsField } from "../../components/forms/units-field.tsx";
import { hasRepeatedScheme, trimInvisible, withScheme } from "../../../lib/rules/links/typed-target.ts";
import { splitTags } from "../../../lib/rules/links/link-fields.ts";

const LABELS = {
  target: "Target",
  code: "Code",
  title: "Title",
  capUnits: "Click cap",
  overCapTarget: "Target over the click cap",
  expiresAtMs: "Expires",
  expiredTarget: "Target after expiry",
  tags: "Tags",
};

/** Creates or edits a link. */
export function LinkForm({
  isOpen,
  onClose,
  link,
}: {
  isOpen: boolean;
  onClose: () => void;
  link: LinkView | null;
}) {
  const sending = useRequest(onClose);
  return (
    <Dialog
      isOpen={isOpen}
      onClose={sending.close}
      sending={sending}
      title={link === null ? "New short link" : `Edit /${link.code}`}
      description={
        link === null ? undefined : "The code cannot be changed. Edits take up to 5 seconds to apply."
      }
    >
      <Form sending={sending} onDone={onClose} link={link} />
    </Dialog>
  );
}

function Form(props: { sending: RequestControls; onDone: () => void; link: LinkView | null }) {
  const { sending, onDone } = props;
  // A snapshot of the link from when the form opened, because the fields do not follow later changes made elsewhere.
  const [link] = useState(props.link);
  const [capText, setCapText] = useState(String(link?.capUnits ?? ""));
  const create = useMutation(api.links.create);
  const update = useMutation(api.links.update);
  const hasFallbacks = useQuery(api.links.allowsFallbacks, {}) ?? false;
  const [fieldErrors, setFieldErrors] = useState<FormErrors | null>(null);
  const errors = fieldErrors ?? { [FORM_ERROR_KEY]: sending.error ?? "" };
  const hasFoldedError =
    parseUnits(capText).kind === "invalid" ||
    Object.keys(errors).some((name) => !["target", "code", FORM_ERROR_KEY].includes(name));

  async function save(form: HTMLFormElement): Promise<FormErrors | null> {
    const cap = parseUnits(capText);
    // The field already shows its error.
    if (cap.kind === "invalid") return {};
    const given = new FormData(form);
    const text = (name: string) => (given.get(name) as string | null)?.trim() ?? "";
    const address = (name: string): string => trimInvisible(text(name));
    const repeated = (["target", "overCapTarget", "expiredTarget"] as const).find((name) =>
      hasRepeatedScheme(address(name)),
    );
    if (repeated !== undefined)
      return { [repeated]: `${LABELS[repeated]} starts with http:// or https:// twice. Remove one.` };
    const expiry = form.elements.namedItem("expiresAtMs") as HTMLInputElement;
    if (expiry.validity.badInput) return { expiresAtMs: "Enter both a date and a time." };
    const typedExpiryMs = expiry.value === "" ? null : new Date(expiry.value).getTime();
    const isExpiryEdited = expiry.value !== expiry.defaultValue;
    const error =
      isExpiryEdited && typedExpiryMs !== null && expiryError(typedExpiryMs, currentServerTimeMs());
    if (error) return { expiresAtMs: error };
    const fields = {
      target: withScheme(address("target")),
      title: text("title"),
      capUnits: cap.kind === "empty" ? null : cap.units,
      // The input has no seconds, so keep the stored expiry unless the user edited it.
      expiresAtMs: isExpiryEdited ? typedExpiryMs : (link?.expiresAtMs ?? null),
      // While fallbacks are off, the link keeps its stored ones.
      ...(hasFallbacks && {
        overCapTarget: withScheme(address("overCapTarget")) || null,
        expiredTarget: withScheme(address("expiredTarget")) || null,
      }),
      tags: splitTags(text("tags")),
      forwardQuery: given.has("forwardQuery"),
    };
    const result =
      link === null
        ? await create({ ...fields, ...(address("code") === "" ? {} : { code: address("code") }) })
        : await update({ linkId: link.id, ...pickChangedFields(fields, link) });
    switch (result.kind) {
      case "created":
        toast.done(`/${result.link.code} created`, result.link.url);
        return null;
      case "updated":
        toast.done(`/${result.link.code} saved`);
        return null;
      case "code_taken":
        return { code: `The code ${result.code} is taken. Choose another.` };
      case "invalid":
        return toFormErrors(result.errors, LABELS);
      case "not_found":
        return { [FORM_ERROR_KEY]: "This short link has been deleted." };
    }
  }

  function onSubmit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = event.currentTarget;
    const failure = link === null ? "The short link was not created" : `/${link.code} was not changed`;
    const request = async (): Promise<string | null> => {
      setFieldErrors(null);
      const found = await save(form);
      setFieldErrors(found);
      return found && Object.values(found).join(" ");
    };
    void sending.send(request, { onDone, failure });
  }

  const fallbackField = (name: "overCapTarget" | "expiredTarget"): ReactNode =>
    hasFallbacks && (
      <TextField
        label={LABELS[name]}
        name={name}
        type="url"
        hint="Optional. The default is a 410 Gone page."
        defaultValue={link?.[name] ?? ""}
        error={errors[name]}
      />
    );

  return (
    <form className="flex flex-col gap-4" onSubmit={onSubmit} noValidate>
      <TextField
        label={LABELS.target}
        name="target"
        type="url"
        required
        placeholder="https://example.com/autumn-sale"
        hint="Any external URL. Defaults to https://."
        defaultValue={link?.target}
        error={errors["target"]}
      />
      {link === null && (
        <TextField
          label={LABELS.code}
          name="code"
          placeholder="autumn-sale"
          hint="The end of the short URL. Leave empty to generate one."
          autoComplete="off"
          error={errors["code"]}
        />
      )}
      <Fold
        keepsFields
        title="More options"
        summary={[]}
        emptyText="Title, tags, click cap and expiry"
        isOpenAtFirst={link !== null}
        hasError={hasFoldedError}
      >
        <div className="grid gap-4 sm:grid-cols-2">
          <TextField
            label={LABELS.title}
            name="title"
            maxLength={200}
            hint="Visible only to you."
            defaultValue={link?.title}
            error={errors["title"]}
          />
          <TextField
            label={LABELS.tags}
            name="tags"
            placeholder="newsletter, autumn"
            defaultValue={link?.tags.join(", ")}
            error={errors["tags"]}
          />
          <UnitsField
            label={LABELS.capUnits}
            name="capUnits"
            hint="Optional. The short link stops working at its click cap."
            value={capText}
            onChange={(event) => setCapText(event.target.value)}
            error={errors["capUnits"]}
          />
          {fallbackField("overCapTarget")}
          <TextField
            label={LABELS.expiresAtMs}
            name="expiresAtMs"
            type="datetime-local"
            hint="Optional. In your time zone."
            defaultValue={localTime(link?.expiresAtMs)}
            error={errors["expiresAtMs"]}
          />
          {fallbackField("expiredTarget")}
        </div>
        <CheckboxField
          label="Forward query parameters, such as utm_source"
          name="forwardQuery"
          defaultChecked={link?.forwardQuery ?? true}
        />
      </Fold>
      <FormError error={errors[FORM_ERROR_KEY]} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.mustStayOpen}>
          {link === null || sending.isWaitingOffline ? "Close" : "Cancel"}
        </Button>
        <Button type="submit" look="primary" isBusy={sending.isBusy}>
          {link === null ? "Create short link" : "Save"}
        </Button>
      </DialogActions>
    </form>
  );
}
