/**
 * Answers a batch of a selection's probes (see `selection.ts` in kv-common) on this node's shards,
 * either as they are now or as a snapshot has them.
 */

import { type Probe, type Probed, workOf } from "@titan/kv-common";
import { keyspacePrefix, toMapKey } from "../model/kv/keyspace.js";
import { checkScope, type Deadline } from "../model/request-scope.js";
import { sleep, type Timers } from "../model/waiting.js";
import type { ProbedShard, ShardRange } from "./shard-replica.js";
import { storeRange } from "./state/buffered-store.js";
import { dueOf, EXPIRY_PREFIX } from "./state/system-keys.js";
import { isInside } from "./store/overlay-view.js";
import type { StoreReader } from "./store/shard-store.js";
import { probeStore } from "./store/store-probes.js";

/** A selection yields to the event loop after this much time or work, whichever comes first. */
const SLICE = { ms: 4, work: 1_000_000 };
/** The clock is read once for this much work. */
const WORK_PER_READING = 4096;
/** The most bytes of keys in the answers to one batch. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024;
/** With more due keys than this, a shard is assumed to have one in every range. */
const MAX_DUE_KEYS = 256;

/** Divides the work of one request into slices, between which other calls run. */
export class ProbeSlices {
  readonly #clock: Timers;
  readonly #deadline: Deadline;
  #startMs: number;
  #work = 0;
  #workAtReading = 0;

  constructor(clock: Timers, deadline: Deadline) {
    this.#clock = clock;
    this.#deadline = deadline;
    this.#startMs = clock.monotonicMs();
  }

  /** @returns a promise if a pause is due. It rejects if the request has ended. */
  spend(work: number): Promise<void> | undefined {
    this.#work += work;
    if (this.#work - this.#workAtReading < WORK_PER_READING) return undefined;
    this.#workAtReading = this.#work;
    return this.#work >= SLICE.work ? this.#pause() : this.pauseIfDue();
  }

  /** As `spend`, after work of an unknown amount. */
  pauseIfDue(): Promise<void> | undefined {
    return this.#clock.monotonicMs() - this.#startMs >= SLICE.ms ? this.#pause() : undefined;
  }

  async #pause(): Promise<void> {
    await sleep(this.#clock, 0);
    checkScope(this.#deadline.scope());
    this.#startMs = this.#clock.monotonicMs();
    this.#work = 0;
    this.#workAtReading = 0;
  }
}

/**
 * @param range contains all probes, and gives their keyspace and direction
 * @returns undefined if the caller has to scan the records instead
 */
export async function probeShards(
  shardOf: (shard: number) => ProbedShard,
  range: ShardRange,
  probes: readonly Probe[],
  slices: ProbeSlices,
): Promise<Probed[] | undefined> {
  const prefix = toMapKey(keyspacePrefix(range.keyspace));
  const answers: Probed[] = [];
  const shards = new Set<number>();
  let bytes = 0;
  for (const probe of probes) {
    const { shard, head, from, to, limit, passes } = probe;
    const stored = { head: prefix + head, from, to, limit, passes };
    const probed = probeStore(shardOf(shard).keys(), stored, range.reverse);
    if (probed === undefined) return undefined;
    for (const { length } of probed.tails) bytes += length;
    if (bytes > MAX_BATCH_BYTES) return undefined;
    answers.push(probed);
    shards.add(shard);
    const pause = slices.spend(workOf(probe, probed));
    if (pause !== undefined) await pause;
  }
  return shards.values().some((shard) => shardOf(shard).mayHaveDueKey(range)) ? undefined : answers;
}

/** Whether the index of expiries may have a key of `range` whose time has run out at `nowMs`. */
export function listsDueKey(store: StoreReader, range: ShardRange, nowMs: number): boolean {
  let count = 0;
  for (const entry of store.keysSync({ prefix: EXPIRY_PREFIX })) {
    const { expiresAtMs, storeKey } = dueOf(entry);
    if (expiresAtMs > nowMs) break;
    if (++count > MAX_DUE_KEYS || isInside(storeKey, storeRange(range))) return true;
  }
  return false;
}
