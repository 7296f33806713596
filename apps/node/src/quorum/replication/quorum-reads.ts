/** Reads a key from its holders, answers at the quorum, and repairs the stale ones. */

import { EMPTY, merge } from "@titan/versions";
import { KvError } from "../../model/kv/kv-error.js";
import type { QuorumSettings } from "../../model/map/cluster-map.js";
import { noMemory, type ReadMemory } from "../../model/memory-budget.js";
import type { Deadline } from "../../model/request-scope.js";
import { isStaleEpoch } from "./epochs.js";
import type { Place } from "./placement.js";
import type { QuorumParts } from "./quorum-parts.js";
import { NO_BYTES, type QuorumRecord, valueBytesOf } from "./record-codec.js";
import {
  acrossEpochs,
  limitToReachable,
  overlaps,
  type Requirement,
  requirementsOf,
  Tally,
  unmet,
} from "./tally.js";

/** The merged responses to one read. */
class Read {
  merged: QuorumRecord = EMPTY;
  /** Whether a record was dropped for lack of memory. */
  isShort = false;
  readonly #parts: QuorumParts;
  readonly #storeKey: Uint8Array;
  readonly #epoch: number;
  /** Without values, nothing can be repaired. */
  readonly #omitValues: boolean;
  readonly #copies = new Map<number, QuorumRecord>();

  constructor(parts: QuorumParts, storeKey: Uint8Array, omitValues: boolean) {
    this.#parts = parts;
    this.#storeKey = storeKey;
    this.#epoch = parts.epochs.current;
    this.#omitValues = omitValues;
  }

  /** @param sources for each holder, the node that responds for it */
  run(
    requirements: readonly Requirement[],
    sources: ReadonlyMap<number, number>,
    timeoutMs: number,
    memory?: ReadMemory,
  ): Promise<void> {
    const { clock, local, peers, self } = this.#parts;
    const tally = new Tally(requirements, [...sources.keys()], clock, timeoutMs);
    let known: QuorumRecord | undefined;
    const onRecord = (holder: number, record: QuorumRecord): void => {
      // After the answer, a record only passes through to repair the others.
      const isNew = record !== known && !tally.isSettled;
      this.isShort ||= isNew && memory?.take(valueBytesOf(record)) === false;
      if (this.isShort) return tally.fail(holder, noMemory());
      this.#add(sources.get(holder) === holder ? holder : undefined, record);
      tally.succeed(holder);
    };
    const onError = (holder: number, error: unknown): void => {
      if (error instanceof KvError && error.code === "CORRUPT") this.#add(holder, EMPTY);
      tally.fail(holder, error);
    };
    try {
      if (sources.has(self)) onRecord(self, local.read(this.#storeKey));
    } catch (error) {
      onError(self, error);
    }
    known = this.merged;
    const options = { known, omitValues: this.#omitValues };
    for (const [holder, node] of sources) {
      if (holder === self) continue;
      if (this.isShort) {
        tally.fail(holder, noMemory());
        continue;
      }
      peers.read(node, this.#epoch, this.#storeKey, options).then(
        (record) => onRecord(holder, record),
        (error: unknown) => onError(holder, error),
      );
    }
    return tally.done;
  }

  #add(holder: number | undefined, record: QuorumRecord): void {
    this.merged = merge(this.merged, this.#omitValues ? versionsOf(record) : record);
    if (this.#omitValues) return;
    if (holder !== undefined) this.#copies.set(holder, record);
    const { peers, stats } = this.#parts;
    for (const [node, copy] of this.#copies) {
      if (copy === this.merged || merge(copy, this.merged) === copy) continue;
      this.#copies.set(node, this.merged);
      peers.replicate(node, this.#epoch, this.#storeKey, this.merged).then(
        () => (stats.readRepairs += 1),
        // Anti-entropy covers a failed repair.
        () => undefined,
      );
    }
  }
}

/** A write id is a view of the stored record, so it would keep the values in memory too. */
function versionsOf({ context, siblings }: QuorumRecord): QuorumRecord {
  return {
    context,
    siblings: siblings.map(({ dot, value }) => ({
      dot,
      value: { ...value, value: NO_BYTES, writeId: NO_BYTES },
    })),
  };
}

/** Uses as few fallbacks as possible, so that an empty one cannot outrun a holder. */
function sourcesOf(
  { calls, placement }: QuorumParts,
  place: Place,
  { r, sloppy }: QuorumSettings,
  requirements: readonly Requirement[],
): Map<number, number> {
  const sources = new Map<number, number>();
  for (const node of place.holders) if (calls.isReachable(node)) sources.set(node, node);
  if (!sloppy || r === "all" || sources.size === 0 || sources.size === place.holders.length)
    return sources;
  for (const fallback of placement.fallbacks(place)) {
    const holder = unmet(requirements, [...sources.keys()])?.nodes.find(
      (node) => !sources.has(node),
    );
    if (holder === undefined) break;
    if (calls.isReachable(fallback)) sources.set(holder, fallback);
  }
  return sources;
}

export function readQuorum(
  parts: QuorumParts,
  storeKey: Uint8Array,
  levels: QuorumSettings,
  deadline: Deadline,
): Promise<QuorumRecord> {
  return acrossEpochs(deadline, async () => {
    const place = parts.placement.of(storeKey);
    const requirements = requirementsOf(place, levels.r, levels.w);
    const read = new Read(parts, storeKey, false);
    const sources = sourcesOf(parts, place, levels, requirements);
    try {
      await read.run(requirements, sources, deadline.leftMs, deadline.memory);
    } catch (error) {
      throw read.isShort ? noMemory() : error;
    }
    return read.merged;
  });
}

/**
 * Finds the versions that a write without a context replaces. If R and W do not overlap, seeing all
 * of them is not guaranteed anyway, so missing replicas do not fail the write.
 */
export function readVersions(
  parts: QuorumParts,
  storeKey: Uint8Array,
  levels: QuorumSettings,
  deadline: Deadline,
): Promise<QuorumRecord> {
  return acrossEpochs(deadline, async () => {
    const place = parts.placement.of(storeKey);
    const isRequired = overlaps(place, levels.r, levels.w);
    const strict = requirementsOf(place, levels.r, levels.w);
    const requirements = isRequired ? strict : limitToReachable(strict, parts.calls);
    // The write itself reads the local record.
    if (unmet(requirements, [parts.self]) === undefined) return EMPTY;
    const timeoutMs = isRequired
      ? deadline.leftMs
      : Math.min(deadline.leftMs / 2, 1.5 * parts.settings.heartbeatInterval);
    const read = new Read(parts, storeKey, true);
    try {
      await read.run(requirements, sourcesOf(parts, place, levels, requirements), timeoutMs);
    } catch (error) {
      if (isRequired || isStaleEpoch(error)) throw error;
    }
    return read.merged;
  });
}
