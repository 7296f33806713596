/**
 * Protects the unknown fields of an object that a zod codec stores as JSON text. The merge cannot put
 * such fields back into a string, so an `update` keeps the text or fails.
 */
import { formatPath, type JsonPath } from "../values/json-path.js";
import { attempt } from "../values/value-parts.js";
import { type Effect, mergeJson } from "./json-merge.js";

/** The path of a field in the stored JSON text of `effect` that its codec strips, if there is one. */
export function hiddenEncodedField({ path, value, seen }: Effect): JsonPath | undefined {
  if (typeof value !== "string" || typeof seen !== "string") return undefined;
  const texts = attempt((): unknown[] => [JSON.parse(value), JSON.parse(seen)]);
  if (texts === undefined) return undefined;
  const [stored, shown] = texts;
  let hidden: JsonPath | undefined;
  const undoes = (effect: Effect): boolean => {
    if (effect.kind === "stripped") hidden ??= effect.path;
    return false;
  };
  mergeJson([stored, shown, shown], path, { undoes, identities: undefined, movable: undefined });
  return hidden;
}

/** @throws TypeError if overwriting the stored value of `effect` would lose such a field */
export function checkEncodedFields(effect: Effect): void {
  const hidden = hiddenEncodedField(effect);
  if (hidden === undefined) return;
  throw new TypeError(
    `${formatPath(hidden)}: update() would drop this stored field, which its codec does not know; use a schema that keeps unknown fields, or put() to replace the whole value`,
  );
}
