/**
 * Digests of a shard as of its checksum commands, worked out in the background, one after the other.
 *
 * Bound: the last eight; a view whose turn comes too late to be among them is let go unread.
 */

import { createHash } from "node:crypto";
import type { Clock, Snapshot } from "@titan/bitcask";
import { sleep } from "../waiting.js";

export interface ShardChecksum extends ShardDigest {
  /** The command's index: the state up to it, included. */
  readonly index: number;
}

const KEPT = 8;
/** Between two slices of `digestOf`: it then reads some 25 MB in a second. */
const PAUSE_MS = 10;

export class ShardChecksums {
  readonly #clock: Pick<Clock, "schedule">;
  readonly #byIndex = new Map<
    number,
    { readonly view: Snapshot; readonly done: Promise<ShardChecksum | undefined> }
  >();
  #last: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  /** Takes a view of the state as of `index`, and releases it in the end. */
  begin(index: number, view: Snapshot): void {
    const done = this.#last.then(() => this.#digest(index, view));
    // What the disk could not read is told to whoever asks for the digest; the next one has its turn all the same.
    this.#last = done.catch(() => undefined);
    this.#byIndex.set(index, { view, done });
    const [oldest] = this.#byIndex.keys();
    if (this.#byIndex.size > KEPT && oldest !== undefined) this.#drop(oldest);
  }

  /**
   * `undefined` when there was no such command lately, or the state was replaced while it was read.
   * @throws what the store threw when it could not read a value
   */
  async of(index: number): Promise<ShardChecksum | undefined> {
    return this.#byIndex.get(index)?.done;
  }

  /** The store is about to be closed. */
  forget(): void {
    for (const index of this.#byIndex.keys()) this.#drop(index);
  }

  #drop(index: number): void {
    this.#byIndex.get(index)?.view.release();
    this.#byIndex.delete(index);
  }

  async #digest(index: number, view: Snapshot): Promise<ShardChecksum | undefined> {
    try {
      if (!view.isOpen) return undefined;
      const digest = await digestOf(view, () => sleep(this.#clock, PAUSE_MS));
      return { index, ...digest };
    } catch (error) {
      // Released, or given up by the store, while it was read. Anything else is the disk's word.
      if (!view.isOpen) return undefined;
      throw error;
    } finally {
      view.release();
    }
  }
}

interface ShardDigest {
  /** In hex digits. */
  readonly sha256: string;
  readonly records: number;
  readonly bytes: number;
}

const HEADER_BYTES = 8;
/** Bytes that are hashed at once; then others have their turn. */
const SLICE_BYTES = 256 * 1024;

/**
 * A digest of all that a shard's store holds, for replicas to compare: SHA-256 over its records in byte order, each as
 * length of the key, length of the value (u32, little-endian), key, value. The shard's own records are in it, too: they
 * are replicated like any other.
 * Reads a view to its end, in slices.
 * @param pause between two slices; rejects to give up
 */
async function digestOf(view: Snapshot, pause: () => Promise<void>): Promise<ShardDigest> {
  const hash = createHash("sha256");
  let records = 0;
  let bytes = 0;
  let slice: Uint8Array[] = [];
  let sliceBytes = 0;
  for (const { key, value } of view.entriesSync()) {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32LE(key.length, 0);
    header.writeUInt32LE(value.length, 4);
    slice.push(header, key, value);
    sliceBytes += HEADER_BYTES + key.length + value.length;
    records += 1;
    if (sliceBytes < SLICE_BYTES) continue;
    hash.update(Buffer.concat(slice, sliceBytes));
    bytes += sliceBytes;
    slice = [];
    sliceBytes = 0;
    await pause();
  }
  hash.update(Buffer.concat(slice, sliceBytes));
  bytes += sliceBytes;
  return { sha256: hash.digest("hex"), records, bytes };
}
