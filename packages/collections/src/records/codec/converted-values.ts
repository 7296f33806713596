/**
 * Refuses an indexed value that a schema stores as a string which does not sort as the values do.
 * The digits of a bigint do not, and the JSON of some Temporal types has a varying number of digits
 * or a local time.
 */
import { attempt, codecsAt, keptTypeOf, type StandardSchema, untyped } from "@titan/kv-common";
import { Field } from "../../format/field-paths.js";
import { stepsOf } from "../../format/path-steps.js";

const UNSORTED = ["Instant", "ZonedDateTime", "Duration"];

/** Returns a check of a record's stored data, given the schema's output for it. */
export function unsortedCheck(
  schema: StandardSchema,
  paths: readonly string[],
): (data: unknown, output: unknown) => void {
  const checked = paths.map((path) => {
    // Queries check the order of a codec's field, and can still look up its exact values.
    const hasCodec = codecsAt(schema, stepsOf(path)).length > 0;
    return {
      path,
      field: new Field(path, path),
      types: hasCodec ? UNSORTED : [...UNSORTED, "bigint"],
    };
  });
  return (data, output) => {
    for (const { path, field, types } of checked) {
      const valuesIn = (record: unknown): unknown[] => attempt(() => field.valuesIn(record)) ?? [];
      for (const value of valuesIn(output).flat()) {
        const name = keptTypeOf(value)?.name ?? "";
        if (!types.includes(name)) continue;
        const texts: unknown[] = [untyped(value), Object(value).toJSON?.()];
        if (
          !valuesIn(data)
            .flat()
            .some((stored) => texts.includes(stored))
        )
          continue;
        throw new TypeError(
          `${path}: an index would not sort the string that the schema stores for this ${name}; declare the field as a bigint or an Instant, without a conversion, or store a number`,
        );
      }
    }
  };
}
