/**
 * Runs a write to a quorum keyspace, which has no leader and no log (docs/internals/quorum.md).
 *
 * Terms:
 * - The **holders** of a key are the replicas of its shard. The holder that runs this code is the
 *   write's **coordinator**. A write waits for **W** nodes, and a read for **R**.
 * - A **dot** identifies one written value, by an **actor** (`actors.ts`) and that actor's counter.
 * - A **context** has the highest known counter of each actor, and **covers** the dots up to it.
 * - A **record** is a key's context and its **siblings**: the values that no write has replaced.
 *   Merging two records drops each value that one of them covers and no longer has.
 * - A **hint** is a copy of a record for a holder that missed the write, to be delivered later.
 *   In a sloppy keyspace, a **fallback** is a node outside the holders that stores the hint.
 * - The map's **fence** is the oldest map epoch under which nodes still accept operations.
 *
 * Invariants:
 * 1. A write replaces exactly the values that its context covers, and no clock decides that.
 *    Without a client's context, the coordinator first reads the holders' (`readVersions`).
 * 2. A write succeeds only when W distinct nodes have synced it. A fallback's hint counts toward
 *    W, and a hint that the coordinator keeps does not.
 * 3. Until the dot is assigned, a failure means that the write was not applied. After that its
 *    outcome is unknown, because a single stored copy can still spread to all holders.
 * 4. The coordinator assigns a write's dot once. If a peer refuses the epoch, it sends the stored
 *    record again under the new map, since a second dot could outlive a delete of the first.
 *
 * Example: nodes A, B and C hold a key, and W is 2. The record has the value "x" with dot A:1.
 * Two clients read it, and each gets the context {A:1}.
 * 1. One writes "y" through A, which drops "x" and assigns A:2. A syncs the record while it sends
 *    it to B and C, and responds when any two of the three have synced it.
 * 2. Meanwhile the other writes "z" through B, which drops "x" and assigns B:1.
 * 3. Neither context covers the other's dot, so each holder merges the two records into the
 *    siblings "y" and "z", with the context {A:2, B:1}.
 * 4. A read returns both values and that context. A write with that context replaces both.
 *
 * If C is down, A and B each keep a hint for it, and deliver it when C returns.
 */

import {
  EMPTY,
  EMPTY_CONTEXT,
  merge,
  mergeContexts,
  remove,
  type VersionVector,
  write,
} from "@titan/versions";
import { KvError } from "../../model/kv/kv-error.js";
import type { QuorumSettings } from "../../model/map/cluster-map.js";
import { takeMemory } from "../../model/memory-budget.js";
import type { Deadline } from "../../model/request-scope.js";
import { withUnknownOutcome } from "../../routing/attempts.js";
import { isStaleEpoch } from "./epochs.js";
import type { QuorumParts } from "./quorum-parts.js";
import { readVersions } from "./quorum-reads.js";
import { type QuorumRecord, type QuorumValue, valueBytesOf } from "./record-codec.js";
import type { CopyListener } from "./replica-calls.js";
import { checkSiblings, expiryTime, isLive, isSameWrite } from "./siblings.js";
import { RECORD_KEY_HEADER_BYTES } from "./store-keys.js";
import {
  acrossEpochs,
  quorumFailure,
  type Requirement,
  requirementsOf,
  Tally,
  unmet,
} from "./tally.js";
import { growthOfWrite } from "./write-quota.js";

export interface QuorumWrite {
  readonly storeKey: Uint8Array;
  /**
   * The context that the writer has read. Without it, the write replaces the values that R holders
   * have.
   */
  readonly seen: VersionVector | undefined;
  /** The values to write: none for a delete, and possibly several for a restore. */
  readonly values: readonly QuorumValue[];
  readonly levels: QuorumSettings;
  /** For a restore, the epoch at which the write was admitted. A later fence refuses the write. */
  readonly admittedAt?: number | undefined;
  /** Collects the attempts to store the write on its holders. */
  readonly copies?: Promise<void>[];
}

export interface WriteResult {
  readonly record: QuorumRecord;
  readonly existed: boolean;
}

/** One attempt to store a record on W nodes, under one epoch. */
class WriteRound implements CopyListener {
  readonly #parts: QuorumParts;
  readonly #storeKey: Uint8Array;
  readonly #epoch: number;
  readonly #copies: Promise<void>[] | undefined;
  readonly #holders: readonly number[];
  readonly #requirements: readonly Requirement[];
  /** The holders that are reachable or have a fallback. */
  readonly #covered: number[] = [];
  /** The unused fallbacks. Each is used once, so that acknowledgements come from distinct nodes. */
  readonly #fallbacks: number[];
  #record: QuorumRecord = EMPTY;
  #tally: Tally | undefined;
  #unanswered = 0;
  #onAllAnswered: (() => void) | undefined;

  /** @throws KvError if too few nodes are reachable */
  constructor(parts: QuorumParts, { storeKey, levels, copies }: QuorumWrite) {
    const { calls, placement } = parts;
    const place = placement.of(storeKey);
    this.#parts = parts;
    this.#storeKey = storeKey;
    this.#copies = copies;
    this.#epoch = parts.epochs.current;
    this.#holders = place.holders;
    this.#requirements = requirementsOf(place, levels.w, levels.r);
    const isSloppy = levels.sloppy && levels.w !== "all";
    this.#fallbacks = isSloppy
      ? placement.fallbacks(place).filter((node) => calls.isReachable(node))
      : [];
    let spare = this.#fallbacks.length;
    for (const node of place.holders)
      if (calls.isReachable(node) || spare-- > 0) this.#covered.push(node);
    const missing = unmet(this.#requirements, this.#covered);
    if (missing !== undefined) throw quorumFailure(missing, this.#covered);
  }

  /** @param synced resolves when `record` is durable on this node */
  run(record: QuorumRecord, synced: Promise<void>, timeoutMs: number): Promise<void> {
    const { calls, clock, peers, self } = this.#parts;
    const tally = new Tally(this.#requirements, this.#covered, clock, timeoutMs, peers.pacer.end);
    const deferred = peers.pacer.begin(this.#requirements, this.#covered);
    this.#tally = tally;
    this.#record = record;
    this.#unanswered = this.#holders.length;
    this.#copies?.push(new Promise((resolve) => (this.#onAllAnswered = resolve)));
    const request = { hintFor: 0, storeKey: this.#storeKey, record };
    for (const holder of this.#holders) {
      if (!calls.isReachable(holder)) this.onFailed(undefined, holder);
      else if (holder !== self)
        peers.send(holder, this.#epoch, request, this, deferred.includes(holder));
      else
        synced.then(
          () => this.onStored(self),
          (error: unknown) => this.onFailed(error, self),
        );
    }
    return tally.done;
  }

  onStored(holder: number): void {
    const { peers, self } = this.#parts;
    const tally = this.#tally as Tally;
    if (holder !== self) peers.pacer.acknowledged(holder, !tally.isSettled);
    tally.succeed(holder);
    this.#countAnswer();
  }

  onFailed(error: unknown, holder: number): void {
    this.#handOff(this.#tally as Tally, holder, this.#record, error);
    this.#countAnswer();
  }

  #countAnswer(): void {
    this.#unanswered -= 1;
    if (this.#unanswered === 0) this.#onAllAnswered?.();
  }

  /**
   * Stores a hint for a holder that missed the write. The hint goes to a fallback, where it counts
   * toward W. If no fallback is left, this node keeps the hint, and it does not count.
   */
  #handOff(tally: Tally, holder: number, record: QuorumRecord, error: unknown): void {
    const fallback = isStaleEpoch(error) ? undefined : this.#fallbacks.shift();
    if (fallback === undefined) {
      tally.fail(holder, error);
      // If the hint is refused, anti-entropy repairs the holder later.
      this.#hintHere(holder).catch(() => undefined);
      return;
    }
    this.#parts.peers
      .replicate(fallback, this.#epoch, this.#storeKey, record, { hintFor: holder })
      .then(
        () => tally.succeed(holder),
        (next: unknown) => this.#handOff(tally, holder, record, next),
      );
  }

  /**
   * Stores a hint on this node. The record is read again, because the fence may have been raised
   * since the round began.
   */
  async #hintHere(holder: number): Promise<void> {
    const { local, placement, self, store } = this.#parts;
    if (holder === self || !placement.of(this.#storeKey).holders.includes(holder)) return;
    local.assertHolder(this.#storeKey);
    await local.hint(holder, this.#storeKey, store.latest(this.#storeKey) ?? EMPTY);
  }
}

export function writeQuorum(
  parts: QuorumParts,
  request: QuorumWrite,
  deadline: Deadline,
): Promise<WriteResult> {
  const growth = () => growthOfWrite(parts.store, request);
  const isPut = request.values.length > 0;
  const room = isPut ? parts.reserveQuota?.(request.storeKey, growth, deadline.scope()) : undefined;
  if (room === undefined) return runWrite(parts, request, deadline);
  return room.then((release) => {
    const copies: Promise<void>[] = [];
    // Each holder computes quota usage from its own records, so keep the reservation until all holders
    // have responded.
    return runWrite(parts, { ...request, copies }, deadline).finally(() => {
      void Promise.allSettled(copies).then(release);
    });
  });
}

async function runWrite(
  parts: QuorumParts,
  request: QuorumWrite,
  deadline: Deadline,
): Promise<WriteResult> {
  const { storeKey, levels } = request;
  const found =
    request.seen === undefined ? await readVersions(parts, storeKey, levels, deadline) : EMPTY;
  const { leftMs } = deadline;
  if (leftMs <= 0) throw deadline.timedOut("the write did not start");
  if (request.admittedAt !== undefined) parts.epochs.check(request.admittedAt);
  parts.local.assertHolder(storeKey);
  const round = new WriteRound(parts, request);
  let existed = false;
  const { record, synced } = parts.store.originate(
    storeKey,
    request.seen ?? found.context,
    (before, actor) => {
      const nowMs = expiryTime(parts.clusterClock);
      const known = found === EMPTY ? before : merge(before, found);
      existed = known.siblings.some(({ value }) => isLive(value, nowMs));
      const seen = request.seen ?? mergeContexts(before.context, found.context);
      let after = remove(before, seen);
      for (const value of request.values) {
        const isRetry = after.siblings.some((sibling) => isSameWrite(sibling.value, value));
        if (!isRetry) after = write(after, EMPTY_CONTEXT, actor, value);
      }
      // The write holds the stored values until they are replaced on disk and sent on.
      takeMemory(deadline.memory, valueBytesOf(before));
      if (request.values.length > 0 && after !== before) admit(parts, request, before, after);
      return after;
    },
  );
  if (record.context.size === 0) parts.local.noteEmptyDelete(storeKey);
  try {
    await round.run(record, synced, leftMs);
  } catch (error) {
    if (!isStaleEpoch(error)) throw toUnknown(error);
    await acrossEpochs(deadline, () => resend(parts, request, record, deadline)).catch(
      (again: unknown) => {
        throw toUnknown(again);
      },
    );
  }
  return { record, existed };
}

/**
 * Marks an error's outcome as unknown. A stale-epoch error also loses its metadata, so that callers do
 * not start the write a second time.
 */
function toUnknown(error: unknown): unknown {
  if (!(error instanceof KvError)) return error;
  return withUnknownOutcome(
    isStaleEpoch(error) ? new KvError({ code: error.code, message: error.message }) : error,
  );
}

/**
 * Sends a write again after its epoch was refused. It sends the currently stored record, because the
 * earlier copy could revive a value whose tombstone has been garbage-collected since.
 */
async function resend(
  parts: QuorumParts,
  request: QuorumWrite,
  written: QuorumRecord,
  deadline: Deadline,
): Promise<void> {
  const { store } = parts;
  const record = store.latest(request.storeKey) ?? EMPTY;
  if (merge(record, written) !== record) {
    throw new KvError({
      code: "QUORUM_UNAVAILABLE",
      message: "the key's replicas changed during the write",
    });
  }
  const round = new WriteRound(parts, request);
  const synced = store.update(request.storeKey, (same) => same);
  // The round ignores this node if it is no longer a holder.
  synced.catch(() => undefined);
  await round.run(record, synced, deadline.leftMs);
}

function admit(
  parts: QuorumParts,
  { storeKey, seen, admittedAt }: QuorumWrite,
  before: QuorumRecord,
  after: QuorumRecord,
): void {
  // A restore brings back all the siblings that a key had, whatever the limits are now.
  if (seen !== undefined && admittedAt === undefined)
    checkSiblings(before, after, parts.settings, expiryTime(parts.clusterClock));
  parts.local.assertRoom(after);
  const keys = before.siblings.length === 0 ? 1 : 0;
  const bytes =
    valueBytesOf(after) - valueBytesOf(before) + keys * (storeKey.length - RECORD_KEY_HEADER_BYTES);
  parts.admit?.(storeKey, { keys, bytes });
}
