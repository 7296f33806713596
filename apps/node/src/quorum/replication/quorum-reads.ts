/**
 * Runs a quorum read. It asks the key's replicas (its *holders*), returns their merged record as soon
 * as R of them have responded, and sends that record to the stale ones (read repair). In a sloppy
 * quorum, another node, a *fallback*, may respond in place of an unreachable holder.
 */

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
  /** Whether only versions are read. Such a read cannot repair stale holders. */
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
      // A record that arrives after the quorum is used only for read repair, so it reserves no memory.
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
      if (sources.has(self)) onRecord(self, local.read(this.#storeKey, this.#omitValues));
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
        // If the read repair fails, anti-entropy repairs the replica later.
        () => undefined,
      );
    }
  }
}

/** Strips the values. Write IDs go too, since they are views of the buffer that holds the values. */
function versionsOf({ context, siblings }: QuorumRecord): QuorumRecord {
  return {
    context,
    siblings: siblings.map(({ dot, value }) => ({
      dot,
      value: { ...value, value: NO_BYTES, writeId: NO_BYTES },
    })),
  };
}

/**
 * Chooses the node to ask for each holder. It uses as few fallbacks as possible, so that a fallback
 * without the record cannot complete the quorum before a reachable holder responds.
 */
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
