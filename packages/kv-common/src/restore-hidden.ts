/** Copies the fields that a schema strips from a stored JSON value to its next version. */
import { isRecord } from "@titan/platform";
import { matchItems } from "./array-items.js";
import { formatPath, type JsonPath } from "./json-path.js";

const ADVICE = "use a schema that keeps unknown fields, or put() to replace the whole value";

export function refusal(path: JsonPath, reason: string): TypeError {
  const problem = "update() would drop stored fields that the schema does not know";
  return new TypeError(`${formatPath(path) || "the value"}: ${problem}, as ${reason}; ${ADVICE}`);
}

/** `stored` without the fields that are missing in `seen`. */
export function visiblePart(stored: unknown, seen: unknown): unknown {
  if (Array.isArray(stored) && Array.isArray(seen)) {
    return stored.map((item, index) => visiblePart(item, seen[index]));
  }
  if (!isRecord(stored) || !isRecord(seen)) return stored;
  const fields = Object.keys(stored).filter((field) => Object.hasOwn(seen, field));
  return Object.fromEntries(
    fields.map((field) => [field, visiblePart(stored[field], seen[field])]),
  );
}

/** Makes a function that reduces a value to the fields that any of `samples` has, in their order. */
function narrowingTo(samples: readonly unknown[]): (value: unknown) => unknown {
  if (samples.length === 0) return (value) => value;
  const parts = new Map<string, unknown[]>();
  for (const [field, part] of samples.filter(isRecord).flatMap(Object.entries)) {
    const known = parts.get(field) ?? [];
    known.push(part);
    parts.set(field, known);
  }
  const fields = [...parts].map(([field, known]) => [field, narrowingTo(known)] as const);
  const narrowItem = narrowingTo(samples.filter(Array.isArray).flat());
  return (value) => {
    if (!isRecord(value)) return Array.isArray(value) ? value.map(narrowItem) : value;
    const present = fields.filter(([field]) => Object.hasOwn(value, field));
    return Object.fromEntries(present.map(([field, narrow]) => [field, narrow(value[field])]));
  };
}

/** Adds to `next` the fields of `stored` that are missing in `seen`. */
export function restoreHidden(stored: unknown, seen: unknown, next: unknown, path: JsonPath): void {
  if (Array.isArray(stored) && Array.isArray(seen) && Array.isArray(next)) {
    restoreInItems(stored, seen, next, path);
  } else if (isRecord(stored) && isRecord(seen) && isRecord(next)) {
    for (const [field, value] of Object.entries(stored)) {
      const [wasSeen, isWritten] = [Object.hasOwn(seen, field), Object.hasOwn(next, field)];
      if (wasSeen && isWritten) {
        restoreHidden(value, seen[field], next[field], [...path, field]);
      }
      // An assignment would treat "__proto__" specially.
      if (!wasSeen && !isWritten) Object.defineProperty(next, field, { value, enumerable: true });
    }
  }
}

function restoreInItems(stored: unknown[], seen: unknown[], next: unknown[], path: JsonPath): void {
  // A schema may sort or filter, so the items that were seen are first found in the stored array.
  const sources = matchItems(stored.map(narrowingTo(seen)), seen).origins;
  const storedAt = (index: number): unknown => stored[sources[index] ?? index];
  const hasHidden = (index: number): boolean =>
    JSON.stringify(visiblePart(storedAt(index), seen[index])) !== JSON.stringify(storedAt(index));
  const { origins, doubtful } = matchItems(seen, next, storedAt);
  const unsure = doubtful.find(hasHidden);
  if (unsure !== undefined) {
    throw refusal(
      [...path, unsure],
      "the array item has no id, so a change cannot be told from a replacement",
    );
  }
  for (const [at, index] of origins.entries()) {
    if (index === undefined || !hasHidden(index)) continue;
    restoreHidden(storedAt(index), seen[index], next[at], [...path, index]);
  }
}
