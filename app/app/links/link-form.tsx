"use client";

import { useMutation } from "convex/react";
import { type FormEvent, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { LinkView } from "../../../convex/model/links/links.ts";
import { Button } from "../../components/button.tsx";
import { Dialog, DialogActions } from "../../components/dialog.tsx";
import { FormError, TextField } from "../../components/field.tsx";
import { type Faults, faultsOf, OF_FORM } from "../../components/field-words.ts";
import { toast } from "../../components/toast.tsx";
import { type DialogSending, useSending } from "../../components/use-sending.ts";
import { changesOf } from "./link-changes.ts";
import { parseUnits } from "../../components/parse-units.ts";
import { UnitsField } from "../../components/units-field.tsx";
import { hasRepeatedScheme, withScheme } from "./typed-target.ts";

const LABELS = {
  target: "Target",
  code: "Code",
  title: "Title",
  capUnits: "Cap on counted clicks",
  overCapTarget: "Target over the cap",
};

/** Makes a link, or changes one. What is wrong with a field is said below it. */
export function LinkForm({
  isOpen,
  onClose,
  link,
}: {
  isOpen: boolean;
  onClose: () => void;
  link: LinkView | null;
}) {
  const sending = useSending<Faults>(onClose);
  return (
    <Dialog
      isOpen={isOpen}
      onClose={sending.close}
      sending={sending}
      title={link === null ? "New link" : `Change /${link.code}`}
      description={
        link === null ? undefined : "The code stays. A redirect may answer as before for up to 5 seconds."
      }
    >
      <Form sending={sending} onDone={onClose} link={link} />
    </Dialog>
  );
}

function Form(props: { sending: DialogSending<Faults>; onDone: () => void; link: LinkView | null }) {
  const { sending, onDone } = props;
  // As it was when the form was opened: what changes elsewhere meanwhile is not what its fields show.
  const [link] = useState(props.link);
  const [capText, setCapText] = useState(String(link?.capUnits ?? ""));
  const create = useMutation(api.links.create);
  const update = useMutation(api.links.update);
  const faults = sending.fault ?? {};

  async function save(form: HTMLFormElement): Promise<Faults | null> {
    const cap = parseUnits(capText);
    // The field already shows the reason.
    if (cap.kind === "invalid") return {};
    const given = new FormData(form);
    const text = (name: string) => (given.get(name) as string | null)?.trim() ?? "";
    const repeated = (["target", "overCapTarget"] as const).find((name) => hasRepeatedScheme(text(name)));
    if (repeated !== undefined)
      return { [repeated]: `${LABELS[repeated]} starts with http:// or https:// twice. Remove one.` };
    const over = withScheme(text("overCapTarget"));
    const fields = {
      target: withScheme(text("target")),
      title: text("title"),
      capUnits: cap.kind === "empty" ? null : cap.units,
      overCapTarget: over === "" ? null : over,
    };
    const answer =
      link === null
        ? await create({ ...fields, ...(text("code") === "" ? {} : { code: text("code") }) })
        : await update({ linkId: link.id, ...changesOf(fields, link) });
    switch (answer.kind) {
      case "created":
        toast.done(`/${answer.link.code} is made`, answer.link.url);
        return null;
      case "updated":
        toast.done(`/${answer.link.code} is changed`);
        return null;
      case "code_taken":
        return { code: `The code ${answer.code} is taken. Codes are never given twice; choose another.` };
      case "invalid":
        return faultsOf(answer.errors, LABELS);
      case "not_found":
        return { [OF_FORM]: "This link has been deleted meanwhile." };
    }
  }

  function onSubmit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = event.currentTarget;
    void sending.send(() => save(form), {
      noAnswer: { [OF_FORM]: "No answer came. Try again." },
      onDone,
      onLateFault: (late) =>
        toast.failed(
          link === null ? "The link was not made" : `/${link.code} was not changed`,
          Object.values(late).join(" "),
        ),
    });
  }

  return (
    <form className="flex flex-col gap-4" onSubmit={onSubmit} noValidate>
      <TextField
        label={LABELS.target}
        name="target"
        type="url"
        required
        placeholder="https://example.com/autumn-sale"
        hint="Any address outside this site. https:// is added if you leave it out."
        defaultValue={link?.target}
        error={faults["target"]}
      />
      <div className="grid gap-4 sm:grid-cols-2">
        {link === null && (
          <TextField
            label={LABELS.code}
            name="code"
            hint="Left empty: 7 random characters."
            autoComplete="off"
            error={faults["code"]}
          />
        )}
        <TextField
          label={LABELS.title}
          name="title"
          maxLength={200}
          hint="Only you see it."
          defaultValue={link?.title}
          error={faults["title"]}
        />
        <UnitsField
          label={LABELS.capUnits}
          name="capUnits"
          hint="Left empty: no cap. Clicks over it are not counted."
          value={capText}
          onChange={(event) => setCapText(event.target.value)}
          error={faults["capUnits"]}
        />
        <TextField
          label={LABELS.overCapTarget}
          name="overCapTarget"
          type="url"
          hint="Left empty: the link then answers 410 (gone), within 5 seconds."
          defaultValue={link?.overCapTarget ?? ""}
          error={faults["overCapTarget"]}
        />
      </div>
      <FormError error={faults[OF_FORM]} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.isHeld}>
          {link === null || sending.isStuck ? "Close" : "Keep as it is"}
        </Button>
        <Button type="submit" look="primary" isBusy={sending.isBusy}>
          {link === null ? "Make the link" : "Save"}
        </Button>
      </DialogActions>
    </form>
  );
}
