/** Compares the values of a live query, so that an equal one is not delivered again. */
import { isDate, isSameJson, keptTypeOf } from "@titan/kv-common";

/** A value may have cycles, so those that are nested more deeply count as different. */
const MAX_DEPTH = 64;

/**
 * Compares values deeply. Two instances of a class count as different, since their state may be
 * private, unless it is a kept type such as `Date`.
 */
export function isSameValue(a: unknown, b: unknown, depth: number = 0): boolean {
  if (Object.is(a, b)) return true;
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime();
  if (keptTypeOf(a) !== undefined) return isSameJson(a, b);
  if (!isPlain(a) || !isPlain(b) || depth === MAX_DEPTH) return false;
  const names = Object.keys(a);
  if (Array.isArray(a) !== Array.isArray(b) || names.length !== Object.keys(b).length) return false;
  return names.every((name) => Object.hasOwn(b, name) && isSameValue(a[name], b[name], depth + 1));
}

/** These begin an object in a list of contents, so that no other value can be mistaken for one. */
const OBJECT = Symbol("object");
const REPEATED = Symbol("repeated");
/** Getters can make a value endless, so one with more parts than this equals nothing. */
const MAX_PARTS = 2_000_000;

/**
 * Lists all that a function's value holds, in order, because its reader may change it. Each object
 * is visited once, however many others refer to it.
 * @returns undefined if the value equals nothing, as when it has an instance of an unknown class
 */
export function contentsOf(value: unknown): unknown[] | undefined {
  const contents: unknown[] = [];
  const numbers = new Map<object, number>();
  const queue = [value];
  for (const one of queue) {
    if (typeof one !== "object" || one === null) contents.push(one);
    else if (numbers.has(one)) contents.push(REPEATED, numbers.get(one));
    else {
      const parts = partsOf(one);
      if (parts === undefined || queue.length + parts.length > MAX_PARTS) return undefined;
      numbers.set(one, numbers.size);
      contents.push(OBJECT, parts.length);
      for (const part of parts) queue.push(part);
    }
  }
  return contents;
}

export function isSameContents(a: unknown[] | undefined, b: unknown[] | undefined): boolean {
  return a !== undefined && a.length === b?.length && a.every((one, at) => Object.is(one, b[at]));
}

/** The kind of an object, followed by what it holds. */
function partsOf(value: object): unknown[] | undefined {
  if (isDate(value)) return ["Date", value.getTime()];
  if (isPlain(value)) {
    const parts: unknown[] = [Array.isArray(value) ? "Array" : "Object"];
    for (const name of Reflect.ownKeys(value)) parts.push(name, Reflect.get(value, name));
    return parts;
  }
  const tag = String(Reflect.get(value, Symbol.toStringTag));
  if (tag === "Uint8Array") return [tag, (value as Uint8Array).join()];
  if (tag === "Map" || tag === "Set") return [tag, ...(value as Iterable<unknown>)];
  return tag.startsWith("Temporal.") ? [tag, JSON.stringify(value)] : undefined;
}

function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return Array.isArray(value) || prototype === Object.prototype || prototype === null;
}
