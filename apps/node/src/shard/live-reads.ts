/**
 * Keeps reads from returning a key that is *due*: its TTL has run out by this replica's clock, but no
 * applied log entry has a timestamp that late yet.
 *
 * A stale read omits such a key. A linearizable read cannot, because a write that is not yet applied
 * may renew the key. It waits until the applied log's time has passed the expiry, and then reads again.
 */

import { KvError } from "../model/kv/kv-error.js";
import type { Entry } from "../model/kv/requests.js";
import { checkScope, type Deadline } from "../model/request-scope.js";
import type { ShardClock } from "./shard-clock.js";
import type { ShardMachine } from "./shard-machine.js";
import type { Freshness, ReadEntry, ShardPage, ShardRange } from "./shard-replica.js";

const POLL_MS = 100;

type Read<Result> = () => Result | Promise<Result>;

export class LiveReads {
  readonly #machine: ShardMachine;
  readonly #clock: ShardClock;
  readonly #expireSoon: () => void;

  /** @param expireSoon restarts the expiry timer, which does not run while the host is suspended */
  constructor(machine: ShardMachine, clock: ShardClock, expireSoon: () => void) {
    this.#machine = machine;
    this.#clock = clock;
    this.#expireSoon = expireSoon;
  }

  /** @param first the result of `read`; it is returned at once if none of its keys is due */
  keys(
    first: readonly ReadEntry[],
    freshness: Freshness,
    deadline: Deadline,
    read: Read<readonly ReadEntry[]>,
  ): readonly ReadEntry[] | Promise<readonly ReadEntry[]> {
    const firstMs = firstExpiryOf(first);
    if (firstMs === Infinity) return first;
    if (freshness.type === "stale") return this.#staleKeys(first);
    return firstMs > this.#clock.latestMs()
      ? first
      : this.confirmed(first, firstExpiryOf, deadline, read);
  }

  async page(
    range: ShardRange,
    freshness: Freshness,
    deadline: Deadline,
    read: (range: ShardRange) => Promise<ShardPage>,
  ): Promise<ShardPage> {
    let page = await read(range);
    if (freshness.type === "linearizable") {
      const expiryOf = ({ entries }: ShardPage): number =>
        entries.reduce((firstMs, entry) => Math.min(firstMs, endOf(entry)), Infinity);
      return this.confirmed(page, expiryOf, deadline, () => read(range));
    }
    for (;;) {
      const entries = page.entries.filter(await this.#unexpired(page.entries));
      const last = page.entries.at(-1)?.key;
      // Return an empty page only at the end of the range, because callers take it as the end.
      if (entries.length > 0 || !page.isMore || last === undefined) return { ...page, entries };
      checkScope(deadline.scope());
      const rest = range.reverse ? { to: last } : { from: last, afterFrom: true };
      page = await read({ ...range, ...rest });
    }
  }

  /**
   * Repeats a linearizable read until it has no key that was due at the call.
   * @param expiryOf the first expiry in a result, or Infinity
   * @throws KvError `TIMED_OUT`
   */
  async confirmed<Result>(
    first: Result,
    expiryOf: (result: Result) => number,
    deadline: Deadline,
    read: Read<Result>,
  ): Promise<Result> {
    const machine = this.#machine;
    const dueMs = this.#clock.latestMs();
    let result = first;
    while (expiryOf(result) <= Math.min(dueMs, this.#clock.latestMs())) {
      const { timeoutMs, signal } = deadline.scope();
      if (timeoutMs === 0 || signal?.aborted === true) throw notExpiredYet();
      const { revision } = machine;
      const isOver = (): boolean => machine.revision !== revision || machine.nowMs >= dueMs;
      this.#expireSoon();
      // Wait only briefly, since the key may have been rewritten during a long read, and then no
      // expiry command follows.
      if (!isOver()) await machine.waitUntil(isOver, Math.min(timeoutMs, POLL_MS), signal);
      result = await read();
    }
    return result;
  }

  async #staleKeys(reads: readonly ReadEntry[]): Promise<readonly ReadEntry[]> {
    const isLive = await this.#unexpired(reads.map(({ entry }) => entry));
    return reads.map((read) => (isLive(read.entry) ? read : { ...read, entry: undefined }));
  }

  /** @returns a test for the entries that a stale read may return @throws KvError `TOO_STALE` */
  async #unexpired(
    entries: readonly (Entry | undefined)[],
  ): Promise<(entry: Entry | undefined) => boolean> {
    const nowMs = this.#clock.nowMs();
    let hiddenMs = 0;
    for (const entry of entries) {
      if (endOf(entry) > nowMs) this.#clock.assertUnexpired(entry?.expiresAtMs);
      else hiddenMs = Math.max(hiddenMs, endOf(entry));
    }
    if (hiddenMs > 0) await this.#clock.rememberExpiry(hiddenMs);
    return (entry) => endOf(entry) > nowMs;
  }
}

function firstExpiryOf(reads: readonly ReadEntry[]): number {
  let firstMs = Infinity;
  for (const { entry } of reads) firstMs = Math.min(firstMs, endOf(entry));
  return firstMs;
}

function endOf(entry: Entry | undefined): number {
  return entry?.expiresAtMs ?? Infinity;
}

function notExpiredYet(): KvError {
  const message = "a key is due to expire, and the shard did not confirm that before the deadline";
  return new KvError({ code: "TIMED_OUT", message });
}
