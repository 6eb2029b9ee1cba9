import { randomBytes } from "node:crypto";
import { linkSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { SecretLocations } from "../../lib/doctor/convex-commands.ts";
import { restrictToOwner } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";
import { errorCode, errorCodeOrMessage } from "./data-dir.ts";

/** An installation's secrets. They are generated at its first start, and stored in files that only their owner can read. */
export interface Secrets {
  /** Authenticates the web server to the Convex functions. It is 256 bits in hex. */
  readonly serverSecret: string;
  /** The file or variable that the server secret came from, for error messages. */
  readonly serverSecretPlace: string;
  /** The operator's API key, `hf_op_` and 256 bits in base64url. */
  readonly operatorKey: string;
  readonly operatorKeyFile: string;
  /** The web application's client secret at the Kinde emulator, in the format that the sign-in library requires. */
  readonly kindeClientSecret: string;
  /** The machine-to-machine application's client secret at the Kinde emulator. */
  readonly kindeM2mSecret: string;
  /** The key for the emulator's control API, which manages users, plans and injected faults. */
  readonly kindeControlKey: string;
}

/** The secrets needed to call Convex functions as the operator. */
export type CallerSecrets = Pick<Secrets, "serverSecret" | "operatorKey"> & SecretLocations;

/** How error messages refer to a server secret that came from the environment. */
export const ENV_SECRET_SOURCE = "this server's HOLDFAST_SERVER_SECRET";

interface SecretKind {
  readonly file: string;
  readonly shape: RegExp;
  readonly make: () => string;
}

const SERVER_SECRET: SecretKind = {
  file: "server-secret",
  shape: /^[0-9a-f]{64}$/,
  make: () => randomBytes(32).toString("hex"),
};
export const isServerSecret = (text: string): boolean => SERVER_SECRET.shape.test(text.toLowerCase());

const OPERATOR_KEY: SecretKind = {
  file: "operator-key",
  shape: /^hf_op_[A-Za-z0-9_-]{43}$/,
  make: () => `hf_op_${randomBytes(32).toString("base64url")}`,
};

const hexSecret = (file: string): SecretKind => ({
  file,
  shape: /^[0-9a-f]{48}$/,
  make: () => randomBytes(24).toString("hex"),
});
const KINDE_CLIENT_SECRET = hexSecret("kinde-client-secret");
const KINDE_M2M_SECRET = hexSecret("kinde-m2m-secret");
const KINDE_CONTROL_KEY = hexSecret("kinde-control-key");

type Environment = Readonly<Record<string, string | undefined>>;
type Create = (path: string, kind: SecretKind) => string;

/** Reads a data directory's secrets, and creates the missing ones. Throws CliError if a file is unreadable or malformed. */
export function openSecrets(dataDir: string, create: Create = createSecret): Secrets {
  const open = (kind: SecretKind): string => openSecret(dataDir, kind, create);
  return {
    serverSecret: open(SERVER_SECRET),
    serverSecretPlace: join(dataDir, SERVER_SECRET.file),
    operatorKey: open(OPERATOR_KEY),
    operatorKeyFile: join(dataDir, OPERATOR_KEY.file),
    kindeClientSecret: open(KINDE_CLIENT_SECRET),
    kindeM2mSecret: open(KINDE_M2M_SECRET),
    kindeControlKey: open(KINDE_CONTROL_KEY),
  };
}

/**
 * Like `openSecrets`, but with an external Convex deployment, HOLDFAST_SERVER_SECRET overrides the stored server
 * secret. The deployment may already be configured with that value.
 */
export function openDeploymentSecrets(
  convexUrl: string | null,
  dataDir: string,
  env: Environment,
  create?: Create,
): Secrets {
  const own = openSecrets(dataDir, create);
  const given = convexUrl === null ? "" : (env["HOLDFAST_SERVER_SECRET"] ?? "");
  return given === "" ? own : { ...own, serverSecret: given, serverSecretPlace: ENV_SECRET_SOURCE };
}

/**
 * Like `openDeploymentSecrets`, but does not store new secrets. A failed start must not leave new secrets behind, because a
 * later restore from a replica would keep them.
 */
export function previewSecrets(convexUrl: string | null, dataDir: string, env: Environment): Secrets {
  return openDeploymentSecrets(convexUrl, dataDir, env, (_path, kind) => kind.make());
}

function openSecret(dataDir: string, kind: SecretKind, create: Create): string {
  const path = join(dataDir, kind.file);
  let text: string;
  try {
    text = readFileSync(path, "utf8").trim();
  } catch (error) {
    if (errorCode(error) === "ENOENT") return create(path, kind);
    throw new CliError(`the secret file ${path} cannot be read (${errorCodeOrMessage(error)})`, {
      cause: error,
    });
  }
  if (!kind.shape.test(text)) {
    throw new CliError(
      `the secret file ${path} is ${text === "" ? "empty" : "malformed"}; restore it, or delete it to generate a new secret`,
    );
  }
  // A file restored from a backup may be world-readable.
  restrictToOwner(path);
  return text;
}

/** Writes a new secret to a temporary file and links it into place, so that a crash never leaves a partial secret. */
function createSecret(path: string, kind: SecretKind): string {
  const secret = kind.make();
  const aside = `${path}.${process.pid}.new`;
  try {
    writeFileSync(aside, `${secret}\n`, { mode: 0o600, flag: "wx", flush: true });
    linkSync(aside, path);
  } catch (cause) {
    throw new CliError(`the secret file ${path} cannot be written (${errorCodeOrMessage(cause)})`, { cause });
  } finally {
    rmSync(aside, { force: true });
  }
  return secret;
}
