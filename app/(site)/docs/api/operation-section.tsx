import { ShellCommands } from "../../text.tsx";
import type { ApiOperation } from "./api-document.ts";
import { Collapsible } from "./collapsible.tsx";
import samples from "./sample-responses.json";
import { SchemaFields } from "./schema-fields.tsx";

const TONES: Readonly<Record<string, string>> = { GET: "text-accent", DELETE: "text-bad" };

const KEYS: Readonly<Record<string, string>> = {
  accountKey: "an account API key",
  serviceKey: "a service key",
  operatorKey: "the operator key",
  portalToken: "the token of a usage link",
  session: "a browser session",
};

const SAMPLES: Readonly<Record<string, unknown>> = samples;

export function OperationSection(props: { operation: ApiOperation; base: string; command: string }) {
  const { operation, base, command } = props;
  const { id, method, path, summary, description, keys, parameters, body, responses } = operation;
  const head = (
    <div className="flex flex-col gap-x-4 gap-y-0.5 md:flex-row md:items-baseline md:justify-between">
      <h3 className="text-sm font-medium">{summary}</h3>
      <span className="font-mono text-xs break-all text-muted md:shrink-0">
        <span className={TONES[method] ?? "text-good"}>{method}</span> {path}
      </span>
    </div>
  );
  return (
    <Collapsible id={id} head={head}>
      <p className="font-mono text-sm break-all">
        <a href={`#${id}`} className="hover:underline">
          <span className={TONES[method] ?? "text-good"}>{method}</span> {base}
          {path}
        </a>
      </p>
      <p className="max-w-2xl text-sm text-muted">
        {keys.length === 0
          ? "No authentication required."
          : `Requires ${keys.map((key) => KEYS[key] ?? key).join(" or ")}.`}{" "}
        {description.replaceAll("`", "")}
      </p>
      <ShellCommands text={command} />
      {id in SAMPLES && (
        <Fields title="Sample response">
          <ShellCommands text={JSON.stringify(SAMPLES[id], null, 2)} />
        </Fields>
      )}
      {parameters.length > 0 && (
        <Fields title="Parameters">
          <SchemaFields
            schema={{
              properties: Object.fromEntries(parameters.map(({ name, schema }) => [name, schema])),
              required: parameters.filter(({ required }) => required).map(({ name }) => name),
            }}
          />
        </Fields>
      )}
      {body !== null && (
        <Fields title="Body">
          <SchemaFields schema={body} />
        </Fields>
      )}
      <Fields title="Responses">
        <ul className="flex flex-col gap-3">
          {responses.map(({ status, about, schema }) => (
            <li key={status} className="flex flex-col gap-2 text-sm">
              <p>
                <span className={`font-mono ${status < "400" ? "text-good" : "text-muted"}`}>{status}</span>{" "}
                <span className="text-muted">{about}</span>
              </p>
              {schema !== null && status < "400" && <SchemaFields schema={schema} />}
            </li>
          ))}
        </ul>
      </Fields>
    </Collapsible>
  );
}

function Fields({ title, children }: { title: string; children: React.ReactNode }) {
  return (
    <details className="flex flex-col gap-2">
      <summary className="cursor-pointer text-sm font-medium">{title}</summary>
      <div className="mt-2">{children}</div>
    </details>
  );
}
