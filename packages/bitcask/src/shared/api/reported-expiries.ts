/**
 * Expiries are not logged, so the next owner finds them again. A mark tells it those of completed
 * sweeps; a watch recognizes the later ones itself, as a second expiry without a put between them.
 */
import type { StoredChange } from "../../engine/watch-feed.js";
import type { Mark } from "../wire/protocol.js";

const MAX_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;

export class ReportedExpiries {
  /** Two generations, because only the second sweep to end has surely begun after an event. */
  #newer = { keys: new Set<string>(), bytes: 0 };
  #older = this.#newer;
  #sweptAt = 0;

  /** @returns false if the change has been reported before */
  admit({ type, keyText }: StoredChange, mark: Mark | undefined): boolean {
    this.#advance(mark);
    const wasExpired = this.#newer.keys.delete(keyText) || this.#older.keys.delete(keyText);
    if (type !== "expire") return true;
    this.#newer.bytes += KEY_OVERHEAD_BYTES + keyText.length;
    if (this.#newer.bytes <= MAX_BYTES) this.#newer.keys.add(keyText);
    return !wasExpired;
  }

  /** False during a sweep whose keys were too many to remember. */
  isComplete(mark: Mark | undefined): boolean {
    this.#advance(mark);
    return this.#newer.bytes <= MAX_BYTES;
  }

  #advance(mark: Mark | undefined): void {
    if (mark === undefined || mark[1] <= this.#sweptAt) return;
    this.#sweptAt = mark[1];
    this.#older = this.#newer;
    this.#newer = { keys: new Set(), bytes: 0 };
  }
}
