/**
 * Warns when an `update` loses unknown fields of an object that a zod codec stores as JSON text.
 * The merge cannot put such fields back into a string.
 */
import { warnOnce } from "@titan/platform/portable-checks";
import { formatPath, type JsonPath } from "../values/json-path.js";
import { attempt } from "../values/value-parts.js";
import { type Effect, mergeJson } from "./json-merge.js";

const PROBLEM =
  "update() drops this stored field, which its codec does not know; use a schema that keeps unknown fields";

/** Warns if `merged` replaces a JSON text of `stored` that has fields which its codec strips. */
export function warnOfDroppedFields(stored: unknown, seen: unknown, merged: unknown): void {
  for (const { kind, path, value } of effectsOf(stored, seen, [])) {
    if (kind !== "replaced" || typeof value !== "string") continue;
    const [shown, next] = [valueAt(seen, path), valueAt(merged, path)];
    if (typeof shown !== "string" || typeof next !== "string" || next === value) continue;
    const inner = attempt(() => effectsOf(JSON.parse(value), JSON.parse(shown), path));
    const lost = inner?.find((effect) => effect.kind === "stripped");
    // The text is not lost if it still occurs elsewhere in the result, as when its array item has
    // moved.
    if (lost === undefined || JSON.stringify(merged).includes(JSON.stringify(value))) continue;
    warnOnce(`${formatPath(lost.path)}: ${PROBLEM}`, "TitanValueWarning", PROBLEM);
    return;
  }
}

function effectsOf(stored: unknown, seen: unknown, path: JsonPath): Effect[] {
  const effects: Effect[] = [];
  const undoes = (effect: Effect): boolean => {
    effects.push(effect);
    return false;
  };
  mergeJson([stored, seen, seen], path, { undoes, identities: undefined, movable: undefined });
  return effects;
}

function valueAt(whole: unknown, path: JsonPath): unknown {
  return path.reduce((part: unknown, step) => Object(part)[step], whole);
}
