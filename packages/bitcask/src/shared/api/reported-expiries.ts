/**
 * Keeps a watch of a shared store from reporting the same expiry twice.
 *
 * The *owner*, the process that has the files open, finds expired keys in periodic *sweeps*. Expiries
 * are not written to the log, so a new owner finds them again. The watch gives it the last *mark*, a
 * progress report of the previous owner, whose second element is the time of the last completed sweep.
 * That lets the new owner skip the expiries up to that time. This class filters the later ones: a
 * second expiry of a key with no write in between is a duplicate.
 */
import type { StoredChange } from "../../engine/watch-feed.js";
import type { Mark } from "../wire/protocol.js";

const MAX_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;

export class ReportedExpiries {
  /**
   * Keys are kept for two sweeps, because only the second sweep that completes after an expiry is
   * certain to have started after it.
   */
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

  /**
   * Whether all duplicates can be detected. They cannot if this sweep expired too many keys to
   * remember.
   */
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
