/**
 * Times each call once, for the metrics, the slow log and traces alike.
 *
 * A *step* is a timed part of a call, such as a Raft proposal, a store read or a call to a peer.
 */
import type { Clock } from "@titan/platform";
import type { HostObserver } from "@titan/raft";
import {
  ALL_SHARDS,
  type CallTrace,
  type StepName,
  type TraceStep,
} from "../../model/call-trace.js";
import { toKvError } from "../../model/kv/engine-failure.js";
import { KEYSPACE_NAME } from "../../model/kv/keyspace.js";
import type { Logger } from "../../model/logger.js";
import { groupOfShard } from "../../model/map/cluster-map.js";
import type { AnyRules } from "./call-definition.js";
import type { Caller, MethodName } from "./calls.js";
import { collectionCandidates } from "./request-collections.js";
import type { OpenSpan, Spans } from "./spans.js";

/**
 * The client sets the pace of a scan, watch or long poll, so only the time that shards spend on it
 * counts as its duration. A `peer` call is left out of the metrics, because the node that forwarded
 * it counts it.
 */
type CallKind = "unary" | "scan" | "watch" | "poll" | "peer";

interface CallMonitorDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** @param ms undefined for a stream */
  readonly count: ((method: string, code: string, ms: number | undefined) => void) | undefined;
  readonly slowLog: SlowLog | undefined;
  readonly spans: Spans | undefined;
}

/** Keyspace names are truncated to this length. Only an invalid request can have a longer one. */
const MAX_NAME_LENGTH = 64;

export class CallMonitor {
  readonly deps: CallMonitorDeps;
  nodeId = "";
  /** Calls in flight. */
  readonly open: Record<CallKind, number> = { unary: 0, scan: 0, watch: 0, poll: 0, peer: 0 };
  /** Milliseconds that this node has spent writing its log. */
  logWriteMs = 0;
  /** How long the store took to apply the latest batch of commands, by Raft group. */
  readonly applyMs = new Map<number, number>();

  constructor(deps: CallMonitorDeps) {
    this.deps = deps;
  }

  begin(method: string, kind: CallKind, traceparent: string | undefined): MonitoredCall {
    this.open[kind] += 1;
    return new MonitoredCall(this, method, kind, traceparent);
  }

  /** @param given the limits or the context of the call; a pipelined call has its own traceparent */
  beginCall(
    method: MethodName,
    { pacing }: AnyRules,
    caller: Caller,
    request: unknown,
    given: unknown,
  ): MonitoredCall {
    const own = (given as { readonly traceparent?: string }).traceparent;
    const traceparent = this.deps.spans && (own ?? caller.metadata.get("traceparent"));
    const call = this.begin(method, pacing ?? "unary", traceparent);
    const fields = request as { readonly keyspace?: unknown; readonly onlyPrefix?: unknown };
    const keyspace = fields.keyspace ?? (fields.onlyPrefix && "");
    if (typeof keyspace === "string")
      call.keyspace = keyspace.slice(0, MAX_NAME_LENGTH) || "default";
    call.caller = caller;
    call.request = request as object;
    return call;
  }

  /** Learns from Raft how long the log and the store take, and passes everything on to `next`. */
  observer(next: HostObserver = {}): HostObserver {
    return {
      ...next,
      onWrite: (write) => {
        this.logWriteMs += write.ms;
        next.onWrite?.(write);
      },
      onCommands: (group, commands, ms) => {
        this.applyMs.set(group, ms);
        next.onCommands?.(group, commands, ms);
      },
    };
  }
}

export class MonitoredCall implements CallTrace {
  readonly #monitor: CallMonitor;
  readonly #method: string;
  readonly #kind: CallKind;
  readonly #startMs: number;
  readonly #span: OpenSpan | undefined;
  readonly #phases = { peerMs: 0, raftMs: 0, logWriteMs: 0, storeMs: 0, waitMs: 0 };
  #shard: number | undefined;
  #peer: number | undefined;
  #openSteps = 0;
  #openReads = 0;
  /** The time during which at least one step was open, up to `#markMs`. */
  #busyMs = 0;
  #markMs = 0;
  keyspace: string | undefined;
  /** It is looked at only if the call is logged as slow. */
  request: object | undefined;
  caller: Pick<Caller, "user" | "address"> | undefined;

  constructor(monitor: CallMonitor, method: string, kind: CallKind, traceparent?: string) {
    const { clock, spans } = monitor.deps;
    this.#monitor = monitor;
    this.#method = method;
    this.#kind = kind;
    this.#startMs = clock.monotonicMs();
    // A peer call without a trace context was not sampled by the node that the client called, so
    // skip it too.
    const isLeftOut = kind === "peer" && traceparent === undefined;
    this.#span = isLeftOut ? undefined : spans?.serve(method, traceparent, this.#startMs);
  }

  /** Undefined if nobody needs the steps of this call. */
  get trace(): CallTrace | undefined {
    return this.#span === undefined && this.#monitor.deps.slowLog === undefined ? undefined : this;
  }

  begin(name: StepName, subject: number): TraceStep {
    const startMs = this.#mark(1);
    const span = name === "store.early" ? undefined : this.#span?.child(name, startMs);
    const logMs = this.#monitor.logWriteMs;
    const isPeer = name === "peer.call";
    if (isPeer) this.#peer = subject;
    else if (subject !== ALL_SHARDS) this.#shard = subject;
    const isWithinRead = this.#openReads > 0;
    if (name === "store.read") this.#openReads += 1;
    const end = (error?: unknown): void => {
      const endMs = this.#mark(-1);
      const ms = endMs - startMs;
      const phases = this.#phases;
      if (isPeer) phases.peerMs += ms;
      else if (name === "store.read") {
        this.#openReads -= 1;
        phases.storeMs += ms;
      } else if (name === "key.wait") {
        phases.waitMs += ms;
        if (isWithinRead) phases.storeMs -= ms;
      } else if (name === "store.early") {
        phases.storeMs += ms;
        phases.raftMs -= ms;
      } else if (name === "raft.read") phases.raftMs += ms;
      else {
        // A proposal is answered right after the batch that contains it has been applied.
        const batchMs = this.#monitor.applyMs.get(groupOfShard(subject)) ?? 0;
        const applyMs = error === undefined ? Math.min(ms, batchMs) : 0;
        phases.storeMs += applyMs;
        phases.raftMs += ms - applyMs;
        phases.logWriteMs += Math.min(ms - applyMs, this.#monitor.logWriteMs - logMs);
        if (error === undefined) span?.child("store.apply", endMs - applyMs).end(endMs, "OK", {});
      }
      const attribute = isPeer ? "titan.peer" : "titan.shard";
      span?.end(endMs, codeOf(error), subject === ALL_SHARDS ? {} : { [attribute]: subject });
    };
    return { traceparent: span?.traceparent, end };
  }

  end(error?: unknown): void {
    const { count, slowLog } = this.#monitor.deps;
    const code = codeOf(error);
    const endMs = this.#mark(0);
    this.#monitor.open[this.#kind] -= 1;
    const isStream = this.#kind !== "unary" && this.#kind !== "peer";
    const ms = isStream ? this.#busyMs : endMs - this.#startMs;
    if (this.#kind !== "peer") count?.(this.#method, code, isStream ? undefined : ms);
    this.#span?.end(endMs, code, {
      "titan.node": this.#monitor.nodeId,
      "db.namespace": this.keyspace,
    });
    if (slowLog !== undefined && ms >= slowLog.thresholdMs) {
      slowLog.add(this.#describe(code, ms), this.request);
    }
    // Work that outlives the call may keep its trace, but must not keep its values.
    this.request = undefined;
  }

  #mark(opened: number): number {
    const nowMs = this.#monitor.deps.clock.monotonicMs();
    if (this.#openSteps > 0) this.#busyMs += nowMs - this.#markMs;
    this.#markMs = nowMs;
    this.#openSteps += opened;
    return nowMs;
  }

  #describe(code: string, ms: number): SlowCallFields {
    const { keyspace } = this;
    const times = Object.entries({ totalMs: ms, routingMs: ms - this.#busyMs, ...this.#phases });
    return {
      method: this.#method,
      code,
      ...Object.fromEntries(times.map(([name, time]) => [name, toTenths(time)])),
      // A refused request may have any text here, including line ends and escape sequences.
      keyspace: keyspace === undefined || KEYSPACE_NAME.test(keyspace) ? keyspace : "(invalid)",
      user: this.caller?.user,
      client: this.caller?.address,
      shard: this.#shard,
      peer: this.#peer,
      traceId: this.#span?.traceId,
    };
  }
}

/**
 * Rounds to tenths of a millisecond, and clamps at zero. A phase can be negative if a wait was
 * subtracted from a read that outlasts its call.
 */
function toTenths(ms: number): number {
  return Math.max(0, Math.round(ms * 10) / 10);
}

/** `OK`, `CANCELLED`, or the error reason that the client receives. */
function codeOf(error: unknown): string {
  if (error === undefined) return "OK";
  if (error instanceof Error && error.name === "AbortError") return "CANCELLED";
  return toKvError(error)?.code ?? "INTERNAL";
}

/** Puts the trace of a call into its scope or its context. */
export function withTrace<Given>(given: Given, call: MonitoredCall | undefined): Given {
  const trace = call?.trace;
  return trace === undefined ? given : { ...given, trace };
}

interface SlowCallFields {
  readonly keyspace?: string | undefined;
  readonly [field: string]: unknown;
}

const WINDOW_MS = 1_000;
const LINES_PER_WINDOW = 10;
const MAX_RECENT = 50;

/** Logs slow calls. Under overload every call is slow, so the number of lines is bounded. */
export class SlowLog {
  readonly thresholdMs: number;
  /** The calls that were logged last, for the console. */
  readonly recent: object[] = [];
  /** Confirms the names of collections, once the node can read keys. It never rejects. */
  names: { confirm(keyspace: string, name: string): Promise<boolean> } | undefined;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #inWindow = 0;
  #total = 0;

  constructor(thresholdMs: number, clock: Clock, logger: Logger) {
    this.thresholdMs = thresholdMs;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Slow calls so far, logged or not. */
  get total(): number {
    return this.#total;
  }

  add(fields: SlowCallFields, request: object = {}): void {
    this.#total += 1;
    this.#inWindow += 1;
    if (this.#inWindow === 1) this.#clock.schedule(WINDOW_MS, () => this.#endWindow());
    if (this.#inWindow > LINES_PER_WINDOW) return;
    const { keyspace } = fields;
    const candidates = keyspace === undefined ? [] : collectionCandidates(request);
    if (keyspace === undefined || candidates.length === 0) this.#write(fields);
    else void this.#writeWithCollections(fields, keyspace, candidates);
  }

  async #writeWithCollections(
    fields: object,
    keyspace: string,
    candidates: readonly string[],
  ): Promise<void> {
    const exists = await Promise.all(
      candidates.map(async (name) => this.names?.confirm(keyspace, name)),
    );
    const collection = candidates.filter((_, at) => exists[at] === true).join(",");
    this.#write(collection === "" ? fields : { ...fields, collection });
  }

  #write(fields: object): void {
    this.#logger.warn(fields, "slow call");
    this.recent.push({ ...fields, atMs: this.#clock.wallMs() });
    if (this.recent.length > MAX_RECENT) this.recent.shift();
  }

  #endWindow(): void {
    const omitted = this.#inWindow - LINES_PER_WINDOW;
    this.#inWindow = 0;
    if (omitted > 0) this.#logger.warn({ omitted }, "more slow calls in the last second");
  }
}
