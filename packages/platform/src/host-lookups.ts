/**
 * Resolves host names for all of Titan's connections. It has its own entry point, so that stores do
 * not load it.
 *
 * A lookup cannot be cancelled. Until the system's resolver gives up, it occupies a thread of
 * libuv's pool, which also syncs files. libuv lets lookups use half of that pool and queues the
 * rest. So only one lookup per name runs at a time, and retries do not lengthen that queue.
 */

import dns, { type LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { posixCode, reasonOf } from "./any-realm.js";
import { monotonicMs, schedule } from "./system/timers.js";

type Lookup = (host: string) => Promise<readonly LookupAddress[]>;

export interface HostLookupsDeps {
  readonly lookup: Lookup;
  readonly monotonicMs: () => number;
  readonly schedule: (delayMs: number, callback: () => void) => () => void;
}

interface Outcome {
  readonly endedMs: number;
  readonly durationMs: number;
  /** Undefined if the lookup failed. */
  readonly ips: readonly string[] | undefined;
  readonly problem: string | undefined;
}

interface Pending {
  readonly startedMs: number;
  readonly ips: Promise<readonly string[]>;
}

/**
 * An answer is reused for this multiple of the time that it took. So a series of connections waits
 * once for a slow name server, and a changed address is seen at once with a fast one.
 */
const REUSE_FACTOR = 10;
/** No outcome is used or reported for longer than this. */
const KEEP_MS = 60_000;
/** A lookup that takes this long is reported. */
const SLOW_MS = 2_000;
/**
 * A lookup without an answer is repeated after this time. The system's resolver has usually given
 * up by then, but a program's own resolver may have lost the query.
 */
const REPEAT_MS = 60_000;

export class HostLookups {
  readonly #deps: HostLookupsDeps;
  readonly #pending = new Map<string, Pending>();
  /** The last outcome for each name, oldest first. */
  readonly #outcomes = new Map<string, Outcome>();
  readonly #listeners = new Set<(problem: string) => void>();

  constructor(deps: HostLookupsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the IP addresses of `host`, which may be one itself.
   * @throws Error whose message names DNS
   */
  async resolve(host: string, lookup: Lookup = this.#deps.lookup): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    const last = this.#lastOutcome(host);
    if (last?.ips === undefined) return this.#share(host, lookup);
    const ageMs = this.#deps.monotonicMs() - last.endedMs;
    if (ageMs >= REUSE_FACTOR * last.durationMs) return this.#share(host, lookup);
    // The caller may be retrying because the address has changed, so the answer is renewed.
    if (ageMs >= last.durationMs) this.#share(host, lookup).catch(() => undefined);
    return last.ips;
  }

  /** Describes a current or recent lookup of `host` that is slow or has failed. */
  problemOf(host: string): string | undefined {
    if (!this.#pending.has(host) && !this.#outcomes.has(host)) return undefined;
    const nowMs = this.#deps.monotonicMs();
    const waitedMs = nowMs - (this.#pending.get(host)?.startedMs ?? nowMs);
    if (waitedMs < SLOW_MS) return this.#lastOutcome(host)?.problem;
    return `the DNS lookup of ${host} has not finished after ${Math.round(waitedMs)} ms`;
  }

  /**
   * Calls `listener` when the lookups of a name begin to be slow or to fail.
   * @returns a function that unsubscribes
   */
  onProblem(listener: (problem: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #share(host: string, lookup: Lookup): Promise<readonly string[]> {
    const pending = this.#pending.get(host);
    if (pending !== undefined) return pending.ips;
    const startedMs = this.#deps.monotonicMs();
    const ips = this.#lookUp(host, lookup, startedMs).finally(() => this.#pending.delete(host));
    this.#pending.set(host, { startedMs, ips });
    return ips;
  }

  async #lookUp(host: string, lookup: Lookup, startedMs: number): Promise<readonly string[]> {
    let ips: readonly string[];
    try {
      ips = (await this.#firstAnswer(host, lookup)).map(({ address }) => address);
    } catch (cause) {
      const problem = `the DNS lookup of ${host} failed: ${reasonOf(cause)}`;
      this.#record(host, startedMs, undefined, problem);
      throw Object.assign(new Error(problem, { cause }), { code: posixCode(cause) });
    }
    const tookMs = Math.round(this.#deps.monotonicMs() - startedMs);
    const problem = tookMs < SLOW_MS ? undefined : `the DNS lookup of ${host} took ${tookMs} ms`;
    this.#record(host, startedMs, ips, problem);
    return ips;
  }

  /** Repeats a lookup that gets no answer, which would otherwise block its name forever. */
  #firstAnswer(host: string, lookup: Lookup): ReturnType<Lookup> {
    let cancelRepeat: (() => void) | undefined;
    return new Promise<readonly LookupAddress[]>((resolve, reject) => {
      const ask = async (): Promise<void> => {
        cancelRepeat = this.#deps.schedule(REPEAT_MS, () => void ask().catch(reject));
        resolve(await lookup(host));
      };
      ask().catch(reject);
    }).finally(() => cancelRepeat?.());
  }

  #record(host: string, startedMs: number, ips: Outcome["ips"], problem: string | undefined): void {
    const wasHealthy = this.#lastOutcome(host)?.problem === undefined;
    const endedMs = this.#deps.monotonicMs();
    this.#outcomes.delete(host);
    this.#outcomes.set(host, { endedMs, durationMs: endedMs - startedMs, ips, problem });
    if (problem === undefined || !wasHealthy) return;
    for (const listener of this.#listeners) listener(problem);
  }

  /** Returns the last outcome for `host`, after dropping the expired outcomes of all names. */
  #lastOutcome(host: string): Outcome | undefined {
    const nowMs = this.#deps.monotonicMs();
    for (const [name, { endedMs }] of this.#outcomes) {
      if (nowMs - endedMs < KEEP_MS) break;
      this.#outcomes.delete(name);
    }
    return this.#outcomes.get(host);
  }
}

/**
 * The global key of the shared instance. Each package bundles its own copy of this file, but they
 * all use one thread pool.
 */
const SHARED: unique symbol = Symbol.for("titan.hostLookups.1");

/** The lookups of this process, which use the system's resolver. */
export function hostLookups(): HostLookups {
  const holder = globalThis as { [SHARED]?: HostLookups };
  holder[SHARED] ??= new HostLookups({
    lookup: (host) => dns.promises.lookup(host, { all: true }),
    monotonicMs,
    schedule: (delayMs, callback) => schedule(delayMs, callback, false),
  });
  return holder[SHARED];
}

/** Calls `dns.lookup`, as a plain socket does. A program may have replaced it, for example by a cache. */
export function lookUpAsSocket(host: string): Promise<readonly LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { all: true }, (error, found: LookupAddress[] | string) => {
      if (error) reject(error);
      // A replacement may ignore `all`, and give one address.
      else resolve(typeof found === "string" ? [{ address: found, family: isIP(found) }] : found);
    });
  });
}

/** Makes the `lookup` option of a socket. */
export function socketLookup(
  resolve: (host: string) => Promise<readonly string[]>,
): LookupFunction {
  return (host, { all, family }, callback) => {
    const answer = (ips: readonly string[]): void => {
      const found = ips
        .map((address) => ({ address, family: isIP(address) }))
        .filter((one) => (family !== 4 && family !== 6) || one.family === family);
      const [first] = found;
      if (first === undefined) callback(new Error(`the DNS lookup of ${host} found nothing`), []);
      else if (all === true) callback(null, found);
      else callback(null, first.address, first.family);
    };
    const fail = (error: Error): void => callback(error, []);
    resolve(host).then(answer, fail);
  };
}
