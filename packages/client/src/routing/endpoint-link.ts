/**
 * Keeps the connection to one endpoint, and backs off after it has failed.
 *
 * A connection is *worn* when its transport asks for it to be replaced. It stays in use until the new
 * one is ready. An endpoint is *silent* if calls have waited for `SILENT_MS` without any response.
 *
 * A node may accept every connection and then fail its calls, as when large packets vanish. So after a
 * lost connection, an endpoint is *on probation* until a new connection has lasted. It then counts as
 * silent sooner, and each further loss makes the client *avoid* it for longer, if another node is fit.
 */
import {
  type BackoffBounds,
  equalJitterMs,
  onTimeoutOrAbort,
  reasonOf,
  throwIfAborted,
  unlessAborted,
} from "@titan/platform";
import {
  type BalancedTransport,
  type ClientPorts,
  type Connection,
  type Endpoint,
  HandshakeFailure,
  type LogEntry,
  type Logger,
  type OnLeader,
} from "../model/ports.js";
import { WrongCluster } from "./cluster-identity.js";

/** The `metadata` of an error for which DNS or TLS is to blame. */
export type FailedLayer =
  { readonly layer: "tls" } | { readonly layer: "dns"; readonly lookup: "pending" | "failed" };

/** The back-off between attempts to connect to the same endpoint. */
const RECONNECT: BackoffBounds = { baseMs: 50, maxMs: 1_000 };
/** A discovered address that has never worked may be unreachable from here, so it waits longer. */
const FIRST_CONNECT: BackoffBounds = { baseMs: 50, maxMs: 30_000 };

/**
 * An endpoint that has not responded for this long is skipped, except for one trial call per interval.
 */
const SILENT_MS = 1_000;

const PROBATION_SILENT_MS = 100;
/** A probation ends when a connection of this age has an answer. */
const PROBATION_MS = 30_000;
/** How long an endpoint is avoided after it has lost a connection during its probation. */
const AVOIDANCE: BackoffBounds = { baseMs: 4_000, maxMs: 60_000 };

const NOT_TRIED = "not tried";

/** A node that is cut off from its cluster still answers, and serves calls that need no majority. */
export type Health = "fit" | "cut-off" | "unresponsive";

export interface LinkOptions {
  readonly connectTimeoutMs: number;
  readonly onLeader: OnLeader;
  readonly logger: Logger;
  /** Checks that a node of the client's cluster answers at `address`. Rejects when it is not so. */
  check(address: string, connection: Connection, signal: AbortSignal): Promise<void>;
  /** The address came from the cluster map, and may be unreachable from here. */
  readonly isLearned?: boolean;
}

/** A link has at most one connection, and one attempt to connect, at a time. */
export class EndpointLink {
  readonly #ports: ClientPorts;
  readonly #options: LinkOptions;
  #connection: Connection | undefined;
  #hasConnected = false;
  #attempt: Promise<Connection> | undefined;
  /** Created on first use, since Cloudflare Workers forbid an `AbortController` outside a request. */
  #closer: AbortController | undefined;
  /** Whether the endpoint is a load balancer, whose connection is never dropped or probed. */
  readonly isBalanced: boolean;
  // The failures since a server last answered on this link.
  #failures = 0;
  /** The connections that were lost since one has lasted. */
  #losses = 0;
  #probationEndMs = Number.POSITIVE_INFINITY;
  #avoidUntilMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time before which this endpoint is not dialled again. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** When a server was last heard to answer on this link, in monotonic milliseconds. */
  heardAtMs = Number.NEGATIVE_INFINITY;
  /** The size of the writes with an ID that wait for their answers. */
  uploadBytes = 0;
  /** The node's health as `NodeHealth` has determined it, and when it last found the node fit. */
  health: Health = "fit";
  checkedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the node, if it is cut off, still serves stale reads from its replicas. */
  servesStaleReads = false;
  /** How long the node took for its latest health report. */
  reportMs: number | undefined;
  /** Since when calls have been waiting without any answer. */
  #waitingSinceMs: number | undefined;
  /** When the next call may probe a silent server. */
  #probeAtMs = Number.NEGATIVE_INFINITY;
  /** Set if the last attempt reached a node of another cluster. */
  wrongCluster: WrongCluster | undefined;
  /** The last failure, for error messages. */
  lastProblem: string = NOT_TRIED;
  #lastLayer: FailedLayer | undefined;
  /** Whether an attempt is waiting for DNS, which has no timeout but that of the resolver. */
  isResolving = false;

  constructor(
    readonly endpoint: Endpoint,
    ports: ClientPorts,
    options: LinkOptions,
  ) {
    this.#ports = ports;
    this.#options = options;
    this.#connection = (ports.transport as Partial<BalancedTransport>).balanced;
    this.isBalanced = this.#connection !== undefined;
  }

  get #closing(): AbortController {
    return (this.#closer ??= new AbortController());
  }

  /** Says why there is no connection, for error messages. */
  get problem(): string {
    if (!this.isResolving) return this.lastProblem;
    const waiting = `the DNS lookup of ${this.endpoint.host} has not finished`;
    return this.lastProblem === NOT_TRIED ? waiting : `${this.lastProblem}; ${waiting}`;
  }

  /** The layer in which {@link problem} lies, if it is DNS or TLS. */
  get failedLayer(): FailedLayer | undefined {
    return this.isResolving ? { layer: "dns", lookup: "pending" } : this.#lastLayer;
  }

  /** Returns the connection if it takes calls, and starts replacing one that is worn. */
  up(): Connection | undefined {
    if (this.#connection === undefined) return undefined;
    if (!this.#connection.isUp()) {
      this.#drop();
      return undefined;
    }
    if (this.#connection.isWorn?.() === true) this.#renew();
    return this.#connection;
  }

  /** Connects, or joins an attempt in progress. Rejects when it cannot be had in time. */
  connect(): Promise<Connection> {
    const connection = this.up();
    return connection === undefined ? this.#begin() : Promise.resolve(connection);
  }

  #begin(): Promise<Connection> {
    this.#attempt ??= this.#open().finally(() => {
      this.#attempt = undefined;
    });
    return this.#attempt;
  }

  /** Whether an attempt to connect is in progress, or the back-off allows one. */
  get mayConnect(): boolean {
    return this.#attempt !== undefined || this.#ports.clock.monotonicMs() >= this.retryAtMs;
  }

  /** Whether this endpoint should be dialled only if no other node is fit. */
  get isAvoided(): boolean {
    return this.#losses > 1 && this.#ports.clock.monotonicMs() < this.#avoidUntilMs;
  }

  /** Connects in the background, unless an attempt is in progress or the back-off forbids it. */
  connectMeanwhile(): void {
    if (this.#connection === undefined) this.#renew();
  }

  /** Makes a new connection in the background, which replaces the present one. */
  #renew(): void {
    if (this.#attempt !== undefined || this.#ports.clock.monotonicMs() < this.retryAtMs) return;
    this.#begin().catch(() => {
      // The next call for this endpoint tries again, after the back-off.
    });
  }

  /** Notes that a call was sent. */
  asked(nowMs: number): void {
    this.#waitingSinceMs ??= nowMs;
  }

  /**
   * Whether a call should go elsewhere. Call it only once per call, since it returns `false` once
   * per interval to let a trial call through.
   */
  isSilent(): boolean {
    if (this.#waitingSinceMs === undefined) return false;
    const nowMs = this.#ports.clock.monotonicMs();
    const limitMs = this.#losses > 0 ? PROBATION_SILENT_MS : SILENT_MS;
    if (nowMs - this.#waitingSinceMs < limitMs) return false;
    if (nowMs < this.#probeAtMs) return true;
    const isFirst = this.#probeAtMs < this.#waitingSinceMs;
    this.#probeAtMs = nowMs + SILENT_MS;
    return isFirst;
  }

  /** Notes that the server answered. */
  heard(): void {
    this.#failures = 0;
    this.#waitingSinceMs = undefined;
    this.heardAtMs = this.#ports.clock.monotonicMs();
    if (this.heardAtMs >= this.#probationEndMs) this.#losses = 0;
  }

  /**
   * Drops a broken connection and backs off. If several calls fail on one connection, only the
   * first failure counts.
   */
  broke(connection: Connection, problem: string): void {
    if (this.isBalanced) return;
    if (connection !== this.#connection) {
      connection.close();
      return;
    }
    this.#backOff(problem);
    this.#countLoss();
    this.#drop();
    this.#log("warn", "connection-lost", `connection lost: ${problem}`);
  }

  #log(level: LogEntry["level"], event: LogEntry["event"], message: string): void {
    this.#options.logger({ level, event, message, endpoint: this.endpoint.address });
  }

  #backOff(problem: string, layer?: FailedLayer): void {
    this.lastProblem = problem;
    this.#lastLayer = layer;
    this.#failures += 1;
    const isUnproven = this.#options.isLearned === true && !this.#hasConnected;
    const bounds = isUnproven ? FIRST_CONNECT : RECONNECT;
    this.retryAtMs =
      this.#ports.clock.monotonicMs() + equalJitterMs(this.#ports.random, this.#failures, bounds);
  }

  #countLoss(): void {
    const { clock, random } = this.#ports;
    if (this.#losses > 0) {
      this.#avoidUntilMs = clock.monotonicMs() + equalJitterMs(random, this.#losses, AVOIDANCE);
    }
    this.#losses += 1;
    this.#probationEndMs = Number.POSITIVE_INFINITY;
  }

  /** Closes the connection and aborts an attempt to connect, permanently. */
  close(): void {
    this.#closing.abort(new Error("the client is closed"));
    this.#drop();
  }

  #drop(): void {
    this.#waitingSinceMs = undefined;
    this.#connection?.close();
    this.#connection = undefined;
    this.health = "fit";
  }

  /** Checks a new connection, and closes it if that fails or has been aborted. */
  async #accept(connection: Connection, signal: AbortSignal): Promise<void> {
    try {
      throwIfAborted(signal);
      await this.#options.check(this.endpoint.address, connection, signal);
      throwIfAborted(signal);
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async #resolved(lookup: Promise<readonly string[]>): Promise<Endpoint> {
    this.isResolving = true;
    try {
      return { ...this.endpoint, ips: await unlessAborted(lookup, this.#closing.signal) };
    } finally {
      this.isResolving = false;
    }
  }

  /** @returns a function that cancels the timeout */
  #startTimeout(stop: AbortController): () => void {
    const { signal } = this.#closing;
    const { connectTimeoutMs } = this.#options;
    return onTimeoutOrAbort(this.#ports.clock, connectTimeoutMs, signal, () =>
      stop.abort(
        signal.aborted ? signal.reason : new Error(`no answer within ${connectTimeoutMs} ms`),
      ),
    );
  }

  async #open(): Promise<Connection> {
    const stop = new AbortController();
    const { transport } = this.#ports;
    let cancel: (() => void) | undefined;
    let layer: FailedLayer | undefined = { layer: "dns", lookup: "failed" };
    try {
      throwIfAborted(this.#closing.signal);
      const lookup = transport.resolveHost?.(this.endpoint.host);
      const endpoint = lookup === undefined ? this.endpoint : await this.#resolved(lookup);
      layer = undefined;
      cancel = this.#startTimeout(stop);
      const connection = await transport.connect(endpoint, stop.signal, this.#options.onLeader);
      await this.#accept(connection, stop.signal);
      this.#connection?.close();
      this.#connection = connection;
      this.wrongCluster = undefined;
      this.#hasConnected = true;
      // The replacement of a worn connection continues its probation.
      const endMs = this.#ports.clock.monotonicMs() + PROBATION_MS;
      this.#probationEndMs = Math.min(this.#probationEndMs, endMs);
      this.#log("debug", "connected", "connected");
      return connection;
    } catch (error) {
      this.wrongCluster = error instanceof WrongCluster ? error : undefined;
      this.#backOff(reasonOf(error), error instanceof HandshakeFailure ? { layer: "tls" } : layer);
      // A worn connection stays in use until it takes no more calls.
      if (this.#connection?.isUp() !== true) this.#drop();
      if (!this.#closing.signal.aborted) {
        this.#log("warn", "connect-failed", `cannot connect: ${this.lastProblem}`);
      }
      throw error;
    } finally {
      cancel?.();
    }
  }
}
