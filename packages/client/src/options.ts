/** What a client can be told when it is made, and the defaults. */

import { checkOptions, type OptionNames, type ValuesOption } from "@titan/platform";
import type { CallOptions, WriteOptions } from "./api.js";
import type { Interceptor } from "./call/interceptors.js";
import { checkKeysOption, type KeysOption } from "./keys.js";
import type { Endpoint, Logger } from "./ports.js";
import { parseEndpoint } from "./routing/endpoint-address.js";
import {
  type CredentialOptions,
  type ResolvedCredentials,
  resolveCredentials,
} from "./transport/credential-options.js";

/** When and how often a call is tried again. Only what is safe is: see the README. */
export interface RetryOptions {
  /** Tries per call, the first included; at least 1. @default as many as its deadline has room for */
  readonly maxAttempts?: number | undefined;
  /** Upper bound of the first random wait in milliseconds; doubles with each try. @default 25 */
  readonly baseDelayMs?: number | undefined;
  /** Most milliseconds between two tries, unless the server asks for more. @default 1_000 */
  readonly maxDelayMs?: number | undefined;
  /**
   * Retries that may be under way beyond one for every ten calls that succeed: a bucket of tokens. Keeps a sick cluster from
   * being buried by retries. Calls that find it empty fail. 0: no retries of calls that reached a server.
   * @default 512, which come back within a second, and for which calls wait
   */
  readonly budget?: number | undefined;
}

/** Settings of a client. */
export interface ClientOptions<
  Values extends ValuesOption = ValuesOption,
  Keys extends KeysOption = KeysOption,
> extends CredentialOptions {
  /**
   * Addresses of nodes, each `host:port`, `host` or `http(s)://host:port`; IPv6 in brackets; port 7420 when
   * left out. Any node takes any request, so one is enough while it is up. @default ["127.0.0.1:7420"]
   */
  readonly endpoints?: readonly string[] | undefined;
  /** What values are: text, bytes, JSON, JSON that fits a schema, or a codec's. @default "string" */
  readonly values?: Values | undefined;
  /** How keys come back: as text, or as bytes when some are not UTF-8. @default "string" */
  readonly keys?: Keys | undefined;
  /** Milliseconds until a call gives up, waiting and retries included. @default 5_000 */
  readonly timeoutMs?: number | undefined;
  /** Milliseconds for one attempt to connect to one endpoint. @default 2_000 */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Calls on the wire at once; more wait in line. @default 1_024; without pipelining 256, as more calls that travel by
   * themselves make gRPC slower, not faster
   */
  readonly maxConcurrentCalls?: number | undefined;
  /** Calls that wait in line; one more is refused with `CLIENT_OVERLOADED`. @default 65_536 */
  readonly maxQueuedCalls?: number | undefined;
  /** Scans open at once; one more is refused with `CLIENT_OVERLOADED`. @default 64 */
  readonly maxConcurrentScans?: number | undefined;
  /** Watches open at once; one more is refused with `CLIENT_OVERLOADED`. @default 256 */
  readonly maxConcurrentWatches?: number | undefined;
  /** Largest answer taken, in bytes; must hold the server's largest value. @default 67_108_864 (64 MiB) */
  readonly maxMessageBytes?: number | undefined;
  /**
   * Calls on keys that are made in the same turn travel together, over one stream: several times as fast. `false`: each
   * by itself, for proxies that do not carry long streams. So it is with `maxMessageBytes` below 8 MiB. @default true
   */
  readonly pipelining?: boolean | undefined;
  /**
   * Learns the cluster's nodes and who leads which shard, and sends calls there: one way less for most. What nodes say is
   * their address has to be reached from here for that; what is not costs nothing but the detour. `false`: only `endpoints`
   * are used, for proxies and load balancers. @default true
   */
  readonly discovery?: boolean | undefined;
  /**
   * Gives each write an id by which the cluster recognises it when it is sent again. A write whose answer was lost is then
   * retried until its deadline, and happens once. Costs the cluster memory and a record for each write, and the first write
   * a round trip. @default false
   */
  readonly exactlyOnce?: boolean | undefined;
  /** Milliseconds without traffic after which the connection is probed. @default 10_000 */
  readonly keepaliveMs?: number | undefined;
  /** Retries. */
  readonly retry?: RetryOptions | undefined;
  /** Run around each call, the first one outermost. @default none */
  readonly interceptors?: readonly Interceptor[] | undefined;
  /** Told what happens: connections, retries. Must return at once. @default none */
  readonly logger?: Logger | undefined;
}

/** Options that have been checked, with the defaults in place. */
export interface ResolvedOptions extends Readonly<Record<Limit, number> & Record<Flag, boolean>> {
  readonly endpoints: readonly Endpoint[];
  readonly credentials: ResolvedCredentials | undefined;
  readonly keys: KeysOption;
  readonly retry: Readonly<Record<keyof RetryOptions, number>> & {
    /** Tokens of the budget that come back without a call that succeeds. */
    readonly renewedPerSecond: number;
  };
  readonly interceptors: readonly Interceptor[];
  readonly logger: Logger;
}

/** Longest time that a Node timer can wait; beyond it would fire at once. For what is handed to timers that are not ours. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

const MAX_INTEGER = Number.MAX_SAFE_INTEGER;

export const CALL_OPTIONS: OptionNames<CallOptions> = { timeoutMs: true, signal: true };
export const WRITE_OPTIONS: OptionNames<WriteOptions> = { ttlMs: true, ...CALL_OPTIONS };

const DEFAULTS = {
  endpoints: ["127.0.0.1:7420"],
  keys: "string",
  timeoutMs: 5_000,
  connectTimeoutMs: 2_000,
  maxConcurrentCalls: 1_024,
  maxQueuedCalls: 65_536,
  maxConcurrentScans: 64,
  maxConcurrentWatches: 256,
  maxMessageBytes: 64 * 1024 * 1024,
  keepaliveMs: 10_000,
  pipelining: true,
  discovery: true,
  exactlyOnce: false,
} as const;

/** Of {@link ClientOptions.maxConcurrentCalls} without pipelining. */
const UNARY_CONCURRENT_CALLS = 256;

type Flag = "pipelining" | "discovery" | "exactlyOnce";
type Limit = Exclude<keyof typeof DEFAULTS, "endpoints" | "keys" | Flag>;

const RETRY_DEFAULTS = {
  maxAttempts: Number.POSITIVE_INFINITY,
  baseDelayMs: 25,
  maxDelayMs: 1_000,
  budget: 512,
} as const;

/**
 * Checks options and fills in the defaults.
 * @throws TypeError for what is not a number, string or list where one belongs, and for unknown names
 * @throws RangeError for numbers out of range and endpoints that cannot be read
 */
export function resolveOptions(options: ClientOptions): ResolvedOptions {
  const others = { values: true, retry: true, interceptors: true, logger: true };
  const credentials = { tls: true, token: true, tokenFile: true };
  checkOptions(options, { ...DEFAULTS, ...others, ...credentials }, "a client");
  const keys = checkKeysOption(options.keys ?? DEFAULTS.keys);
  const flag = (name: Flag): boolean => {
    const value = options[name] ?? DEFAULTS[name];
    if (typeof value !== "boolean") throw new TypeError(`${name} is true or false`);
    return value;
  };
  const number = (name: Limit, min: number, max?: number, fallback: number = DEFAULTS[name]) =>
    checkInteger(options[name] ?? fallback, name, min, max);
  const pipelining = flag("pipelining");
  const concurrentCalls = pipelining ? DEFAULTS.maxConcurrentCalls : UNARY_CONCURRENT_CALLS;
  return {
    endpoints: resolveEndpoints(options.endpoints ?? DEFAULTS.endpoints),
    credentials: resolveCredentials(options, options.endpoints ?? []),
    keys,
    timeoutMs: number("timeoutMs", 1),
    connectTimeoutMs: number("connectTimeoutMs", 1, MAX_TIMER_MS),
    maxConcurrentCalls: number("maxConcurrentCalls", 1, 65_536, concurrentCalls),
    maxQueuedCalls: number("maxQueuedCalls", 0, 16_777_216),
    maxConcurrentScans: number("maxConcurrentScans", 1, 65_536),
    maxConcurrentWatches: number("maxConcurrentWatches", 1, 65_536),
    maxMessageBytes: number("maxMessageBytes", 65_536, 2 ** 31 - 1),
    keepaliveMs: number("keepaliveMs", 1_000, MAX_TIMER_MS),
    pipelining,
    discovery: flag("discovery"),
    exactlyOnce: flag("exactlyOnce"),
    retry: resolveRetry(options.retry ?? {}),
    interceptors: resolveInterceptors(options.interceptors ?? []),
    logger: resolveLogger(options.logger),
  };
}

function resolveRetry(given: RetryOptions): ResolvedOptions["retry"] {
  checkOptions(given, RETRY_DEFAULTS, "retry");
  const number = (name: keyof RetryOptions, min: number, max: number) =>
    given[name] === undefined
      ? Math.max(min, RETRY_DEFAULTS[name])
      : checkInteger(given[name] ?? RETRY_DEFAULTS[name], `retry.${name}`, min, max);
  const baseDelayMs = number("baseDelayMs", 1, MAX_TIMER_MS);
  return {
    maxAttempts: number("maxAttempts", 1, 1_000),
    baseDelayMs,
    maxDelayMs: number("maxDelayMs", baseDelayMs, MAX_TIMER_MS),
    budget: number("budget", 0, 1_000_000),
    renewedPerSecond: given.budget === undefined ? RETRY_DEFAULTS.budget : 0,
  };
}

/**
 * Checks an integer in `[min, max]`.
 * @throws TypeError when it is not a number, RangeError when it is another
 */
export function checkInteger(value: number, name: string, min: number, max = MAX_INTEGER): number {
  if (typeof value !== "number") throw new TypeError(`${name} is a number, not ${typeof value}`);
  if (!Number.isSafeInteger(value) || value < min || value > max) {
    throw new RangeError(`${name} is an integer from ${min} to ${max}, not ${value}`);
  }
  return value;
}

/** Checks an optional number of at least 1. Messages carry 0 where there is none. */
export function checkOptional(value: number | undefined, name: string, max?: number): number {
  return value === undefined ? 0 : checkInteger(value, name, 1, max);
}

function resolveInterceptors(interceptors: readonly Interceptor[]): readonly Interceptor[] {
  const isList = Array.isArray(interceptors);
  if (!isList || interceptors.some((each) => typeof each !== "function")) {
    throw new TypeError("interceptors is a list of functions");
  }
  return [...interceptors];
}

function resolveLogger(logger: Logger = () => {}): Logger {
  if (typeof logger !== "function") throw new TypeError("logger is a function");
  return (entry) => {
    try {
      logger(entry);
    } catch {
      // A logger that throws must not fail a call.
    }
  };
}

function resolveEndpoints(texts: readonly string[]): readonly Endpoint[] {
  if (!Array.isArray(texts)) throw new TypeError("endpoints is a list of strings");
  if (texts.length === 0) throw new RangeError("endpoints has at least one entry");
  const endpoints = texts.map(parseEndpoint);
  const byAddress = new Map(endpoints.map((endpoint) => [endpoint.address, endpoint]));
  return [...byAddress.values()];
}
