/** Keeps the stored fields that a schema hides from the function of an `update`. */
import { isDeepStrictEqual } from "node:util";
import { isRecord } from "@titan/platform";
import type { JsonPath } from "./json-path.js";
import { decodeJson, encodeJson } from "./json-values.js";
import { refusal, restoreHidden, visiblePart } from "./restore-hidden.js";
import { attempt } from "./schema-values.js";
import type { ResolvedCodec } from "./values.js";

/** In a path of this file, this index stands for every item of an array. */
const EACH = 0;
/** Each field that a renaming schema does not show costs up to two decodings. */
const MAX_PROBES = 256;
/** A value that no transform is likely to ignore. */
const JUNK = [[{}]];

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

/** A field that affects what is read is not hidden, but renamed or consumed by a transform. */
function withoutRenamed(
  stored: unknown,
  seen: unknown,
  readsAlike: (other: unknown) => boolean,
): unknown {
  let probes = 0;
  const isIgnored = (path: JsonPath): boolean => {
    if (++probes > MAX_PROBES)
      throw refusal([], "there are too many to check which of them the schema renames");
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
