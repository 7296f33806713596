/**
 * Refuses values of Temporal where their JSON would mislead. Its text has a varying number of digits
 * or a local time, so it does not sort by time.
 */
import { formatPath, type JsonPath } from "@titan/kv-common";
import { kindOf } from "@titan/platform/portable-checks";
import { toFieldPath } from "./stripped-fields.js";

const UNSORTED = ["Temporal.Instant", "Temporal.ZonedDateTime", "Temporal.Duration"];

/** For a collection without a schema, which would read the value back as a string. */
export function refuseTemporal(value: object, path: JsonPath): void {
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
