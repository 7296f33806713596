/** Finds the items of an array again after a caller's function has changed, moved or removed some. */
import { isRecord } from "./json-values.js";

const ID_FIELDS = ["id", "_id", "uuid"];

export interface ItemMatch {
  /** For each new item, the index of the old one that it continues, if any. */
  readonly origins: readonly (number | undefined)[];
  /** Old items in whose place there is a new one, which may be a change or a replacement. */
  readonly doubtful: readonly number[];
  /** Old items that may have been both changed and moved, but were more likely removed. */
  readonly missing: readonly number[];
}

/** Matches JSON items by their content, or else by an id or a string that no other item has. */
export function matchItems(before: readonly unknown[], after: readonly unknown[]): ItemMatch {
  const byContent = indexesBy(before, (item) => [JSON.stringify(item)]);
  for (const indexes of byContent.values()) indexes.reverse();
  const origins = after.map((item) => byContent.get(JSON.stringify(item))?.pop());
  const unmatched = new Set([...byContent.values()].flat());
  if (unmatched.size === 0 || !origins.includes(undefined)) {
    return { origins, doubtful: [], missing: [] };
  }
  const [oldLabels, newLabels] = [indexesBy(before, labelsOf), indexesBy(after, labelsOf)];
  const ownerOf = (label: string): number[] => {
    const owners = oldLabels.get(label);
    return owners?.length === 1 && newLabels.get(label)?.length === 1 ? owners : [];
  };
  /** A gap is named by the old index of the matched item before it. */
  const gapsWithNewItems = new Set<number>();
  let gap = -1;
  for (const [at, item] of after.entries()) {
    const [owner = -1, ...rivals] = new Set(labelsOf(item).flatMap(ownerOf));
    const isChange = rivals.length === 0 && unmatched.has(owner) && isAlike(before[owner], item);
    if (origins[at] === undefined && isChange) {
      origins[at] = owner;
      unmatched.delete(owner);
    }
    const origin = origins[at];
    if (origin !== undefined) gap = origin;
    else if (!hasUniqueId(item, newLabels, oldLabels)) gapsWithNewItems.add(gap);
  }
  const [doubtful, missing]: [number[], number[]] = [[], []];
  gap = -1;
  for (const index of before.keys()) {
    if (!unmatched.has(index)) gap = index;
    else if (gapsWithNewItems.has(gap)) doubtful.push(index);
    else if (gapsWithNewItems.size > 0) missing.push(index);
  }
  return { origins, doubtful, missing };
}

function indexesBy(
  items: readonly unknown[],
  namesOf: (item: unknown) => string[],
): Map<string, number[]> {
  const found = new Map<string, number[]>();
  for (const [index, item] of items.entries()) {
    for (const name of namesOf(item)) {
      const indexes = found.get(name) ?? [];
      indexes.push(index);
      found.set(name, indexes);
    }
  }
  return found;
}

function idFieldOf(item: unknown): string | undefined {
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

/** Such an item is certainly new, unless it was matched. */
function hasUniqueId(item: unknown, ...lists: Map<string, number[]>[]): boolean {
  if (idFieldOf(item) === undefined) return false;
  const [label = ""] = labelsOf(item);
  return lists.every((labels) => (labels.get(label)?.length ?? 0) <= 1);
}

/** Without an id, at least half of the fields must be unchanged. */
function isAlike(before: unknown, after: unknown): boolean {
  if (!isRecord(before) || !isRecord(after)) return false;
  if (idFieldOf(after) !== undefined) return true;
  const fields = Object.keys(before);
  const same = fields.filter((one) => JSON.stringify(before[one]) === JSON.stringify(after[one]));
  return 2 * same.length >= fields.length;
}
