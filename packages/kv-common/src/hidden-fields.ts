/** Keeps the stored fields that a schema hides from the function of an `update`. */
import { isDeepStrictEqual } from "node:util";
import { isRecord } from "@titan/platform";
import { matchItems } from "./array-items.js";
import { decodeJson, encodeJson, formatPath, type JsonPath } from "./json-values.js";
import { attempt } from "./schema-values.js";
import type { ResolvedCodec } from "./values.js";

/** In a path of this file, this index stands for every item of an array. */
const EACH = 0;
/** Each field that a renaming schema does not show costs up to two decodings. */
const MAX_PROBES = 256;
/** A value that no transform is likely to ignore. */
const JUNK = [[{}]];
const ADVICE = "use a schema that keeps unknown fields, or put() to replace the whole value";

/**
 * Adds to `next` the fields of `old` that the schema strips, such as those of a newer program.
 * @throws TypeError if their place in `next` cannot be determined
 */
export function withHiddenFields(
  codec: ResolvedCodec<unknown>,
  old: Uint8Array,
  next: Uint8Array,
): Uint8Array {
  const rewritten = attempt(() => codec.encode(codec.decode(old)));
  if (rewritten === undefined || Buffer.compare(rewritten, old) === 0) return next;
  const [whole, seen] = [decodeJson(old), decodeJson(rewritten)];
  const visible = visiblePart(whole, seen);
  if (isDeepStrictEqual(visible, whole)) return next;
  const readsAlike = (other: unknown): boolean => {
    // Reading `old` before and after rules out a difference that comes from a time-based default.
    const before = codec.decode(old);
    const read = attempt(() => codec.decode(encodeJson(other)));
    return isDeepStrictEqual(read, before) || !isDeepStrictEqual(codec.decode(old), before);
  };
  const stored = readsAlike(visible) ? whole : withoutRenamed(whole, seen, readsAlike);
  const merged = decodeJson(next);
  restoreHidden(stored, seen, merged, []);
  const bytes = encodeJson(merged);
  if (attempt(() => isDeepStrictEqual(codec.decode(bytes), codec.decode(next)))) return bytes;
  throw refusal([], "they do not fit the new value");
}

function refusal(path: JsonPath, reason: string): TypeError {
  const problem = "update() would drop stored fields that the schema does not know";
  return new TypeError(`${formatPath(path) || "the value"}: ${problem}, as ${reason}; ${ADVICE}`);
}

/** A field that affects what is read is not hidden, but renamed or consumed by a transform. */
function withoutRenamed(
  stored: unknown,
  seen: unknown,
  readsAlike: (other: unknown) => boolean,
): unknown {
  let probes = 0;
  const isIgnored = (path: JsonPath): boolean => {
    if (++probes > MAX_PROBES) throw refusal([], "the schema renames some of very many");
    return [undefined, JUNK].every((value) => readsAlike(replaced(stored, path, value)));
  };
  const paths = distinct(missingPaths(stored, seen, []));
  const renamed = paths.filter((path) => !isIgnored(path));
  const isBelowRenamed = (path: JsonPath): boolean =>
    renamed.some(
      (outer) => outer.length < path.length && outer.every((step, at) => step === path[at]),
    );
  const lost = distinct(allPaths(stored, [])).filter(isBelowRenamed).find(isIgnored);
  if (lost !== undefined) throw refusal(lost, "the schema renames the field that holds them");
  return renamed.reduce((rest, path) => replaced(rest, path, undefined), stored);
}

function distinct(paths: readonly JsonPath[]): JsonPath[] {
  return [...new Map(paths.map((path) => [JSON.stringify(path), path])).values()];
}

/** The outermost fields of `stored` that are missing in `seen`. */
function missingPaths(stored: unknown, seen: unknown, path: JsonPath): JsonPath[] {
  if (Array.isArray(stored) && Array.isArray(seen)) {
    return stored.flatMap((item, index) => missingPaths(item, seen[index], [...path, EACH]));
  }
  if (!isRecord(stored) || !isRecord(seen)) return [];
  return Object.entries(stored).flatMap(([field, value]) =>
    Object.hasOwn(seen, field)
      ? missingPaths(value, seen[field], [...path, field])
      : [[...path, field]],
  );
}

function allPaths(value: unknown, path: JsonPath): JsonPath[] {
  if (Array.isArray(value)) return value.flatMap((item) => allPaths(item, [...path, EACH]));
  return Object.entries(isRecord(value) ? value : {}).flatMap(([field, part]) => [
    [...path, field],
    ...allPaths(part, [...path, field]),
  ]);
}

/** A copy of `whole` in which the field at `path` is `value`, or gone if that is `undefined`. */
function replaced(whole: unknown, [step, ...rest]: JsonPath, value: unknown): unknown {
  if (step === undefined) return value;
  if (step === EACH) {
    return Array.isArray(whole) ? whole.map((item) => replaced(item, rest, value)) : whole;
  }
  if (!isRecord(whole)) return whole;
  const fields = Object.entries(whole).map(([field, part]) => [
    field,
    field === step ? replaced(part, rest, value) : part,
  ]);
  return Object.fromEntries(fields.filter(([, part]) => part !== undefined));
}

/** `stored` without the fields that are missing in `seen`. */
function visiblePart(stored: unknown, seen: unknown): unknown {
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
function restoreHidden(stored: unknown, seen: unknown, next: unknown, path: JsonPath): void {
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
    !isDeepStrictEqual(visiblePart(storedAt(index), seen[index]), storedAt(index));
  const { origins, doubtful } = matchItems(seen, next, storedAt);
  const unsure = doubtful.find(hasHidden);
  if (unsure !== undefined) {
    throw refusal([...path, unsure], "the item has no id to tell a change from a replacement");
  }
  for (const [at, index] of origins.entries()) {
    if (index === undefined || !hasHidden(index)) continue;
    restoreHidden(storedAt(index), seen[index], next[at], [...path, index]);
  }
}
