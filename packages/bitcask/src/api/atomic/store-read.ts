/** What a transaction remembers of a key that it has read, so that its commit can validate it. */

import { type KeyRead, TextEntry } from "@titan/kv-common";
import type { Version } from "./latest-state.js";

export interface StoreRead extends KeyRead {
  /** The key as a Latin-1 string, if the read had already computed it. */
  readonly keyText: string | undefined;
  readonly expiresAt: number;
  readonly identity?: unknown;
  /**
   * How many batches of writes the store had applied at the read. While that count is unchanged, the
   * commit can skip looking the key up again. -1 forces the lookup.
   */
  readonly roundCount: number;
}

/** A key that was absent from the index, or whose stored value is text and does not expire. */
export class TextRead extends TextEntry implements StoreRead {
  readonly expiresAt = 0;
  /** The sequence number of the stored version. */
  readonly identity: number | undefined;
  readonly roundCount: number;

  constructor(key: string, text: string | undefined, roundCount: number, identity?: number) {
    super(key, text);
    this.identity = identity;
    this.roundCount = roundCount;
  }
}

export function isUnchanged(read: StoreRead, now: Version | undefined): boolean {
  if (now === undefined) return read.value === undefined;
  if (read.value === undefined || read.expiresAt !== now.expiresAt) return false;
  return read.identity === now.identity || Buffer.compare(read.value, now.read()) === 0;
}
