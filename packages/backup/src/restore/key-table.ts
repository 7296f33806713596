/** A table of keys in bounded memory. More keys than fit are handled in several passes. */

const MAX_TABLE_BYTES = 128 * 1024 * 1024;
/** Roughly what an entry takes beside the bytes of its key. */
const ENTRY_BYTES = 160;
const MAX_MODULUS = 2 ** 31;

interface Share {
  readonly modulus: number;
  readonly residue: number;
}

/** Holds the keys in one partition of the hash space, and halves the partition when it is full. */
export class KeyTable<Value> {
  readonly #values = new Map<string, Value>();
  readonly #maxBytes: number;
  readonly #pending: Share[];
  #share: Share;
  #bytes = 0;

  private constructor(share: Share, pending: Share[], maxBytes: number) {
    this.#share = share;
    this.#pending = pending;
    this.#maxBytes = maxBytes;
  }

  /**
   * Yields empty tables, until every possible key is covered by exactly one. Fill each with all
   * keys before reading it. The same keys always give the same tables.
   */
  static *passes<Value>(maxBytes: number = MAX_TABLE_BYTES): Generator<KeyTable<Value>> {
    const pending: Share[] = [{ modulus: 1, residue: 0 }];
    for (let share = pending.pop(); share !== undefined; share = pending.pop()) {
      yield new KeyTable<Value>(share, pending, maxBytes);
    }
  }

  /** Whether the key belongs to this pass. */
  covers(name: string): boolean {
    const { modulus, residue } = this.#share;
    return modulus === 1 || hashOf(name) % modulus === residue;
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  /** Ignores a key of another pass. */
  set(name: string, value: Value): void {
    if (!this.covers(name)) return;
    if (!this.#values.has(name)) this.#bytes += name.length + ENTRY_BYTES;
    this.#values.set(name, value);
    while (this.#bytes > this.#maxBytes && this.#share.modulus < MAX_MODULUS) this.#halve();
  }

  delete(name: string): void {
    if (this.#values.delete(name)) this.#bytes -= name.length + ENTRY_BYTES;
  }

  entries(): Iterable<[string, Value]> {
    return this.#values;
  }

  #halve(): void {
    const { modulus, residue } = this.#share;
    this.#share = { modulus: 2 * modulus, residue };
    this.#pending.push({ modulus: 2 * modulus, residue: residue + modulus });
    for (const name of this.#values.keys()) if (!this.covers(name)) this.delete(name);
  }
}

/**
 * Encodes a key as a string: one character for the keyspace's id, then one for each byte of the
 * key.
 */
export function nameOf(keyspaceId: number, key: Uint8Array): string {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  return String.fromCharCode(keyspaceId) + bytes.toString("latin1");
}

export function parseName(name: string): { keyspaceId: number; key: Uint8Array } {
  return { keyspaceId: name.charCodeAt(0), key: Buffer.from(name.slice(1), "latin1") };
}

/** FNV-1a, with the high bits folded into the low ones, which choose the share. */
function hashOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  }
  return (hash ^ (hash >>> 16)) >>> 0;
}
