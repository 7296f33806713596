/** Settings of a service, their defaults and their checks. */

import { inspect } from "node:util";
import {
  plainJsonValues,
  type ResolvedCodec,
  resolveValues,
  type StandardSchema,
  type ValueCodec,
} from "@titan/kv-common";
import { checkOptions, isRecord, type OptionNames, reasonOf } from "@titan/platform";
import { requireType, tagOf } from "../core/arguments.js";
import {
  type CompactionOptions,
  type RaftHostOptions,
  resolveHostOptions,
} from "../host/options.js";
import { toHostPort } from "../transport/tcp-address.js";
import type { TcpTlsOptions } from "../transport/tcp-options.js";
import type { RaftWalOptions } from "../wal/options.js";
import { RaftServiceError } from "./errors.js";

/** A codec, or a Standard Schema (zod, valibot, arktype) that checks JSON. */
export type ServiceCodec<Value> = ValueCodec<Value> | StandardSchema<unknown, Value>;

/** Makes an async function a type error. */
export type Synchronous<Value> = Value extends PromiseLike<unknown> ? never : Value;

export interface ServiceOptions<State, Command, Result> {
  /** This member's ID: a positive integer that no other member has ever had. */
  readonly nodeId: number;
  /** Holds this member's log and snapshots; created if it is missing. */
  readonly directory: string;
  /** The state of a new service. It is stored at the founding, and ignored afterwards. */
  readonly initial: State;
  /**
   * Changes `state` in place and returns the command's result. It runs on every member, so it must
   * be synchronous and deterministic. If it throws, its changes are undone.
   */
  readonly apply: (state: State, command: Command) => Synchronous<Result>;
  /** Bootstraps the service: `"host:port"` by node ID, including this member, the same on each. */
  readonly peers?: Readonly<Record<number, string>> | undefined;
  /** Instead of `peers`: the address of any running member. Ignored once this one has joined. */
  readonly join?: string | undefined;
  /** Where the others reach this member. Required with `join`. @default its entry in `peers` */
  readonly address?: string | undefined;
  /** The address to bind, such as `"0.0.0.0:7101"`. @default `address` */
  readonly listen?: string | undefined;
  /** Members with another name are refused. @default "service" */
  readonly cluster?: string | undefined;
  /** With `ca`, `cert` and `key`, mutual TLS, which is required beyond loopback. @default none */
  readonly tls?: TcpTlsOptions | undefined;
  /**
   * States that every machine of the network is trusted, so that this member may listen beyond
   * loopback without mutual TLS. Whoever reaches it can then act as a member. @default false
   */
  readonly insecure?: boolean | undefined;
  /** With a `state` codec, each call decodes the whole state. @default JSON for all three */
  readonly codecs?: {
    readonly state?: ServiceCodec<State>;
    readonly command?: ServiceCodec<Command>;
    readonly result?: ServiceCodec<Result>;
  };
  /** Milliseconds after which a call gives up. @default 10_000 */
  readonly timeoutMs?: number | undefined;
  /** Milliseconds for joining, including the transfer of the state. @default 30_000 */
  readonly joinTimeoutMs?: number | undefined;
  /** Bytes of an encoded command, and of `initial`; at most 8 MiB. @default 1_048_576 (1 MiB) */
  readonly maxCommandBytes?: number | undefined;
  /** Calls that may wait on this member. Their commands may take 64 MiB. @default 65_536 */
  readonly maxPendingCalls?: number | undefined;
  /** Called after this member's state has changed, once for any number of commands. */
  readonly onChange?: (() => unknown) | undefined;
  /** Called when this member learns of a new leader, or loses the leader. */
  readonly onLeaderChange?: ((leader: number | undefined) => unknown) | undefined;
  /** Called if this member stops because it failed or was removed. @default a process warning */
  readonly onFailure?: ((error: RaftServiceError) => unknown) | undefined;
  /** Election timing, limits and the `observer` for metrics. */
  readonly host?: RaftHostOptions | undefined;
  /** When snapshots are taken. */
  readonly compaction?: CompactionOptions | undefined;
  readonly log?: RaftWalOptions | undefined;
}

type AnyOptions = ServiceOptions<unknown, unknown, unknown>;

const NAMES: OptionNames<AnyOptions> = {
  nodeId: true,
  directory: true,
  initial: true,
  apply: true,
  peers: true,
  join: true,
  address: true,
  listen: true,
  cluster: true,
  tls: true,
  insecure: true,
  codecs: true,
  timeoutMs: true,
  joinTimeoutMs: true,
  maxCommandBytes: true,
  maxPendingCalls: true,
  onChange: true,
  onLeaderChange: true,
  onFailure: true,
  host: true,
  compaction: true,
  log: true,
};

const MIB = 1024 * 1024;
/** The longest delay that a timer supports, in milliseconds. */
const MAX_COUNT = 2 ** 31 - 1;
const UNSPECIFIED_HOSTS = ["0.0.0.0", "::"];

export type Settings = ReturnType<typeof resolveOptions>;

/** @throws TypeError or RangeError naming the option; RaftServiceError if `initial` is too large */
export function resolveOptions<State, Command, Result>(
  given: ServiceOptions<State, Command, Result>,
) {
  checkOptions(given, NAMES, "openService()");
  const options = (given ?? {}) as AnyOptions;
  const { directory, apply, peers, join, cluster = "service" } = options;
  const nodeId = count("nodeId", options.nodeId, Number.MAX_SAFE_INTEGER);
  for (const [name, text] of Object.entries({ directory, cluster })) {
    must(typeof text === "string" && text !== "", `${name} must be a non-empty string`);
  }
  requireType("apply", apply, "function");
  must(
    tagOf(apply) === "Function",
    "apply must be synchronous: do asynchronous work first, and put its result into the command",
  );
  for (const name of ["onChange", "onLeaderChange", "onFailure"] as const) {
    if (options[name] !== undefined) requireType(name, options[name], "function");
  }
  must(
    (peers === undefined) !== (join === undefined),
    "pass either peers, to found a service, or join, to join a running one",
  );
  const address = resolveAddress(options);
  if (options.tls !== undefined) checkTls(options.tls);
  checkOptions(options.codecs, { state: true, command: true, result: true }, "codecs");
  const codecs = {
    state: codecOf("state", options),
    command: codecOf("command", options),
    result: codecOf("result", options),
  };
  const maxCommandBytes = count("maxCommandBytes", options.maxCommandBytes ?? MIB, 8 * MIB);
  const initial = encode("initial", codecs.state, options.initial, maxCommandBytes);
  const decoded = codecs.state.decode(initial);
  must(
    typeof decoded === "object" && decoded !== null,
    "initial must be an object or an array, such as { count: 0 }, because apply changes it in place",
  );
  const host = resolveHostOptions(options.host ?? {});
  return {
    ...options,
    ...{ nodeId, address, cluster, codecs, initial, maxCommandBytes, host },
    observer: options.host?.observer ?? {},
    peers: peers && { ...peers },
    timeoutMs: count("timeoutMs", options.timeoutMs ?? 10_000),
    joinTimeoutMs: count("joinTimeoutMs", options.joinTimeoutMs ?? 30_000),
    maxPendingCalls: count("maxPendingCalls", options.maxPendingCalls ?? 65_536),
    electionMs: host.tickMs * host.electionTicks,
  };
}

function resolveAddress({ nodeId, peers, join, address, listen }: AnyOptions): string {
  if (listen !== undefined) toHostPort(listen, 1, "listen");
  if (peers !== undefined) {
    must(
      isRecord(peers) && !(Symbol.iterator in peers),
      'peers must be an object such as { 1: "10.0.0.1:7101" }',
    );
    must(nodeId in peers, `peers must include this member, node ${nodeId}; a new member uses join`);
    for (const [id, one] of Object.entries(peers)) {
      must(/^[1-9]\d*$/.test(id), `the keys of peers must be node IDs from 1, not "${id}"`);
      reachable(`peers[${id}]`, one);
    }
    const addresses = Object.values(peers);
    must(new Set(addresses).size === addresses.length, "peers must have different addresses");
  }
  const own = reachable("address", address ?? peers?.[nodeId]);
  if (join !== undefined) reachable("join", join);
  must(join !== own, "join must be another member's address; the first member uses peers");
  return own;
}

function checkTls(tls: TcpTlsOptions): void {
  const { ca, cert, key, pfx } = tls ?? {};
  must(Boolean(pfx ?? (cert && key)), "tls needs cert and key, and ca to verify the other members");
  must(
    [ca, cert, key].flat().every((pem) => typeof pem !== "string" || pem.includes("-----BEGIN")),
    "tls takes the contents of PEM files, not their paths",
  );
}

function reachable(name: string, address: unknown): string {
  must(
    !UNSPECIFIED_HOSTS.includes(toHostPort(address as string, 1, name).host),
    `${name} must be reachable by other members; use listen to bind all interfaces`,
  );
  return address as string;
}

function codecOf(name: "state" | "command" | "result", { codecs }: AnyOptions) {
  try {
    const codec = resolveValues(codecs?.[name] ?? "json");
    // A member of an earlier release would read a stored date as a string, and so diverge.
    return codec.kind === "json" ? plainJsonValues : codec;
  } catch {
    throw new TypeError(`codecs.${name} must be a schema, or have encode and decode functions`);
  }
}

/** @throws TypeError if the codec refuses the value; RaftServiceError `RAFT_SERVICE_TOO_LARGE` */
export function encode(
  name: string,
  codec: ResolvedCodec<unknown>,
  value: unknown,
  maxCommandBytes = Number.POSITIVE_INFINITY,
): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = codec.encode(value);
    must(ArrayBuffer.isView(bytes), "its codec must return a Uint8Array");
  } catch (cause) {
    throw new TypeError(`${name}: ${reasonOf(cause)}`, { cause });
  }
  if (bytes.length <= maxCommandBytes) return bytes;
  const message = `${name} takes ${bytes.length} bytes, but maxCommandBytes is ${maxCommandBytes}: split it, or raise that option on all members`;
  throw new RaftServiceError({ code: "RAFT_SERVICE_TOO_LARGE", message });
}

export function count(name: string, value: number, max = MAX_COUNT): number {
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  throw new RangeError(`${name} must be an integer from 1 to ${max}: ${inspect(value)}`);
}

export function must(holds: boolean, message: string): void {
  if (!holds) throw new TypeError(message);
}
