"use client";

import { useMutation } from "convex/react";
import { ConvexError } from "convex/values";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import {
  COLUMNS,
  FIELDS,
  guessMapping,
  hasCodeColumn,
  type ColumnMapping,
  mappingError,
} from "../../../../lib/rules/links/import/columns.ts";
import { fileWarnings, readRows } from "../../../../lib/rules/links/import/rows.ts";
import { type ImportResult, runImport } from "../../../../lib/rules/links/import/run.ts";
import { IMPORT_BYTES_MAX, readSheet, type Sheet } from "../../../../lib/rules/links/import/sheet.ts";
import { EncodingError } from "../../../../lib/shared/decode-text.ts";
import type { ContractError } from "../../../../lib/shared/errors.ts";
import { refusalMessage } from "../../../components/forms/refusal.ts";
import { BackLink } from "../../../components/ui/back-link.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { FormError, SelectField } from "../../../components/ui/field.tsx";
import { formatCount } from "../../../components/ui/format.ts";
import { Notice } from "../../../components/ui/notice.tsx";
import { Panel, ScreenHeader } from "../../../components/ui/panel.tsx";
import { ProgressBar } from "../../../components/ui/progress-bar.tsx";
import { FileWarnings, ImportReport, ImportPreview } from "./import-tables.tsx";

const SIZE_LIMIT = `${IMPORT_BYTES_MAX / 1024 / 1024} MB`;

const ENCODINGS: Readonly<Record<string, string>> = {
  "utf-8": "UTF-8",
  "utf-16le": "UTF-16",
  "windows-1252": "Western European (Windows-1252)",
  "windows-1250": "Central European (Windows-1250)",
  "windows-1251": "Cyrillic (Windows-1251)",
  "windows-1253": "Greek (Windows-1253)",
  "windows-1254": "Turkish (Windows-1254)",
  "windows-1255": "Hebrew (Windows-1255)",
  "windows-1256": "Arabic (Windows-1256)",
  "windows-1257": "Baltic (Windows-1257)",
  macintosh: "Western European (Mac)",
  shift_jis: "Japanese (Shift JIS)",
  gb18030: "Simplified Chinese (GB18030)",
  big5: "Traditional Chinese (Big5)",
  "euc-kr": "Korean (EUC-KR)",
};

type Status =
  | { kind: "idle" }
  | { kind: "unreadable" | "failed"; message: string }
  | { kind: "running"; row: number }
  | { kind: "done"; result: ImportResult; dryRun: boolean };

/** Pauses between batches, to stay below the server's message rate limit for a browser. */
const pause = (): Promise<void> => new Promise((resolve) => void setTimeout(resolve, 20));

function messageOf(error: unknown): string {
  if (error instanceof ConvexError) return refusalMessage(error);
  if (error instanceof EncodingError)
    return `The file ${error.message}. Choose its encoding, or save it as CSV in UTF-8. Excel on Windows often uses Windows-1252.`;
  return error instanceof Error ? error.message : String(error);
}

/**
 * The screen for importing links from a file. It parses the file in the browser, with the same code as the API, and
 * sends the links in batches.
 */
export function ImportScreen(): ReactNode {
  const importBatch = useMutation(api.links.importBatch);
  const [source, setSource] = useState<{ file?: File; charset: string }>({ charset: "utf-8" });
  const [sheet, setSheet] = useState<Sheet | null>(null);
  const [mapping, setMapping] = useState<ColumnMapping>([]);
  const [status, setStatus] = useState<Status>({ kind: "idle" });
  const isRunning = status.kind === "running";

  function remap(next: ColumnMapping): void {
    setMapping(next);
    setStatus({ kind: "idle" });
  }

  async function choose(file: File | undefined, charset: string): Promise<void> {
    setSource({ file, charset });
    setSheet(null);
    remap([]);
    if (file === undefined) return;
    try {
      if (file.size > IMPORT_BYTES_MAX) throw new Error(`The file is larger than ${SIZE_LIMIT}. Split it.`);
      const read = readSheet(new Uint8Array(await file.arrayBuffer()), charset);
      setSheet(read);
      remap(guessMapping(read.header));
    } catch (error) {
      setStatus({ kind: "unreadable", message: messageOf(error) });
    }
  }

  async function run(from: Sheet, dryRun: boolean): Promise<void> {
    const onProgress = (row: number): void => setStatus({ kind: "running", row });
    onProgress(0);
    try {
      const result = await runImport(
        readRows(from, mapping, Date.now()),
        fileWarnings(from, mapping),
        async (links) => (await Promise.all([importBatch({ links, dryRun }), pause()]))[0],
        onProgress,
      );
      setStatus({ kind: "done", result, dryRun });
    } catch (error) {
      const isBlocked = error instanceof ConvexError && (error.data as ContractError).code === "link_blocked";
      const advice = isBlocked ? "" : "Run it again to continue. ";
      setStatus({ kind: "failed", message: `The import stopped. ${advice}${messageOf(error)}` });
    }
  }

  return (
    <>
      <div className="flex flex-col gap-3">
        <BackLink href="/app/links">All short links</BackLink>
        <ScreenHeader title="Import short links">
          Short links keep their codes. Existing short links are skipped, and old click counts are never
          billed.
        </ScreenHeader>
      </div>
      <Panel
        id="file"
        title="File"
        about={`A CSV export from Bitly, Dub, Shlink, YOURLS or Holdfast, up to ${SIZE_LIMIT}.`}
      >
        <input
          type="file"
          aria-label="CSV file"
          accept=".csv,.tsv,.txt"
          disabled={isRunning}
          // Without this, choosing the same path again after an edit fires no change.
          onClick={({ currentTarget }) => (currentTarget.value = "")}
          // Windows-1252 accepts any bytes, so keeping it for the next file would turn a UTF-8 "é" into "Ã©".
          onChange={({ target }) => void choose(target.files?.[0], source.file ? "utf-8" : source.charset)}
          className="w-full text-sm file:mr-3 file:h-9 file:cursor-pointer file:rounded-md file:border file:border-edge file:px-3 file:font-medium"
        />
        <div className="max-w-sm">
          <SelectField
            label="Encoding"
            value={source.charset}
            disabled={isRunning}
            onChange={({ target }) => void choose(source.file, target.value)}
          >
            {Object.entries(ENCODINGS).map(([charset, name]) => (
              <option key={charset} value={charset}>
                {name}
              </option>
            ))}
          </SelectField>
        </div>
        <FormError error={status.kind === "unreadable" ? status.message : null} />
      </Panel>
      {sheet !== null && (
        <Columns header={sheet.header} mapping={mapping} onChange={remap} isDisabled={isRunning} />
      )}
      {sheet !== null && mappingError(mapping) === null && (
        <Panel
          id="preview"
          title="Preview"
          about={`The file has ${formatCount(sheet.rows.length, "row")}. Keep this page open while it imports.`}
        >
          <ImportPreview sheet={sheet} mapping={mapping} />
          <FileWarnings sheet={sheet} mapping={mapping} />
          <div className="flex flex-wrap gap-2">
            <Button look="primary" disabled={isRunning} onClick={() => void run(sheet, false)}>
              Import short links
            </Button>
            <Button disabled={isRunning} onClick={() => void run(sheet, true)}>
              Check without importing
            </Button>
          </div>
          {isRunning && (
            <ProgressBar label="Rows processed" done={status.row} whole={sheet.rows.at(-1)?.row ?? 0} />
          )}
          {status.kind === "done" && <ImportReport result={status.result} dryRun={status.dryRun} />}
          <FormError error={status.kind === "failed" ? status.message : null} />
        </Panel>
      )}
    </>
  );
}

function Columns({
  header,
  mapping,
  onChange,
  isDisabled,
}: {
  header: Sheet["header"];
  mapping: ColumnMapping;
  onChange: (mapping: ColumnMapping) => void;
  isDisabled: boolean;
}): ReactNode {
  return (
    <Panel id="columns" title="Columns" about="Choose what each column of the file contains.">
      <div className="grid grid-cols-2 gap-4 break-words lg:grid-cols-4">
        {header.map((name, index) => (
          <SelectField
            key={`${index} ${name}`}
            label={name || `Column ${index + 1}`}
            value={mapping[index] ?? ""}
            disabled={isDisabled}
            onChange={({ target }) =>
              onChange(mapping.with(index, FIELDS.find((field) => field === target.value) ?? null))
            }
          >
            <option value="">Ignore</option>
            {FIELDS.map((field) => (
              <option key={field} value={field}>
                {COLUMNS[field].label}
              </option>
            ))}
          </SelectField>
        ))}
      </div>
      <FormError error={mappingError(mapping)} />
      {!hasCodeColumn(mapping) && (
        <Notice tone="warn" title="No column is mapped to Code, so codes will be generated." />
      )}
    </Panel>
  );
}
