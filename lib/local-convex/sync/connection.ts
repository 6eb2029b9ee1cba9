/**
 * One client's connection. It processes messages in order, and runs mutations one at a time. Query results go to the
 * client in Transition messages. The client waits for a Transition after every mutation response, query set change and
 * identity change, so a Transition is sent then even if no result changed.
 */
import type { WebSocket } from "ws";
import { FunctionError, RequestError } from "../errors.ts";
import type { Caller } from "../invocation.ts";
import type { CallResult, Runtime } from "../runtime.ts";
import type { Authenticate } from "./authenticate.ts";
import { clientErrorText } from "./client-text.ts";
import type { LiveQueries } from "./live-queries.ts";
import type { MutationRecords } from "./mutation-records.ts";
import { Outbox } from "./outbox.ts";
import {
  failureText,
  parseClientMessage,
  ProtocolError,
  successText,
  type AuthenticateMessage,
  type CallMessage,
  type ClientMessage,
} from "./protocol.ts";
import { PUBLIC_LIMITS } from "./public-access.ts";
import { QuerySet } from "./query-set.ts";
import { TransitionSender } from "./transitions.ts";

/** The services that all connections share. */
export interface SyncHost {
  readonly runtime: Runtime;
  readonly live: LiveQueries;
  readonly records: MutationRecords;
  readonly authenticate: Authenticate;
  /** The wall clock, used for token expiry. */
  readonly nowMs: () => number;
}

/** The caller at the time a message was received. A later sign-in does not affect earlier messages. */
interface SignIn {
  readonly caller: Caller;
  readonly expiresAtMs: number | null;
}

/** The maximum number of pending mutations and actions per connection, as on Convex's backend. */
const CALLS_WAITING_MAX = 1_000;

/** WebSocket close codes (RFC 6455). Clients reconnect after each of these. */
const CLOSE_NORMAL = 1000;
const CLOSE_BROKEN_PROTOCOL = 1008;
const CLOSE_FAILED = 1011;
const CLOSE_TRY_AGAIN = 1013;

export class Connection {
  readonly outbox: Outbox;
  /** The number of pings sent since the client's last message or pong. */
  unansweredProbes = 0;
  private readonly queries: QuerySet;
  private readonly inbox: ClientMessage[] = [];
  private isReading = false;
  private readonly mutations: { message: CallMessage; signIn: SignIn }[] = [];
  private isMutating = false;
  private callsWaiting = 0;
  private sessionId: string | null = null;
  private signIn: SignIn;
  private readonly transitions: TransitionSender;
  private isClosed = false;
  private window = { startMs: 0, messages: 0 };
  private readonly host: SyncHost;
  private readonly socket: WebSocket;
  private readonly isPublic: boolean;

  constructor(
    host: SyncHost,
    socket: WebSocket,
    origin: Pick<Caller, "ip" | "userAgent">,
    isPublic: boolean,
  ) {
    this.host = host;
    this.socket = socket;
    this.isPublic = isPublic;
    this.signIn = { caller: { admin: false, identity: null, ...origin }, expiresAtMs: null };
    this.outbox = new Outbox(socket, host.nowMs);
    const { live, runtime } = host;
    this.queries = new QuerySet(
      live,
      () => this.transitions.update(false),
      isPublic,
      (udfPath, error) => this.logRedacted(udfPath, error),
    );
    this.transitions = new TransitionSender({
      runtime,
      live,
      queries: this.queries,
      outbox: this.outbox,
      mayRun: () => !this.hasExpired(this.signIn),
      onFailure: (error) => this.fail(error),
    });
    // Messages arrive as Buffers, which is a socket's default `binaryType`.
    socket.on("message", (data, isBinary) => this.receive((data as Buffer).toString(), isBinary));
    socket.on("ping", () => this.admits(1));
    socket.on("pong", () => (this.unansweredProbes = 0));
    // An invalid frame or a lost connection needs no handling here, because a close event follows.
    socket.on("error", () => undefined);
    socket.on("close", () => this.end());
  }

  /** Closes the connection. The client may reconnect. `reason` must be at most 123 bytes. */
  close(code: number, reason: string): void {
    this.end();
    this.socket.close(code, reason);
  }

  private end(): void {
    this.isClosed = true;
    this.transitions.stop();
    this.inbox.length = 0;
    this.mutations.length = 0;
    this.queries.clear();
  }

  private receive(text: string, isBinary: boolean): void {
    if (this.isClosed) return;
    this.unansweredProbes = 0;
    try {
      if (isBinary) throw new ProtocolError("Only text frames are supported.");
      const message = parseClientMessage(text, this.isPublic ? PUBLIC_LIMITS.messageValues : undefined);
      const added =
        message.type === "ModifyQuerySet"
          ? message.modifications.filter(({ type }) => type === "Add").length
          : 0;
      if (!this.admits(1 + added)) return;
      if (
        (message.type === "Mutation" || message.type === "Action") &&
        ++this.callsWaiting > (this.isPublic ? PUBLIC_LIMITS.callsWaiting : CALLS_WAITING_MAX)
      )
        return this.close(CLOSE_TRY_AGAIN, "TooManyConcurrentRequests");
      this.inbox.push(message);
    } catch (error) {
      return this.fail(error);
    }
    if (!this.isReading) void this.read();
  }

  /**
   * Counts the messages of a public client, which is a browser relayed from the internet. Returns false and closes the
   * connection if the client sends too many messages or stops reading.
   */
  private admits(messages: number): boolean {
    if (!this.isPublic) return true;
    const { windowMs, messagesPerWindow, unsentBytes } = PUBLIC_LIMITS;
    const nowMs = this.host.nowMs();
    if (Math.abs(nowMs - this.window.startMs) >= windowMs) this.window = { startMs: nowMs, messages: 0 };
    this.window.messages += messages;
    if (this.window.messages <= messagesPerWindow && this.socket.bufferedAmount <= unsentBytes) return true;
    this.close(CLOSE_TRY_AGAIN, "TooManyRequests");
    return false;
  }

  /** Processes the queued messages in order. Messages after an Authenticate wait for its result. */
  private async read(): Promise<void> {
    this.isReading = true;
    try {
      for (let message = this.inbox.shift(); message !== undefined; message = this.inbox.shift()) {
        if (message.type === "Authenticate") await this.authenticate(message);
        else this.take(message);
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.isReading = false;
    }
  }

  private take(message: Exclude<ClientMessage, AuthenticateMessage>): void {
    switch (message.type) {
      case "Connect":
        if (this.isPublic && message.clientTs !== null)
          this.transitions.clockSkewMs = message.clientTs - this.host.nowMs();
        return this.connect(message.sessionId, message.maxObservedTimestamp);
      case "ModifyQuerySet": {
        const { querySet } = this.transitions.requested;
        if (message.baseVersion !== querySet) {
          throw new ProtocolError(
            `Base version ${message.baseVersion} passed up doesn't match the current version ${querySet}`,
          );
        }
        if (message.newVersion <= querySet) throw new ProtocolError("The new version must be a later one.");
        this.transitions.requested.querySet = message.newVersion;
        this.queries.change(message.modifications, this.signIn.caller);
        return this.transitions.update(true);
      }
      case "Mutation":
        this.mutations.push({ message, signIn: this.signIn });
        if (!this.isMutating) void this.mutate();
        return;
      case "Action":
        void this.respond(message, this.signIn, (caller) =>
          this.host.runtime.runAction(message.udfPath, message.args, caller),
        );
        return;
      case "Event":
        return;
    }
  }

  private connect(sessionId: string, maxObservedTs: bigint | null): void {
    if (this.sessionId !== null) throw new ProtocolError("Connect was sent twice.");
    const { executor, clock } = this.host.runtime;
    const wallTs = BigInt(Math.floor(clock.nowMs())) * 1_000_000n;
    const newestTs = executor.timestamp > wallTs ? executor.timestamp : wallTs;
    if (maxObservedTs !== null && maxObservedTs > newestTs) {
      this.host.runtime.report(
        "sync",
        "Disconnected a client that has seen a newer commit than this database has.",
      );
      return this.close(CLOSE_FAILED, "InternalServerError");
    }
    this.sessionId = sessionId;
  }

  private async authenticate(message: AuthenticateMessage): Promise<void> {
    const { baseVersion, tokenType, value, impersonating } = message;
    const { identity } = this.transitions.requested;
    if (baseVersion !== identity) {
      throw new ProtocolError(
        `Base version ${baseVersion} passed up doesn't match the current identity version ${identity}`,
      );
    }
    if (this.isPublic && tokenType === "Admin")
      return this.refuseToken("Admin access is not available here.", true);
    const found =
      tokenType === "None"
        ? { kind: "ok" as const, admin: false, identity: null, expiresAtMs: null }
        : await this.host.authenticate(tokenType, value, impersonating);
    if (this.isClosed) return;
    if (found.kind === "refused") return this.refuseToken(found.message, true);
    if (found.kind === "unavailable") {
      // Close the connection so that the client waits and retries. After an AuthError, the client would treat the user
      // as signed out.
      this.host.runtime.report("sync", `A token could not be checked: ${found.message}`);
      return this.close(CLOSE_TRY_AGAIN, "AuthProviderUnavailable");
    }
    this.transitions.requested.identity = identity + 1;
    const { admin, expiresAtMs } = found;
    this.signIn = { caller: { ...this.signIn.caller, admin, identity: found.identity }, expiresAtMs };
    this.queries.changeCaller(this.signIn.caller);
    this.transitions.update(true);
  }

  /**
   * Sends an AuthError and closes the connection. The client compares `baseVersion` with its own version to see which
   * token was rejected.
   */
  private refuseToken(error: string, authUpdateAttempted: boolean): void {
    const baseVersion = this.transitions.sentIdentity;
    this.outbox.send(JSON.stringify({ type: "AuthError", error, baseVersion, authUpdateAttempted }));
    this.close(CLOSE_NORMAL, "AuthError");
  }

  /** Whether the token has expired. If so, this also sends an AuthError and closes the connection. */
  private hasExpired({ expiresAtMs }: SignIn): boolean {
    if (expiresAtMs === null || this.host.nowMs() < expiresAtMs) return false;
    this.refuseToken("Convex token identity expired", false);
    return true;
  }

  private async mutate(): Promise<void> {
    this.isMutating = true;
    for (let next = this.mutations.shift(); next !== undefined; next = this.mutations.shift()) {
      const { message, signIn } = next;
      const { udfPath, args, requestId } = message;
      const { sessionId } = this;
      const { records, runtime } = this.host;
      await this.respond(message, signIn, (caller) =>
        sessionId === null
          ? runtime.runMutation(udfPath, args, caller)
          : records.run({ sessionId, requestId }, udfPath, args, caller),
      );
    }
    this.isMutating = false;
  }

  private async respond(
    call: CallMessage,
    signIn: SignIn,
    run: (caller: Caller) => Promise<CallResult>,
  ): Promise<void> {
    if (this.isClosed || this.hasExpired(signIn)) return;
    try {
      const { valueText, logLines, ts } = await run(signIn.caller);
      const isMutation = call.type === "Mutation";
      this.outbox.send(successText(call, valueText, this.isPublic ? [] : logLines, isMutation ? ts : null));
      if (isMutation) this.transitions.update(true);
    } catch (error) {
      if (!(error instanceof FunctionError)) return this.fail(error);
      this.logRedacted(call.udfPath, error);
      const logLines = this.isPublic ? [] : error.logLines;
      this.outbox.send(
        failureText(call, clientErrorText(error.message, this.isPublic), error.data, logLines),
      );
    } finally {
      this.callsWaiting--;
    }
  }

  /**
   * Logs the error message that is hidden from a public client. Only the first line is logged, because later lines
   * quote the arguments. Errors of anonymous clients are skipped, so that they cannot fill the log.
   */
  private logRedacted(udfPath: string, { data, message }: FunctionError): void {
    if (!this.isPublic || data !== undefined || this.signIn.caller.identity === null) return;
    this.host.runtime.report("sync", JSON.stringify(`${udfPath}: ${message.split("\n")[0]}`.slice(0, 300)));
  }

  private fail(error: unknown): void {
    if (this.isClosed) return;
    if (error instanceof ProtocolError) {
      this.outbox.send(JSON.stringify({ type: "FatalError", error: error.message }));
      return this.close(CLOSE_BROKEN_PROTOCOL, "FatalError");
    }
    if (error instanceof RequestError) return this.close(CLOSE_TRY_AGAIN, error.code);
    this.host.runtime.report("sync", error);
    this.close(CLOSE_FAILED, "InternalServerError");
  }
}
