/** Orders the sources of a merge by their next keys. */

interface Source {
  /** The source's next entry, or undefined if it is exhausted. */
  readonly entry: { readonly key: Uint8Array } | undefined;
}

/** Up to this length, a loop is faster than a native call. */
const SHORT_KEY_BYTES = 48;

/**
 * Inserts `source` into `queue`, which is sorted so that the next entry is last. An exhausted
 * source is not inserted.
 */
export function enqueue<Item extends Source>(queue: Item[], source: Item, reverse: boolean): void {
  const key = source.entry?.key;
  if (key === undefined) return;
  let low = 0;
  for (let high = queue.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (isBefore(key, queue[middle]?.entry?.key ?? key) === reverse) high = middle;
    else low = middle + 1;
  }
  for (let at = queue.length; at > low; at -= 1) queue[at] = queue[at - 1] as Item;
  queue[low] = source;
}

function isBefore(a: Uint8Array, b: Uint8Array): boolean {
  const length = Math.min(a.length, b.length);
  if (length > SHORT_KEY_BYTES) return Buffer.compare(a, b) < 0;
  for (let at = 0; at < length; at += 1) {
    if (a[at] !== b[at]) return (a[at] as number) < (b[at] as number);
  }
  return a.length < b.length;
}
