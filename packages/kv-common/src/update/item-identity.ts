/**
 * Follows the items of arrays through the function of an `update` by their object identity.
 *
 * If the function sorts an array or changes an item in place, the items are still the same objects.
 * So `json-merge.ts` can give each one its hidden fields back without guessing. *Hidden fields* are
 * stored fields that the schema strips on reading, such as those that a newer program has added.
 */

import type { JsonPath } from "../values/json-path.js";
import { attempt, contentOf, hasParts } from "../values/value-parts.js";
import { idOf } from "./array-items.js";

interface Place {
  readonly path: JsonPath;
  readonly id?: string | undefined;
}

/** The place and id of each object in the function's argument, before the function could change them. */
export type ItemPlaces = ReadonlyMap<unknown, Place>;

export interface ItemTrace {
  readonly places: ItemPlaces;
  /** What the function returned. */
  readonly result: unknown;
  /** The schema's output for that result. Its objects are copies, and have lost their identity. */
  readonly output: unknown;
}

export function placesIn(argument: unknown): ItemPlaces {
  const places = new Map<unknown, Place>(hasParts(argument) ? [[argument, { path: [] }]] : []);
  for (const [parent, { path }] of places) {
    for (const [name, part] of Object.entries(parent as object)) {
      if (hasParts(part) && !places.has(part))
        places.set(part, { path: [...path, name], id: attempt(() => idOf(part)) });
    }
  }
  return places;
}

/**
 * Maps array items of `next` to the items of `seen` that were the same object, unless its id has changed.
 * @param seen the function's argument as JSON data
 * @param next the trace's output as JSON data
 */
export function traceItems(trace: ItemTrace, seen: unknown, next: unknown): Map<unknown, unknown> {
  const origins = new Map<unknown, unknown>();
  const visit = (given: unknown, output: unknown, data: unknown, isItem: boolean): void => {
    if (!hasParts(given) || !hasParts(output) || !hasParts(data)) return;
    const place = isItem ? trace.places.get(given) : undefined;
    const origin = place?.path.reduce((parent: unknown, step) => Object(parent)[step], seen);
    const keepsId = place?.id === undefined || place.id === attempt(() => idOf(given));
    if (hasParts(origin) && keepsId) origins.set(data, origin);
    const areArrays = Array.isArray(given) && Array.isArray(output);
    const parts: unknown = areArrays ? attempt(() => inOrderOf(output, given)) : given;
    for (const name of Object.keys(data))
      visit(Object(parts)[name], output[name], data[name], Array.isArray(data));
  };
  visit(trace.result, trace.output, next, false);
  return origins;
}

/**
 * For each item of `output`, the item of `given` from which the schema made it, or `undefined` if
 * that is uncertain. Positions do not tell, since a schema may sort or filter.
 */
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
