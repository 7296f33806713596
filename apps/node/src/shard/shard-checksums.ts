/**
 * Computes the digests by which an audit compares a shard's replicas. When a replica applies a checksum
 * command, it hashes a frozen view of its store at that log index. Digests are computed in the
 * background, one at a time, in short *slices* with pauses between them.
 */

import { createHash } from "node:crypto";
import type { Clock } from "@titan/platform";
import { sleep } from "../model/waiting.js";
import type { StoreView } from "./store/shard-store.js";

export interface ShardChecksum {
  readonly sha256: string;
  /** The index of the checksum command. The digest covers the state up to this index. */
  readonly index: number;
  /** How long the slices took together. */
  readonly busyMs: number;
}

type DigestClock = Pick<Clock, "schedule" | "monotonicMs">;

const KEPT = 8;

export class ShardChecksums {
  readonly #clock: DigestClock;
  readonly #byIndex = new Map<
    number,
    { readonly view: StoreView; readonly done: Promise<ShardChecksum | undefined> }
  >();
  #last: Promise<unknown> = Promise.resolve();

  constructor(clock: DigestClock) {
    this.#clock = clock;
  }

  /** Queues the digest of `view`, the state as of `index`, and releases the view when it is done. */
  begin(index: number, view: StoreView): void {
    const done = this.#last.then(() => this.#digest(index, view));
    // A failure goes to whoever asks for that digest, and does not hold up the next one.
    this.#last = done.catch(() => undefined);
    this.#byIndex.set(index, { view, done });
    const [oldest] = this.#byIndex.keys();
    if (this.#byIndex.size > KEPT && oldest !== undefined) this.#drop(oldest);
  }

  /**
   * Returns the digest for the checksum command at `index`. The result is undefined if there was no
   * such recent command, or if the store was replaced during the computation.
   * @throws the store's error if a value could not be read
   */
  async of(index: number): Promise<ShardChecksum | undefined> {
    return this.#byIndex.get(index)?.done;
  }

  /** Releases all views, so that the store can close or free their space. */
  forget(): void {
    for (const index of this.#byIndex.keys()) this.#drop(index);
  }

  #drop(index: number): void {
    this.#byIndex.get(index)?.view.release();
    this.#byIndex.delete(index);
  }

  async #digest(index: number, view: StoreView): Promise<ShardChecksum | undefined> {
    try {
      if (!view.isOpen) return undefined;
      return { index, ...(await digestOf(view, this.#clock)) };
    } catch (error) {
      // The view was released while it was read. Any other error is the disk's.
      if (!view.isOpen) return undefined;
      throw error;
    } finally {
      view.release();
    }
  }
}

const HEADER_BYTES = 8;
/** The pause between two slices. */
const PAUSE_MS = 10;
/** A slice ends after this many bytes, which limits reading to some 25 MB a second. */
const SLICE_BYTES = 256 * 1024;
/**
 * A slice also ends after a time limit, because each small record costs a read that blocks the event
 * loop. The limit grows while the digest runs, so that a very large shard meets the audit's deadline.
 */
const SLICE_TIME = { firstMs: 1, growth: 1 / 20_000, mostMs: 25 };
/** A slice counts as at most this long, since the process or its disk may have stood still. */
const MAX_COUNTED_MS = 100;

/** Computes SHA-256 over all records in key order, including internal ones (docs/formats/shard.md). */
async function digestOf(
  view: StoreView,
  clock: DigestClock,
): Promise<Omit<ShardChecksum, "index">> {
  const hash = createHash("sha256");
  let slice: Uint8Array[] = [];
  let sliceBytes = 0;
  const startMs = clock.monotonicMs();
  const { firstMs, growth, mostMs } = SLICE_TIME;
  let sliceStartMs = startMs;
  let sliceEndMs = startMs + firstMs;
  let busyMs = 0;
  const endSlice = (): void => {
    hash.update(Buffer.concat(slice, sliceBytes));
    slice = [];
    sliceBytes = 0;
    busyMs += Math.min(MAX_COUNTED_MS, clock.monotonicMs() - sliceStartMs);
  };
  for (const { key, value } of view.entriesSync({})) {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32LE(key.length, 0);
    header.writeUInt32LE(value.length, 4);
    slice.push(header, key, value);
    sliceBytes += HEADER_BYTES + key.length + value.length;
    if (sliceBytes < SLICE_BYTES && clock.monotonicMs() < sliceEndMs) continue;
    endSlice();
    await sleep(clock, PAUSE_MS);
    sliceStartMs = clock.monotonicMs();
    sliceEndMs = sliceStartMs + Math.min(mostMs, firstMs + growth * (sliceStartMs - startMs));
  }
  endSlice();
  return { sha256: hash.digest("hex"), busyMs };
}
