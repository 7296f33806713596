/** The order of keys, and key ranges as the server and the test server resolve them. */

const NOTHING = new Uint8Array(0);

/** The keys from `start` up to but not including `end` that have `prefix`. Empty means not set. */
export interface KeyBounds {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** Keys `from <= key`, and `key < to` unless `to` is empty. */
export interface KeySpan {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/** Resolves a prefix and bounds to one span, or to `undefined` if they leave no key. */
export function spanOf(bounds: KeyBounds | undefined): KeySpan | undefined {
  const { prefix = NOTHING, start = NOTHING, end = NOTHING } = bounds ?? {};
  const from = Buffer.compare(prefix, start) >= 0 ? prefix : start;
  const behind = prefixEnd(prefix);
  const isEndFirst = end.length > 0 && Buffer.compare(end, behind) < 0;
  const to = behind.length === 0 || isEndFirst ? end : behind;
  return to.length > 0 && Buffer.compare(from, to) >= 0 ? undefined : { from, to };
}

export function isWithin({ from, to }: KeySpan, key: Uint8Array): boolean {
  if (Buffer.compare(key, from) < 0) return false;
  return to.length === 0 || Buffer.compare(key, to) < 0;
}

/** The least byte string above all that begin with `prefix`; empty if there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  if (length === 0) return NOTHING;
  // The constructor makes a copy. `slice` would not, if the prefix is a Buffer.
  const next = new Uint8Array(length < prefix.length ? prefix.subarray(0, length) : prefix);
  next[length - 1] = (next[length - 1] ?? 0) + 1;
  return next;
}

/** The smallest byte string after `key`. It may be too long for a key. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** A key as a Latin-1 string: such strings sort in byte order and can index a Map. */
export function toLatin1(key: Uint8Array): string {
  // Copying a short array is faster than asking for its `buffer`, which moves it off the heap.
  return (Buffer.isBuffer(key) ? key : Buffer.from(key)).toString("latin1");
}

/** No name of a keyspace contains this character, and no key does when it is read as Latin-1. */
const KEYSPACE_SEPARATOR = "\u0100";

/**
 * One string for a name within a keyspace, to be used as the key of a map. The default keyspace
 * gives the same string whether or not a view names it.
 */
export function nameInKeyspace(keyspace: string, name: string): string {
  if (keyspace === "" || keyspace === "default") return name;
  return keyspace + KEYSPACE_SEPARATOR + name;
}
