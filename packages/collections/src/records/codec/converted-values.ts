/**
 * Refuses objects whose JSON would mislead. That of Temporal's values has a varying number of digits
 * or a local time, so it does not sort by time. That of an instance lacks its private fields.
 */
import { formatPath, type JsonPath } from "@titan/kv-common";
import { kindOf } from "@titan/platform/portable-checks";
import { toFieldPath } from "../../format/path-steps.js";

const UNSORTED = ["Temporal.Instant", "Temporal.ZonedDateTime", "Temporal.Duration"];

/** For a collection without a schema, which would read the value back as its JSON. */
export function refuseUnreadable(value: object, path: JsonPath): void {
  if (!("toJSON" in value)) {
    throw new TypeError(
      `${formatPath(path) || "the record"}: JSON cannot represent ${value.constructor?.name}, which has methods or accessors; give it a toJSON method, or store a plain copy`,
    );
  }
  if (!kindOf(value).startsWith("Temporal.")) return;
  throw new TypeError(
    `${formatPath(path)}: this ${kindOf(value)} would not read back from JSON; convert it, for example to its epochMilliseconds, or give the collection a schema that does`,
  );
}

/** For a collection whose schema reads the value back. */
export function refuseUnsorted(value: object, path: JsonPath, indexed: readonly string[]): void {
  if (!UNSORTED.includes(kindOf(value))) return;
  const field = toFieldPath(path).replace(/(\[\])+$/, "");
  if (!indexed.includes(field)) return;
  throw new TypeError(
    `${formatPath(path)}: an index would not sort the JSON of a ${kindOf(value)} by time; store it as a number, such as its epochMilliseconds`,
  );
}
