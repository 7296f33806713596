/** Helpers for arrays and for maps of lists. */

/**
 * Counts the items that satisfy `isBefore`, by binary search. They must all be at the start of the
 * array.
 */
export function countBefore<Item>(
  sorted: readonly Item[],
  isBefore: (item: Item) => boolean,
): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(sorted[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Appends an item to the list of its key. */
export function addTo<Key, Item>(groups: Map<Key, Item[]>, key: Key, item: Item): void {
  const group = groups.get(key);
  if (group === undefined) groups.set(key, [item]);
  else group.push(item);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
