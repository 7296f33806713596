/**
 * Decides what an `update` under a schema stores: it keeps each stored part that its function left
 * unchanged, such as a field of a newer program. `json-merge.ts` defines `stored`, `seen`, `next`
 * and *effects*, with an example.
 *
 * Like every write, the result must read back. It may not if the schema computes a changed field
 * from a kept one, as when it renames a field. The schema's output then replaces the parts that it
 * was computed from. An update that would lose any other stored data is refused.
 */
import { warnOnce } from "@titan/platform/portable-checks";
import { formatPath, type JsonPath } from "../values/json-path.js";
import { featuresOf } from "../values/libraries/structure.js";
import type { StandardSchema } from "../values/standard-schema.js";
import { parseJson } from "../values/typed-json.js";
import { attempt, hasParts, isSameJson } from "../values/value-parts.js";
import { checkEncodedFields, hiddenEncodedField } from "./encoded-fields.js";
import { type ItemTrace, traceItems } from "./item-identity.js";
import { differences, type Effect, mergeJson, movableItems } from "./json-merge.js";
import { isWithin, placeOf, StoredParts } from "./stored-parts.js";

/** The input of {@link mergeUpdate}. All values are data in its stored form. */
export interface Update {
  readonly stored: unknown;
  /** The schema's output for the function's result. */
  readonly next: unknown;
  /** The schema's output for a stored value. It may throw, and must not change its argument. */
  readonly read: (stored: unknown) => unknown;
  /**
   * The JSON text of the function's argument. Reading `stored` again may not reproduce it, since a
   * fallback can be random.
   */
  readonly shown?: string | undefined;
  /** For a record of a collection: the paths of its indexed fields, such as `items[].sku`. */
  readonly indexed?: readonly string[];
  readonly trace?: ItemTrace | undefined;
  /** The schema behind `read`. Its structure tells where there are fallbacks and transforms. */
  readonly schema: StandardSchema;
}

interface Merged {
  readonly value: unknown;
  /** The effects that were undone, so that `value` has the stored state there. */
  readonly kept: Effect[];
  /** The effects within array items that the result has no match for. */
  readonly lost: Effect[];
  readonly overwritten: Effect[];
}

/**
 * Returns the value to store. The schema reads it as `next`, and it includes the defaults of
 * `next`. It keeps unknown fields, and the stored form of unchanged values. A transform's output
 * replaces that form in an indexed field, but a fallback never does.
 * @throws TypeError if that would lose stored data that the function did not see
 */
export function mergeUpdate(update: Update): unknown {
  const { stored, next, read, shown, indexed = [], trace, schema } = update;
  const seen: unknown = shown ? parseJson(shown) : read(stored);
  if (isSameJson(stored, seen)) return next;
  const identities = trace && traceItems(trace, seen, next);
  const movable = identities && movableItems(stored, seen, identities);
  const parts = new StoredParts(schema, stored);
  const { hasCodec } = featuresOf(schema);

  const keeps = (effect: Effect): boolean => {
    const { kind, path, hasMoved } = effect;
    if (kind === "stripped" || kind === "omitted") return true;
    const isIndexed = indexed.some((field) => isWithin(`.${field}`, path));
    // An added field is a default, which is stored, unless it is part of its object's fallback.
    if (kind === "added") return !isIndexed && parts.hasFallback(path.slice(0, -1));
    // An item may have moved to an array that is indexed.
    if (!isIndexed && !hasMoved) return true;
    return parts.hasFallback(path) || (hasCodec && hiddenEncodedField(effect) !== undefined);
  };
  const merge = (released: ReadonlySet<string>): Merged => {
    const [kept, lost, overwritten]: [Effect[], Effect[], Effect[]] = [[], [], []];
    const undoes = (effect: Effect): boolean => {
      if (effect.lostItem) lost.push(effect);
      const isKept = !effect.lostItem && keeps(effect) && !released.has(nameOf(effect));
      if (isKept) kept.push(effect);
      return isKept;
    };
    const onOverwritten = (effect: Effect): void => void overwritten.push(effect);
    const merging = { undoes, identities, movable, onOverwritten };
    return { value: mergeJson([stored, seen, next], [], merging), kept, lost, overwritten };
  };

  let merged = merge(new Set());
  const hidden = merged.lost.find((effect) => parts.isHidden(effect));
  if (hidden) throw refusal(hidden.lostItem ?? hidden.path, WITHOUT_ID);
  if (!readsBack(merged, update)) {
    const { kept } = merged;
    const converted = kept.filter((effect) => parts.isCarried(effect));
    merged = merge(new Set(converted.map(nameOf)));
    if (converted.length === 0 || !readsBack(merged, update)) {
      const renamed = oldNameAmong(merged.kept, parts);
      if (renamed) merged = merge(new Set([...converted, renamed].map(nameOf)));
      if (!renamed || !readsBack(merged, update)) throw misfit(kept, parts);
    }
  }
  if (hasCodec) for (const effect of merged.overwritten) checkEncodedFields(effect);
  // A collection also merges records for its own maintenance, where no function has run.
  if (shown !== undefined || trace !== undefined)
    warnOfKeptValues(merged.kept, parts, isSameJson(seen, next));
  return merged.value;
}

/** The same name stands for an effect in all items of the arrays above it. */
function nameOf({ kind, path, isShown }: Effect): string {
  return `${kind} ${kind === "omitted" && isShown} ${placeOf(path)}`;
}

/**
 * Whether the schema reads the merged value as it reads the function's result. A kept value that
 * the schema reads by itself is exempt, since a fallback such as a random ID differs with each read.
 */
function readsBack({ value, kept }: Merged, { read, next, schema }: Update): boolean {
  if (kept.length === 0) return true;
  const parts = new StoredParts(schema, value);
  const isExempt = (place: string): boolean =>
    kept.some(
      ({ kind, path }) =>
        (kind === "replaced" || kind === "added") &&
        isWithin(place, path) &&
        (parts.isIndependent(path) || parts.hasFallback(path)),
    );
  return attempt(() => differences(read(value), read(next)).every(isExempt)) === true;
}

/**
 * The stripped field that a transform of its object has renamed, if only one field can be that: the
 * one whose value the function saw under another name, or else the only one without parts.
 */
function oldNameAmong(kept: readonly Effect[], parts: StoredParts): Effect | undefined {
  const stripped = kept.filter(
    ({ kind, path, hasMoved }) => kind === "stripped" && !hasMoved && parts.isTransformed(path),
  );
  const shown = stripped.filter(({ isShown }) => isShown);
  const candidates = shown.length > 0 ? shown : stripped.filter(({ value }) => !hasParts(value));
  return new Set(candidates.map(nameOf)).size === 1 ? candidates[0] : undefined;
}

const WITHOUT_ID =
  "the array item has no id, so a change cannot be told from a replacement unless it is made in place";

/** The error for kept parts beside which the function's result does not read back. */
function misfit(kept: readonly Effect[], parts: StoredParts): TypeError {
  const hidden = kept.filter((effect) => parts.isHidden(effect));
  const moved = hidden.find(({ hasMoved }) => hasMoved);
  if (moved) return refusal(moved.path, "they do not fit the array that their item has moved to");
  const [first = kept[0] as Effect] = hidden;
  return refusal(parts.unknownPathIn(first) ?? first.path, "they do not fit the new value");
}

function refusal(path: JsonPath, reason: string): TypeError {
  return new TypeError(
    `${formatPath(path) || "the value"}: update() would drop stored fields that the schema does not know, as ${reason}; use a schema that keeps unknown fields, or put() to replace the whole value`,
  );
}

/** The places that have caused a warning. Their number is bounded, since field names may be data. */
const reported = new Set<string>();
const MAX_REPORTED = 32;

/**
 * Warns that a stored value stays although the function may have meant to change it. The function
 * may have assigned the fallback that it saw, or changed nothing in order to remove the items that
 * the schema filters out. Neither has any effect.
 */
function warnOfKeptValues(kept: readonly Effect[], parts: StoredParts, isUnchanged: boolean): void {
  for (const effect of kept) {
    const { kind, path, value, seen } = effect;
    if (kind === "stripped" || kind === "added") continue;
    const name = nameOf(effect);
    if (reported.size === MAX_REPORTED || reported.has(name)) continue;
    const isFallback = kind === "replaced" && parts.hasFallback(path);
    const isShortened = Array.isArray(value) && Array.isArray(seen) && seen.length < value.length;
    if (!isFallback && !(isUnchanged && (kind === "omitted" || isShortened))) continue;
    reported.add(name);
    const change = isFallback ? "replaces by a fallback" : "filters out";
    const message = `${formatPath(path) || "the value"}: update() keeps this stored value, which the schema ${change}; to overwrite it, use put() or a collection's patch(). A function that has nothing to change can return undefined`;
    warnOnce(message, "TitanValueWarning", name);
  }
}
