/**
 * Makes reads wait for the write locks of prepared transactions.
 *
 * A *part* is one shard's share of a two-phase commit, and its *ticket* is the revision at which it was
 * prepared. Its transaction may already have committed on another shard, so a read of a key that the
 * part writes must wait. A part that is prepared after the read began also commits after that, so the
 * read ignores it and cannot starve. A *footprint* is the set of keys and ranges that a read covers.
 */

import { AFTER_ALL_KEYS } from "@titan/kv-common";
import type { RaftGroup } from "@titan/raft";
import { toMapKey } from "../model/kv/keyspace.js";
import { isStepFull } from "../model/kv/limits.js";
import { toRevision } from "../model/kv/requests.js";
import type { Deadline } from "../model/request-scope.js";
import { rangeFootprint } from "./commands/footprints.js";
import type { LockWaits } from "./lock-waits.js";
import { lockTimeout } from "./replica-errors.js";
import type { ShardMachine } from "./shard-machine.js";
import type { Freshness, ShardPage, ShardRange } from "./shard-replica.js";
import { beforeOverdueLock } from "./state/lock-cut.js";
import { covers, type Footprint, lockName } from "./state/lock-index.js";
import { dueOf, EXPIRY_PREFIX } from "./state/system-keys.js";

/** While a read waits, a follower asks its leader to announce commits at once, for this long. */
const EXPECTING_MS = 500;
const ALL_KEYS: Footprint = {
  keys: new Map(),
  spans: [{ from: "", to: AFTER_ALL_KEYS }],
  writesSpans: false,
};
const ALL_CHANGES = { changes: Infinity, bytes: Infinity } as const;

export class LockedReads {
  readonly #group: RaftGroup;
  readonly #machine: ShardMachine;
  readonly #waits: LockWaits;

  constructor(group: RaftGroup, machine: ShardMachine, waits: LockWaits) {
    this.#group = group;
    this.#machine = machine;
    this.#waits = waits;
  }

  concerns(freshness: Freshness): boolean {
    return this.#machine.hasLocks && this.#horizon(freshness) > 0;
  }

  /** Calls `read` synchronously at a moment when no lock blocks it. */
  async whenFree<Result>(
    footprint: Footprint,
    freshness: Freshness,
    deadline: Deadline,
    read: () => Result,
  ): Promise<Result> {
    const revision = this.#horizon(freshness);
    while (this.#isBlocked(footprint, revision)) await this.#wait(footprint, revision, deadline);
    return read();
  }

  /** A revision that includes the writes of every transaction that may have committed by now. */
  currentRevision(range: ShardRange | undefined, deadline: Deadline): Promise<number> {
    const footprint = range === undefined ? ALL_KEYS : rangeFootprint(range, false);
    return this.whenFree(footprint, { type: "linearizable" }, deadline, () => {
      const { refusal, revision } = this.#machine;
      if (refusal !== undefined) throw refusal;
      return revision;
    });
  }

  /**
   * @returns a function that tells whether a subrange of `range` was locked at the time of this call,
   *   or undefined if nothing in `range` is locked
   */
  locksIn(range: ShardRange, freshness: Freshness): ((part: ShardRange) => boolean) | undefined {
    if (!this.concerns(freshness)) return undefined;
    const { prepared, nowMs } = this.#machine;
    const locks = prepared?.blockersOf(
      rangeFootprint(range, false),
      nowMs,
      this.#horizon(freshness),
    );
    return locks && ((part) => locks(rangeFootprint(part, false)));
  }

  /** Reads a page, and waits only for the locks in the part of the range that it covers. */
  async page(
    range: ShardRange,
    freshness: Freshness,
    deadline: Deadline,
    read: () => Promise<ShardPage>,
  ): Promise<ShardPage> {
    const machine = this.#machine;
    const revision = this.#horizon(freshness);
    const whole = rangeFootprint(range, false);
    for (;;) {
      // Capture the locks first, since they may be released while a long page is read from the
      // state that had them.
      const locks = machine.prepared?.blockersOf(whole, machine.nowMs, revision);
      const page = await read();
      const covered = rangeFootprint(coveredBy(page, range), false);
      if (locks?.(covered) !== true) return page;
      if (this.#isBlocked(covered, revision)) await this.#wait(covered, revision, deadline);
    }
  }

  /**
   * Reads the candidate keys for a `take` call, but stops at the first lock whose coordinator is
   * overdue. A final entry with revision 0 represents that lock.
   * @returns undefined if the range has no such lock
   */
  untilOverdueLock(
    range: ShardRange,
    nowMs: number,
    read: (range: ShardRange) => Promise<ShardPage>,
  ): Promise<ShardPage> | undefined {
    const { prepared } = this.#machine;
    const cut = prepared && beforeOverdueLock(prepared, range, nowMs);
    if (cut === undefined) return undefined;
    const key = range.reverse ? cut.from : cut.to;
    const lock = { key, value: new Uint8Array(0), revision: toRevision(0), expiresAtMs: undefined };
    return read(cut).then((page) =>
      page.isMore ? page : { ...page, entries: [...page.entries, lock] },
    );
  }

  /** Whether all of `footprint` is as it was at `revision`, with no write pending. */
  isUnchanged(footprint: Footprint, revision: number): boolean {
    const machine = this.#machine;
    if (this.#isBlocked(footprint, Infinity) || this.#mayHaveExpired(footprint)) return false;
    if (machine.latestChange <= revision) return true;
    // Use the history: comparing the keys' revisions would miss a key that was created and deleted.
    const history = machine.history.read(revision, machine.revision, ALL_CHANGES, () => undefined);
    if (history.type === "compacted") return false;
    return !history.changes.some(({ keyspace, key }) => covers(footprint, lockName(keyspace, key)));
  }

  /** Checks for expired keys separately, since the history shows an expiry only after the removal. */
  #mayHaveExpired(footprint: Footprint): boolean {
    const { db, nowMs, state } = this.#machine;
    if (!state.hasDueKeys) return false;
    let count = 0;
    for (const key of db.keysSync({ prefix: EXPIRY_PREFIX })) {
      const { expiresAtMs, storeKey } = dueOf(key);
      if (expiresAtMs > nowMs) break;
      count += 1;
      if (isStepFull(count, 0) || covers(footprint, toMapKey(storeKey))) return true;
    }
    return false;
  }

  /**
   * Returns the highest ticket for which a read must wait. A stale read of any age waits only up to
   * `atLeast`. That covers the client's own commits, whose responses give their tickets as revisions.
   */
  #horizon(freshness: Freshness): number {
    const isAnyAge = freshness.type === "stale" && freshness.maxStalenessMs === 0;
    return isAnyAge ? freshness.atLeast : this.#machine.revision;
  }

  #isBlocked(footprint: Footprint, through: number): boolean {
    const { prepared, nowMs } = this.#machine;
    return prepared?.blocks(footprint, nowMs, through) === true;
  }

  #wait(footprint: Footprint, through: number, deadline: Deadline): Promise<void> {
    this.#group.expectCommits(EXPECTING_MS);
    this.#waits.report(footprint, (part) => this.#isBlocked(part, through));
    return new Promise((resolve, reject) => {
      const stop = this.#waits.begin(0, deadline.scope(), () => {
        end();
        const { prepared, nowMs } = this.#machine;
        reject(lockTimeout(prepared?.awaitedHome(footprint, nowMs, through)));
      });
      const unsubscribe = this.#waits.onUnlock(() => {
        if (this.#isBlocked(footprint, through)) return;
        end();
        resolve();
      });
      const end = (): void => {
        stop();
        unsubscribe();
      };
    });
  }
}

/** Returns the part of `range` that a page covers. */
export function coveredBy(
  { entries, isMore }: Pick<ShardPage, "entries" | "isMore">,
  range: ShardRange,
): ShardRange {
  const last = entries.at(-1)?.key;
  if (!isMore || last === undefined) return range;
  if (range.reverse) return { ...range, from: last, afterFrom: false };
  return { ...range, to: Buffer.concat([last, Uint8Array.of(0)]) };
}
