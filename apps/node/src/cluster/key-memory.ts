/**
 * Estimates the memory that the keys of this node's replicas take. A shard's leader checks it
 * before it proposes, so that a replica never refuses what the others have applied.
 */
import { totalmem } from "node:os";
import type { Clock } from "@titan/bitcask";

interface KeyHolder {
  readonly keydirBytes: number;
  status(): { readonly keys: number; readonly liveBytes: number };
}

/** How long an estimate is reused. */
const LOOK_MS = 1_000;
/** What an empty store reserves, most of it untouched. */
const EMPTY_STORE_BYTES = 4 * 1024 * 1024;
/** The size of a key's slot in the index. Key bytes beyond 16 lie elsewhere, and are freed. */
const PLACE_BYTES = { usual: 64, least: 40 };
/** The share of the memory for keys. The rest is for requests, caches, the log and the system. */
const SHARE = 0.5;

export class KeyMemory {
  readonly maxBytes: number;
  readonly #clock: Clock;
  readonly #replicas: () => readonly KeyHolder[];
  /** The most keys that each replica was seen with. */
  readonly #places = new WeakMap<KeyHolder, number>();
  #usedBytes = 0;
  #lookedMs = -Infinity;

  constructor(clock: Clock, replicas: () => readonly KeyHolder[], maxBytes: number) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.maxBytes = maxBytes;
  }

  /** An estimate that is at most a second old. */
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

  /** Tables do not shrink, but the slots of deleted keys are reused and so count as free. */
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
 * The default of `--max-key-memory`.
 * @param constrainedBytes the container's limit; 0 or beyond all memory when there is none
 */
export function usualKeyMemory(
  totalBytes = totalmem(),
  constrainedBytes = process.constrainedMemory(),
): number {
  const isBound = constrainedBytes > 0 && constrainedBytes < totalBytes;
  return Math.floor(SHARE * (isBound ? constrainedBytes : totalBytes));
}
