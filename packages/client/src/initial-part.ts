/** A bounded part of a range, held while the changes made during its scan are merged into it. */
import { type Change, ChangeKind, type KeyValue } from "@titan/proto";

export const PART_KEYS = 10_000;
const PART_BYTES = 4 * 1024 * 1024;

/** The entries in `[start, end)`. */
export class InitialPart {
  readonly #start: Uint8Array;
  /** The first key of the next part; `undefined` when this one reaches to the end of the range. */
  end: Uint8Array | undefined;
  readonly #entries = new Map<string, KeyValue>();
  #bytes = 0;

  constructor(start: Uint8Array) {
    this.#start = start;
  }

  /** Adds entries that come in key order. @returns false when the part ends among them */
  fill(entries: readonly KeyValue[]): boolean {
    for (const entry of entries) {
      if (this.#entries.size >= PART_KEYS || this.#bytes >= PART_BYTES) {
        this.end = entry.key;
        return false;
      }
      this.#set(entry.key, entry);
    }
    return true;
  }

  /** Applies the changes of its own keys. @returns the changes of keys before it */
  merge(changes: readonly Change[]): Change[] {
    const earlier: Change[] = [];
    for (const change of changes) {
      const { kind, entry } = change;
      if (entry === undefined || Buffer.compare(entry.key, this.#start) < 0) {
        earlier.push(change);
      } else if (this.end === undefined || Buffer.compare(entry.key, this.end) < 0) {
        this.#set(entry.key, kind === ChangeKind.PUT ? entry : undefined);
      }
    }
    if (this.#entries.size > 2 * PART_KEYS || this.#bytes > 2 * PART_BYTES) this.#shorten();
    return earlier;
  }

  sorted(): KeyValue[] {
    return [...this.#entries.values()].sort((a, b) => Buffer.compare(a.key, b.key));
  }

  /** Leaves the entries beyond the limits to the next part. */
  #shorten(): void {
    const entries = this.sorted();
    this.#entries.clear();
    this.#bytes = 0;
    this.fill(entries);
  }

  #set(key: Uint8Array, entry: KeyValue | undefined): void {
    const name = Buffer.from(key).toString("latin1");
    this.#bytes += sizeOf(entry) - sizeOf(this.#entries.get(name));
    if (entry === undefined) this.#entries.delete(name);
    else this.#entries.set(name, entry);
  }
}

function sizeOf(entry: KeyValue | undefined): number {
  return entry === undefined ? 0 : entry.key.length + entry.value.length;
}
