/**
 * Lets a read-only transaction outlive its owner. It takes a new snapshot at the next owner and
 * repeats its reads. If all results are equal, the whole transaction has read that later instant.
 */
import { isDeepStrictEqual } from "node:util";
import type { WireRead } from "../wire/protocol.js";
import { weightOf } from "../wire/values.js";
import { isGone } from "./reads.js";

/** A transaction that has read more ends with its owner. */
const MAX_REMEMBERED_BYTES = 16 * 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 256;

type Page = readonly [entries: WireRead[], hasMore: boolean];
type Read = () => Promise<Page>;

export class SnapshotReads {
  readonly #freeze: () => Promise<void>;
  #done: (readonly [Read, Page])[] | undefined = [];
  #bytes = 0;
  /** Settles when the latest change of snapshot has been checked. */
  #move: Promise<void> | undefined;

  constructor(freeze: () => Promise<void>) {
    this.#freeze = freeze;
  }

  async run(read: Read): Promise<Page> {
    for (;;) {
      const move = this.#move;
      if (move !== undefined) await move;
      try {
        const page = await read();
        // Otherwise it is unknown which snapshot has answered.
        if (move === this.#move) return this.#remember(read, page);
      } catch (error) {
        if (!isGone(error)) throw error;
        if (move === this.#move) this.#move = this.#moveSnapshot(error);
      }
    }
  }

  #remember(read: Read, page: Page): Page {
    this.#bytes += weightOf(page) + ENTRY_OVERHEAD_BYTES * (1 + page[0].length);
    if (this.#bytes > MAX_REMEMBERED_BYTES) this.#done = undefined;
    this.#done?.push([read, page]);
    return page;
  }

  async #moveSnapshot(gone: unknown): Promise<void> {
    const done = this.#done;
    if (done === undefined) throw gone;
    await this.#freeze();
    for (const [read, page] of done)
      if (!isDeepStrictEqual(comparable(await read()), comparable(page))) throw gone;
  }
}

/** Leaves out the remaining time to live, and the class of the byte arrays. */
function comparable([entries, hasMore]: Page): unknown {
  const rows = entries.map(([key, value, expiresAt]) => [
    Buffer.from(key),
    value && Buffer.from(value),
    expiresAt,
  ]);
  return [rows, hasMore];
}
