/**
 * Memory that the keys of this node's replicas take, and how much they may. The node that leads a shard asks before it
 * proposes a write, so that a replica never refuses what the others have applied.
 */
import { totalmem } from "node:os";
import type { Clock } from "@titan/bitcask";

/** What is asked of a replica. */
interface KeyHolder {
  readonly keydirBytes: number;
  status(): { readonly keys: number; readonly liveBytes: number };
}

/** Between two looks at the stores. */
const LOOK_MS = 1_000;
/** What a store takes before there is a key in it, most of it untouched. */
const EMPTY_STORE_BYTES = 4 * 1024 * 1024;
/** Of a key's place in the tables of a store. What it has beyond 16 bytes lies elsewhere, and is given back. */
const PLACE_BYTES = { usual: 64, least: 40 };
/** Of the machine's memory, or the container's: the rest is for requests, caches, the log's index, and the system. */
const SHARE = 0.5;

export class KeyMemory {
  readonly maxBytes: number;
  readonly #clock: Clock;
  readonly #replicas: () => readonly KeyHolder[];
  /** The most keys that each was seen with. */
  readonly #places = new WeakMap<KeyHolder, number>();
  #usedBytes = 0;
  #lookedMs = -Infinity;

  constructor(clock: Clock, replicas: () => readonly KeyHolder[], maxBytes: number) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.maxBytes = maxBytes;
  }

  /** About: as of the last second. */
  get usedBytes(): number {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#lookedMs < LOOK_MS) return this.#usedBytes;
    this.#lookedMs = nowMs;
    this.#usedBytes = 0;
    for (const replica of this.#replicas()) this.#usedBytes += this.#usedBy(replica);
    return this.#usedBytes;
  }

  get isFull(): boolean {
    return this.usedBytes >= this.maxBytes;
  }

  /** Tables do not shrink: the places of deleted keys go to the next ones, and so count as room. */
  #usedBy(replica: KeyHolder): number {
    const { keydirBytes } = replica;
    if (keydirBytes <= EMPTY_STORE_BYTES) return 0;
    const { keys, liveBytes } = replica.status();
    // A snapshot may have brought a smaller store.
    const mostPlaces = Math.floor(keydirBytes / PLACE_BYTES.least);
    const places = Math.max(keys, Math.min(this.#places.get(replica) ?? 0, mostPlaces));
    this.#places.set(replica, places);
    const takenBytes = keydirBytes - EMPTY_STORE_BYTES - (places - keys) * PLACE_BYTES.usual;
    // Keys may have come and gone unseen; those that are left are no longer than their records.
    return Math.max(0, Math.min(takenBytes, keys * PLACE_BYTES.usual + liveBytes));
  }
}

/**
 * What keys may take where nothing is said.
 * @param constrainedBytes the bound of the container, as Node.js reads it from the control group: 0 or beyond all memory
 *   when there is none
 */
export function usualKeyMemory(
  totalBytes = totalmem(),
  constrainedBytes = process.constrainedMemory(),
): number {
  const isBound = constrainedBytes > 0 && constrainedBytes < totalBytes;
  return Math.floor(SHARE * (isBound ? constrainedBytes : totalBytes));
}
