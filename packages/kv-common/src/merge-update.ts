/** Decides which of a schema's effects an `update` stores, so that it changes only what its function changed. */
import { isRecord } from "@titan/platform";
import { type Effect, isSameJson, mergeJson } from "./json-merge.js";
import { formatPath, type JsonPath } from "./json-path.js";

/** All values are JSON data. */
export interface Update {
  readonly stored: unknown;
  /** The schema's output for the function's result. */
  readonly next: unknown;
  /** The schema's output for a stored value. It may throw, and must not change its argument. */
  readonly read: (stored: unknown) => unknown;
  /** The JSON text of the function's argument. Another read may give another fallback. */
  readonly shown?: string | undefined;
  /** If the function returned its own argument: the JSON text that this had before the call. */
  readonly returned?: string | undefined;
  /** For a record of a collection: the paths of its indexed fields, such as `items[].sku`. */
  readonly indexed?: readonly string[];
}

/** The effects of one kind on one field, in all items of the arrays above it. */
type Group = [Effect, ...Effect[]];

/** Limits how often one update runs the schema. Beyond it, the update keeps a value or fails. */
const MAX_PROBES = 1024;
/** A value that no transform is likely to ignore. */
const JUNK = [[{}]];
/** A default that follows the clock looks constant within one update. */
const TIME = /\d{4}-\d\d-\d\d|\d{10}/;

/**
 * The value to store. It reads as `next` does, and otherwise differs as little as possible from
 * `stored`. A function that returns its argument unchanged asks for the schema's output instead.
 * @throws TypeError if that would lose stored data that the function did not see
 */
export function mergeUpdate(update: Update): unknown {
  const { stored, next, read, shown, indexed } = update;
  const seen: unknown = shown ? JSON.parse(shown) : read(stored);
  const groups = new Map<string, Group>();
  mergeJson([stored, seen, next], [], (effect) => {
    addTo(groups, effect);
    return false;
  });
  if (groups.size === 0) return next;
  const prober = new Prober(update);
  const expected = read(next);
  const replaced = [...groups.values()].filter(([{ kind }]) => kind === "replaced");
  // A fallback such as a random ID differs with each read of the value that it replaces.
  const varies = (place: string): boolean =>
    replaced.some(([{ path }]) => isWithin(place, path)) &&
    differences(read(stored), seen).includes(place);
  const undone = new Set<string>();
  let merged = next;
  const undo = (names: readonly string[]): void => {
    if (names.length === 0) return;
    const chosen = new Set([...undone, ...names]);
    const candidate = mergeJson([stored, seen, next], [], (effect) => chosen.has(nameOf(effect)));
    if (prober.readsAs(candidate, expected, varies)) {
      merged = candidate;
      for (const name of names) undone.add(name);
    } else if (names.length > 1 && !prober.isExhausted) {
      undo(names.slice(0, names.length >> 1));
      undo(names.slice(names.length >> 1));
    }
  };
  const isUnchanged = isSameJson(seen, next) || update.returned === JSON.stringify(next);
  const storesOutput = isUnchanged && update.returned !== undefined;
  const isWanted = (group: Group): boolean => {
    const [{ kind, lostItem }] = group;
    if (lostItem !== undefined) return false;
    if (kind === "added") return !isUnchanged && !group.some((one) => mustBeStored(one, indexed));
    if (kind === "stripped") return !storesOutput || indexed !== undefined || prober.ignores(group);
    return !storesOutput && (!isUnchanged || kind === "omitted" || prober.ignores(group));
  };
  // A field that the schema has renamed must be back before its new name can go.
  const wanted = [...groups.values()].filter(isWanted).map(([effect]) => effect);
  wanted.sort((a, b) => Number(a.kind === "added") - Number(b.kind === "added"));
  undo(wanted.map(nameOf));
  for (const [name, group] of groups) {
    const [{ kind }] = group;
    if (undone.has(name) || kind === "added" || (isUnchanged && kind !== "stripped")) continue;
    checkDroppable(group, prober, indexed !== undefined);
  }
  return merged;
}

function addTo(groups: Map<string, Group>, effect: Effect): void {
  const name = nameOf(effect);
  if (groups.get(name)?.push(effect) === undefined) groups.set(name, [effect]);
}

function nameOf({ kind, path, lostItem }: Effect): string {
  return JSON.stringify([kind, !lostItem, path.map((step) => typeof step === "string" && step)]);
}

/** Whether a default would change by the next read, or is needed by an index. */
function mustBeStored({ path, value }: Effect, indexed: readonly string[] = []): boolean {
  return indexed.some((field) => isWithin(`.${field}`, path)) || TIME.test(JSON.stringify(value));
}

/** Whether a place, such as `.items[].sku`, is at or below `path` in any item of its arrays. */
function isWithin(place: string, path: JsonPath): boolean {
  const start = path.map((step) => (typeof step === "string" ? `.${step}` : "[]")).join("");
  return [".", "["].some((separator) => `${place}.`.startsWith(start + separator));
}

/** The places at which two values differ. */
function differences(a: unknown, b: unknown, place = ""): string[] {
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length)
    return [...new Set(a.flatMap((item, at) => differences(item, b[at], `${place}[]`)))];
  if (!isRecord(a) || !isRecord(b)) return a === b ? [] : [place];
  return Object.keys({ ...a, ...b }).flatMap((one) =>
    differences(a[one], b[one], `${place}.${one}`),
  );
}

/** A stored value may go if it affects what is read, since the schema's output then stands for it. */
function checkDroppable(group: Group, prober: Prober, isCollection: boolean): void {
  const [{ kind, path, value, lostItem }] = group;
  const parts = new Map<string, Group>();
  if (kind === "stripped") for (const part of group.flatMap(fieldsBelow)) addTo(parts, part);
  // In a collection, a plain top-level field that is in the way counts as an older name.
  const isPlain = kind === "stripped" && path.length === 1 && !isRecord(value) && parts.size === 0;
  if (isCollection && isPlain) return;
  const lost = [group, ...parts.values()].find((one) => prober.ignores(one));
  if (lost === undefined) return;
  let reason =
    lost === group ? "they do not fit the new value" : "it renames the field that holds them";
  if (lostItem) reason = "the array item has no id, so a change cannot be told from a replacement";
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

/** Learns what a schema does by running it, since Standard Schema offers no other way. */
class Prober {
  readonly #update: Update;
  #probes = 0;

  constructor(update: Update) {
    this.#update = update;
  }

  get isExhausted(): boolean {
    return this.#probes >= MAX_PROBES;
  }

  readsAs(value: unknown, expected: unknown, mayDiffer = (_place: string) => false): boolean {
    this.#probes += 1;
    try {
      return differences(this.#update.read(value), expected).every(mayDiffer);
    } catch {
      return false;
    }
  }

  /** Whether the stored values of `group` have no part in what is read. */
  ignores(group: Group): boolean {
    const { stored, read } = this.#update;
    const readsAlikeWith = (value: unknown): boolean => {
      const copy: unknown = JSON.parse(JSON.stringify([stored]));
      for (const { path } of group) setAt(copy, [0, ...path], value);
      // Reading `stored` before and after rules out a difference that comes from a changing default.
      const before = read(stored);
      return this.readsAs((copy as unknown[])[0], before) || !this.readsAs(stored, before);
    };
    if (this.isExhausted || [undefined, JUNK].every(readsAlikeWith)) return true;
    return (
      group[0].kind === "replaced" && typeof group[0].value === "string" && readsAlikeWith("~")
    );
  }
}

function setAt(whole: unknown, [step = 0, ...rest]: JsonPath, value: unknown): void {
  const parent = whole as Record<string | number, unknown>;
  if (rest.length > 0) setAt(parent[step], rest, value);
  else if (value === undefined && typeof step === "string") delete parent[step];
  else parent[step] = value ?? null;
}
