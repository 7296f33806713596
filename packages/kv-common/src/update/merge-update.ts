/**
 * Decides what an `update` under a schema stores, so that it keeps the data that its function could
 * not see, such as a field of a newer program. `json-merge.ts` defines `stored`, `seen`, `next` and
 * *effects*, with an example. A *fallback* is what a schema returns in place of an invalid value,
 * as zod's `catch` does.
 *
 * 1. List the schema's effects, and group them by kind and field.
 * 2. Choose the groups whose stored state should be kept.
 * 3. Undo those groups, as long as the schema gives the same output for the result as for `next`.
 * 4. Refuse the update if a remaining effect would lose data that the function did not see.
 */
import { isRecord } from "@titan/platform";
import { warnOnce } from "@titan/platform/portable-checks";
import { formatPath, type JsonPath } from "../values/json-path.js";
import { featuresOf } from "../values/libraries/structure.js";
import { hasFallbackAt, usesFallbackAt } from "../values/schema-fields.js";
import type { StandardSchema } from "../values/standard-schema.js";
import { attempt, isSameJson } from "../values/value-parts.js";
import { checkEncodedFields, hiddenEncodedField } from "./encoded-fields.js";
import { type ItemTrace, traceItems } from "./item-identity.js";
import { differences, type Effect, mergeJson, movableItems } from "./json-merge.js";
import { Prober } from "./schema-probes.js";

/** The input of {@link mergeUpdate}. All values are JSON data. */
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
  /**
   * The JSON text of the function's argument before the call. It is set only if the function
   * returned that same argument.
   */
  readonly returned?: string | undefined;
  /** For a record of a collection: the paths of its indexed fields, such as `items[].sku`. */
  readonly indexed?: readonly string[];
  readonly trace?: ItemTrace | undefined;
  /** The schema behind `read`. It tells where there are fallbacks and codecs. */
  readonly schema?: StandardSchema | undefined;
}

/** The effects of one kind on one field, in all items of the arrays above it. */
type Group = [Effect, ...Effect[]];

/**
 * Returns the value to store. The schema reads it as `next`, and it includes the defaults of
 * `next`. It keeps unknown fields, and the stored form of unchanged values. A transform's output
 * replaces that form only in an indexed field, or if the function has changed nothing. A fallback
 * never replaces it.
 * @throws TypeError if that would lose stored data that the function did not see
 */
export function mergeUpdate(update: Update): unknown {
  const { stored, next, read, shown, indexed, trace, schema } = update;
  const seen: unknown = shown ? JSON.parse(shown) : read(stored);
  if (isSameJson(stored, seen)) return next;
  const identities = trace && traceItems(trace, seen, next);
  const movable = identities && movableItems(stored, seen, identities);
  const merge = (undoes: (effect: Effect) => boolean, onOverwritten?: (effect: Effect) => void) =>
    mergeJson([stored, seen, next], [], { undoes, identities, movable, onOverwritten });
  // A collection protects the JSON texts of its codecs itself.
  const hasTexts = indexed === undefined && schema !== undefined && featuresOf(schema).hasCodec;
  const groups = new Map<string, Group>();
  // This first pass undoes nothing. It only collects the effects.
  merge((effect) => {
    addTo(groups, effect);
    return false;
  });
  if (groups.size === 0 && !hasTexts) return next;
  const prober = new Prober(stored, read);
  const expected = read(next);
  const replaced = [...groups.values()].filter(([{ kind }]) => kind === "replaced");
  // A fallback such as a random ID differs with each read of the value that it replaces.
  const varies = (place: string): boolean =>
    replaced.some(([{ path }]) => isWithin(place, path)) &&
    differences(read(stored), seen).includes(place);
  const undone = new Set<string>();
  let merged = next;
  // Undoes the named groups together if the schema still reads the result as expected. Otherwise it
  // tries each half, so that one failing group does not prevent undoing the others.
  const undo = (names: readonly string[]): void => {
    if (names.length === 0) return;
    const chosen = new Set([...undone, ...names]);
    const candidate = merge((effect) => chosen.has(nameOf(effect)));
    if (prober.readsAs(candidate, expected, varies)) {
      merged = candidate;
      for (const name of names) undone.add(name);
    } else if (names.length > 1 && !prober.isExhausted) {
      undo(names.slice(0, names.length >> 1));
      undo(names.slice(names.length >> 1));
    }
  };
  const isUnchanged = isSameJson(seen, next) || update.returned === JSON.stringify(next);
  // A function that returns its argument unchanged, as in `update(key, (old) => old)`, asks for the
  // value to be stored as the schema reads it. Outside collections, that also drops a stripped
  // field that the schema still uses, such as the old name of a renamed field.
  const tidies = isUnchanged && update.returned !== undefined;
  const dropsOldNames = tidies && indexed === undefined;
  // Whether to undo a group, and so keep what is stored.
  const isWanted = (group: Group): boolean => {
    const [{ kind, path, lostItem, hasMoved }] = group;
    if (lostItem !== undefined) return false;
    if (kind === "omitted") return true;
    if (kind === "stripped") return !dropsOldNames || prober.ignores(group);
    const isIndexed = indexed?.some((field) => isWithin(`.${field}`, path)) === true;
    // An added field is a default, which is stored. The exception is an unindexed field that is
    // part of a fallback for the object around it.
    if (kind === "added") return !isIndexed && prober.ignoresAny(group.map(parentOf) as Group);
    if (hasTexts && group.some(hiddenEncodedField)) return true;
    // A replaced value keeps its stored form. A transform's output is stored instead if nothing
    // else has changed, if the field is indexed, or if its item has moved to a place that may be
    // indexed. A fallback is never stored.
    return !(isUnchanged || isIndexed || hasMoved) || prober.ignoresAny(group);
  };
  undo([...groups].filter(([, group]) => isWanted(group)).map(([name]) => name));
  for (const [name, group] of groups) {
    const [{ kind }] = group;
    if (undone.has(name) && (tidies || isBehindFallback(group, update))) warnOfKeptValue(group);
    if (undone.has(name) || kind === "added" || (isUnchanged && kind !== "stripped")) continue;
    checkDroppable(group, prober, indexed !== undefined);
  }
  if (hasTexts) merge((effect) => undone.has(nameOf(effect)), checkEncodedFields);
  return merged;
}

/** The groups that have caused a warning. Their number is bounded, since field names may be data. */
const reportedGroups = new Set<string>();
const MAX_REPORTED_GROUPS = 32;

/** Whether the function saw a fallback in place of a stored value, which no warning has reported yet. */
function isBehindFallback(group: Group, { schema, stored, shown, trace }: Update): boolean {
  const [effect] = group;
  // A collection also merges records for its own maintenance, where no function has run.
  const hasFunction = shown !== undefined || trace !== undefined;
  if (effect.kind !== "replaced" || schema === undefined || !hasFunction) return false;
  if (reportedGroups.size === MAX_REPORTED_GROUPS || reportedGroups.has(nameOf(effect)))
    return false;
  // The structure is checked first, because validating a field runs the program's functions.
  const check = (): boolean =>
    hasFallbackAt(schema, effect.path) && usesFallbackAt(schema, stored, effect.path);
  return attempt(check) === true;
}

/**
 * Warns that a stored value stays although the function may have meant to change it. The function
 * may have assigned the fallback that it saw, or returned its argument in order to remove items
 * that the schema filters out. Neither has any effect.
 */
function warnOfKeptValue([effect]: Group): void {
  const { kind, path } = effect;
  if (kind !== "replaced" && kind !== "omitted") return;
  if (reportedGroups.size === MAX_REPORTED_GROUPS) return;
  reportedGroups.add(nameOf(effect));
  const change = kind === "omitted" ? "filters out" : "replaces by a fallback";
  const message = `${formatPath(path) || "the value"}: update() keeps this stored value, which the schema ${change}; to overwrite it, use put() or a collection's patch(). A function that has nothing to change can return undefined`;
  warnOnce(message, "TitanValueWarning", nameOf(effect));
}

function addTo(groups: Map<string, Group>, effect: Effect): void {
  const name = nameOf(effect);
  if (groups.get(name)?.push(effect) === undefined) groups.set(name, [effect]);
}

/** The name of an effect's group. It leaves out array indexes, so all items share one group. */
function nameOf({ kind, path, lostItem, hasMoved }: Effect): string {
  return JSON.stringify([
    kind,
    !lostItem,
    !hasMoved,
    path.map((step) => typeof step === "string" && step),
  ]);
}

function parentOf(effect: Effect): Effect {
  return { ...effect, path: effect.path.slice(0, -1) };
}

/** Whether a place, such as `.items[].sku`, is at or below `path` in any item of its arrays. */
function isWithin(place: string, path: JsonPath): boolean {
  const start = path.map((step) => (typeof step === "string" ? `.${step}` : "[]")).join("");
  return [".", "["].some((separator) => `${place}.`.startsWith(start + separator));
}

/**
 * Checks a group of effects that was not undone. A stored value may be dropped if it affects what
 * is read, since the schema's output then carries its information.
 * @throws TypeError if a value that the schema ignores would be lost
 */
function checkDroppable(group: Group, prober: Prober, isCollection: boolean): void {
  const [{ kind, path, value, lostItem, hasMoved }] = group;
  const parts = new Map<string, Group>();
  if (kind === "stripped") for (const part of group.flatMap(fieldsBelow)) addTo(parts, part);
  // In a collection, a stripped top-level field without nested fields may be dropped. It could not
  // be kept beside the new value, so it is assumed to be the old name of a renamed field.
  const isPlain = kind === "stripped" && path.length === 1 && !isRecord(value) && parts.size === 0;
  if (isCollection && isPlain) return;
  const lost = [group, ...parts.values()].find((one) => prober.ignores(one));
  if (lost === undefined) return;
  let reason =
    lost === group ? "they do not fit the new value" : "it renames the field that holds them";
  if (hasMoved) reason = "they do not fit the array that their item has moved to";
  if (lostItem)
    reason =
      "the array item has no id, so a change cannot be told from a replacement unless it is made in place";
  throw new TypeError(
    `${formatPath(lostItem ?? lost[0].path) || "the value"}: update() would drop stored fields that the schema does not know, as ${reason}; use a schema that keeps unknown fields, or put() to replace the whole value`,
  );
}

function fieldsBelow({ kind, path, value }: Effect): Effect[] {
  const parts = Array.isArray(value)
    ? value.entries()
    : Object.entries(isRecord(value) ? value : {});
  return [...parts].flatMap(([step, part]) => {
    const effect = { kind, path: [...path, step], value: part as unknown };
    return [...(typeof step === "string" ? [effect] : []), ...fieldsBelow(effect)];
  });
}
