/**
 * Guesses from their content which items of an array the function of an `update` has copied, moved
 * or removed. `json-merge.ts` needs this to restore each item's *hidden fields*, the stored fields
 * that the schema strips. An item's *labels* are the fields that may identify it: its id field if
 * it has one, or else its string fields.
 */
import { isRecord } from "@titan/platform";

const ID_FIELDS = ["id", "_id", "uuid"];

export interface ItemMatch {
  /** For each new item, the index of the old item that it comes from, if any. */
  readonly origins: readonly (number | undefined)[];
  /** Old items without a match, which may have been removed, or changed into a new item. */
  readonly doubtful: readonly number[];
}

/**
 * Matches JSON items by their content, or else by an id or a string that no other item has.
 * @param storedAt gives the stored form of an old item. Pass it if `after` may hold new items in
 *   place of old ones. Only a stored id then proves a removal, since a schema may generate ids.
 * @param known the origins that object identity has settled
 */
export function matchItems(
  before: readonly unknown[],
  after: readonly unknown[],
  storedAt?: (index: number) => unknown,
  known: ItemMatch["origins"] = [],
): ItemMatch {
  const settled = new Set(known);
  const byContent = indexesBy(before, (item, at) =>
    settled.has(at) ? [] : [JSON.stringify(item)],
  );
  const origins = after.map((_, at) => known[at]);
  const unmatched = new Set(before.keys());
  const open = indexesBy(after, (item, at) =>
    known[at] === undefined ? [JSON.stringify(item)] : [],
  );
  for (const [content, places] of open) {
    const equal = new Set(byContent.get(content));
    // Some of several equal-looking objects were removed. If their stored forms differ, nothing
    // tells which of them remain, so they stay unmatched.
    const isThinned = equal.size > places.length && content.startsWith("{");
    if (isThinned && new Set([...equal].map((at) => JSON.stringify(storedAt?.(at)))).size > 1)
      continue;
    // If only some of several equal items remain, prefer those that are still at the same index.
    const stayed = new Set(
      equal.size === places.length ? [] : places.filter((at) => equal.delete(at)),
    );
    const others = equal.values();
    for (const at of places) origins[at] = stayed.has(at) ? at : others.next().value;
  }
  for (const index of origins) unmatched.delete(index ?? -1);
  if (unmatched.size === 0 || !origins.includes(undefined)) return { origins, doubtful: [] };
  const [oldLabels, newLabels] = [indexesBy(before, labelsOf), indexesBy(after, labelsOf)];
  const ownerOf = (label: string): number[] => {
    const owners = oldLabels.get(label);
    return owners?.length === 1 && newLabels.get(label)?.length === 1 ? owners : [];
  };
  const changed = new Set(unmatched);
  for (const [at, item] of after.entries()) {
    const [owner = -1, ...rivals] = new Set(labelsOf(item).flatMap(ownerOf));
    const isChange = rivals.length === 0 && unmatched.has(owner) && isAlike(before[owner], item);
    const mayBeReplacement = storedAt !== undefined && losesLabel(before[owner], item, oldLabels);
    if (origins[at] === undefined && isChange && !mayBeReplacement) {
      // Two items that swap a string look exactly like two that are reordered and renumbered.
      // So such an item stays unmatched.
      const hasRival = owner !== at && changed.has(at) && isAlike(before[at], item);
      if (storedAt && hasRival && idFieldOf(item) === undefined) continue;
      origins[at] = owner;
      unmatched.delete(owner);
    }
  }
  const added = after.filter((_, at) => origins[at] === undefined);
  const haveIds = added.every((item) => hasUniqueId(item, newLabels, oldLabels));
  const isRemoved = (index: number): boolean =>
    added.length === 0 || (haveIds && idFieldOf(storedAt?.(index)) !== undefined);
  return { origins, doubtful: [...unmatched].filter((index) => !isRemoved(index)) };
}

function indexesBy(
  items: readonly unknown[],
  namesOf: (item: unknown, index: number) => string[],
): Map<string, number[]> {
  const found = new Map<string, number[]>();
  for (const [index, item] of items.entries()) {
    for (const name of namesOf(item, index)) {
      const indexes = found.get(name) ?? [];
      indexes.push(index);
      found.set(name, indexes);
    }
  }
  return found;
}

export function idFieldOf(item: unknown): string | undefined {
  return isRecord(item) ? ID_FIELDS.find((field) => Object.hasOwn(item, field)) : undefined;
}

/** The fields that could identify an item, each with its value. */
function labelsOf(item: unknown): string[] {
  if (!isRecord(item)) return [];
  const id = idFieldOf(item);
  return Object.entries(item)
    .filter(([field, value]) => (id === undefined ? typeof value === "string" : field === id))
    .map((entry) => JSON.stringify(entry));
}

/**
 * Whether the item has an id that occurs at most once in each list. Such an item cannot be a
 * changed version of one with another id.
 */
function hasUniqueId(item: unknown, ...lists: Map<string, number[]>[]): boolean {
  if (idFieldOf(item) === undefined) return false;
  const [label = ""] = labelsOf(item);
  return lists.every((labels) => (labels.get(label)?.length ?? 0) <= 1);
}

/** Whether `after` lacks a label that was unique to `before`, and so may be a different item. */
function losesLabel(before: unknown, after: unknown, oldLabels: Map<string, number[]>): boolean {
  const kept = new Set(labelsOf(after));
  return labelsOf(before).some((label) => oldLabels.get(label)?.length === 1 && !kept.has(label));
}

/**
 * Whether `after` may be a changed `before`: it has an id, or keeps at least half of the fields.
 */
function isAlike(before: unknown, after: unknown): boolean {
  if (!isRecord(before) || !isRecord(after)) return false;
  if (idFieldOf(after) !== undefined) return true;
  const fields = Object.keys(before);
  const same = fields.filter((one) => JSON.stringify(before[one]) === JSON.stringify(after[one]));
  return 2 * same.length >= fields.length;
}
