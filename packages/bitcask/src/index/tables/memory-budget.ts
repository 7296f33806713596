import { BitcaskError } from "../../model/errors.js";
import type { FrozenTables } from "./frozen-tables.js";

/** Headroom for one further chunk of each table. */
const SLACK_BYTES = 4 * 1024 * 1024;

/**
 * Counts the memory that the tables of the key index allocate. While the budget is enforced, it refuses
 * an allocation beyond the limit. Tables ask before they change anything, so a refusal leaves them
 * intact.
 *
 * It is enforced only while the index is loaded. Later, a write reaches the index after it is on disk,
 * and can no longer be refused. Writers therefore check {@link MemoryBudget.allows} beforehand.
 */
export class MemoryBudget {
  /** Set while the tables that share this budget are being saved in the background. */
  frozen: FrozenTables | undefined = undefined;
  readonly maxBytes: number;
  #taken = 0;
  isEnforced = false;
  /** The extra memory that a load may use for keys that are deleted or may have expired. */
  transientBytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /**
   * Counts `bytes` as allocated. A load may exceed the limit by a quarter, because a store that was
   * filled to the limit must still open.
   * @throws BitcaskError `BITCASK_INDEX_FULL` if the budget is enforced and that margin is exceeded
   *   too
   */
  take(bytes: number): void {
    const limit = (this.maxBytes + this.transientBytes) * 1.25 + SLACK_BYTES;
    if (this.isEnforced && this.#taken + bytes > limit) {
      throw indexFull(
        `the key index uses ${this.#taken} bytes, needs ${bytes} more and is limited to ` +
          `${this.maxBytes}; raise maxKeydirBytes`,
      );
    }
    this.#taken += bytes;
  }

  allows(bytes: number): boolean {
    return this.#taken + bytes <= this.maxBytes;
  }

  give(bytes: number): void {
    this.#taken -= bytes;
  }

  /** Bytes allocated now. Untouched pages of an allocation may not be resident yet. */
  get bytes(): number {
    return this.#taken;
  }
}

export function indexFull(reason: string): BitcaskError {
  const message = `${reason} (a store opened with index: "disk" has no such limit)`;
  return new BitcaskError({ code: "BITCASK_INDEX_FULL", message });
}
