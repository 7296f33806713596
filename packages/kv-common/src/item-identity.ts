/** Follows the items of arrays through the function of an `update` by their object identity. */
import type { JsonPath } from "./json-path.js";
import { attempt, contentOf, hasParts } from "./value-parts.js";

/** Where each object was in the function's argument, before the function could change that. */
export type ItemPlaces = ReadonlyMap<unknown, JsonPath>;

export interface ItemTrace {
  readonly places: ItemPlaces;
  /** What the function returned. */
  readonly result: unknown;
  /** The schema's output for that result, which consists of other objects. */
  readonly output: unknown;
}

export function placesIn(argument: unknown): ItemPlaces {
  const places = new Map<unknown, JsonPath>(hasParts(argument) ? [[argument, []]] : []);
  for (const [parent, path] of places) {
    for (const [name, part] of Object.entries(parent as object)) {
      if (hasParts(part) && !places.has(part)) places.set(part, [...path, name]);
    }
  }
  return places;
}

/**
 * Maps items of `next` to the items of `seen` that were the same object.
 * @param seen the function's argument as JSON data
 * @param next the trace's output as JSON data
 */
export function traceItems(trace: ItemTrace, seen: unknown, next: unknown): Map<unknown, unknown> {
  const origins = new Map<unknown, unknown>();
  const visit = (given: unknown, output: unknown, data: unknown): void => {
    if (!hasParts(given) || !hasParts(output) || !hasParts(data)) return;
    const path = trace.places.get(given);
    const origin = path?.reduce((parent: unknown, step) => Object(parent)[step], seen);
    if (hasParts(origin)) origins.set(data, origin);
    const areArrays = Array.isArray(given) && Array.isArray(output);
    const parts: unknown = areArrays ? attempt(() => inOrderOf(output, given)) : given;
    for (const name of Object.keys(data)) visit(Object(parts)[name], output[name], data[name]);
  };
  visit(trace.result, trace.output, next);
  return origins;
}

/** The given item for each item of `output`, where that is certain. A schema may sort or filter. */
function inOrderOf(output: readonly unknown[], given: readonly unknown[]): unknown[] {
  const byContent = new Map<string, unknown[]>();
  for (const item of given.toReversed()) {
    const content = contentOf(item);
    if (byContent.get(content)?.push(item) === undefined) byContent.set(content, [item]);
  }
  const found = output.map((item) => byContent.get(contentOf(item))?.pop());
  const left = [...byContent.values()].flat();
  const isOneTransformed = left.length === 1 && given.length === output.length;
  return isOneTransformed ? found.map((item) => item ?? left[0]) : found;
}
