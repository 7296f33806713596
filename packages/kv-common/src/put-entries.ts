/** The argument of `putMany`, in the library and the SDK. */

/**
 * Lists the entries of an array, a `Map` or another iterable. A pair becomes `{ key, value }`.
 * @throws TypeError for anything else
 */
export function listEntries<Entry, Key, Value>(
  given: Iterable<Entry | readonly [Key, Value]>,
): (Entry | { readonly key: Key; readonly value: Value })[] {
  if (typeof given !== "object" || given === null || !(Symbol.iterator in given)) {
    throw new TypeError(
      "putMany() expected an array of entries or pairs, or a Map; for an object, pass Object.entries(object)",
    );
  }
  return Array.from(given, (entry) => {
    if (!Array.isArray(entry)) return entry as Entry;
    if (entry.length !== 2) {
      throw new TypeError(
        `a pair of putMany() must be [key, value], but its length is ${entry.length}; for an expiry, pass { key, value, ttlMs }`,
      );
    }
    const [key, value] = entry as [Key, Value];
    return { key, value };
  });
}
