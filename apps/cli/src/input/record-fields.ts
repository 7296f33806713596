/** What some stored records show about a collection's fields. An import has no other schema. */

import type { CollectionDefinition } from "@titan/collections";
import { hasFields, keptTypeNamed, keptTypeOf } from "@titan/kv-common";
import { excerpt, normalizeName } from "@titan/kv-common/import";

/** A `date` is a string such as 2027-01-31, and a `time` one as `Date` writes it to JSON. */
export const JSON_TYPES = ["string", "number", "boolean", "date", "time", "json"] as const;
/** One of {@link JSON_TYPES}, or the name of a kept type, such as `Date`. */
export type FieldType = string;

const DATE = /^\d{4}-\d\d-\d\d$/;
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** These bound the memory for records that use data as the names of fields. */
const MAX_FIELDS = 10_000;
const MAX_DEPTH = 8;

interface Field {
  readonly types: Set<FieldType>;
  /** How many records have the field, and whether it is null or "" in any. */
  count: number;
  hasNull: boolean;
  hasEmptyText: boolean;
}

export class FieldSamples {
  recordCount = 0;
  /** The fields by their paths, such as `address.city`. */
  readonly #fields = new Map<string, Field>();

  constructor({ key, indexes }: CollectionDefinition) {
    const paths = indexes.flatMap(({ fields, where = {} }) => [...fields, ...Object.keys(where)]);
    for (const path of [key, ...paths]) {
      const [outer = path, within] = path.split("[]");
      const field = this.#fieldAt(outer);
      if (within !== undefined) field?.types.add("json");
    }
  }

  add(record: Record<string, unknown>): void {
    this.recordCount += 1;
    this.#addFields(record, []);
  }

  /** The path that a column's heading means: a known one, whatever its case and separators, or itself. */
  pathOf(heading: string): string {
    if (this.#fields.has(heading)) return heading;
    const name = normalizeName(heading);
    const [match, other] = this.#fields.keys().filter((path) => normalizeName(path) === name);
    return match !== undefined && other === undefined ? match : heading;
  }

  /** The type of a field, if all records agree on it. */
  typeOf(path: string): FieldType | undefined {
    const types = [...(this.#fields.get(path)?.types ?? [])];
    if (types.length === 1) return types[0];
    // Earlier releases stored a `Date` as its string.
    if (types.toSorted().join() === "Date,time") return "Date";
    return types.length > 1 && types.every(isText) ? "string" : undefined;
  }

  /** A kept type that some records have in a field, if any has one. */
  keptTypeAt(path: string): FieldType | undefined {
    return this.#fields.get(path)?.types.values().find(keptTypeNamed);
  }

  /** How the records say that a field has no value: with "", with null, or by leaving it out. */
  emptyValueOf(path: string): "" | null | undefined {
    const field = this.#fields.get(path);
    if (field?.hasEmptyText) return "";
    if (field === undefined || field.count === 0 || field.count < this.recordCount)
      return undefined;
    if (field.hasNull) return null;
    return this.typeOf(path) === "string" ? "" : undefined;
  }

  /** Describes the top-level fields in which a record differs from all samples. */
  *odditiesOf(record: Record<string, unknown>): Generator<string> {
    if (this.recordCount === 0) return;
    for (const [name, value] of Object.entries(record)) {
      if (!this.#fields.has(name)) yield `the field ${excerpt(name)} is new to the collection`;
      else if (!this.fits(name, value))
        yield `the field ${excerpt(name)} has another type than in the existing records`;
    }
  }

  /** Whether some sample has the value's type in that field, or none has any. */
  fits(path: string, value: unknown): boolean {
    const types = this.#fields.get(path)?.types;
    if (types === undefined || types.size === 0 || value === null) return true;
    if (value instanceof Date && types.has("time")) return true;
    return typeof value === "string" ? types.values().some(isText) : types.has(typeOfValue(value));
  }

  #addFields(object: Record<string, unknown>, outer: readonly string[]): void {
    for (const [name, value] of Object.entries(object)) {
      const steps = [...outer, name];
      const field = this.#fieldAt(steps.join("."));
      if (field === undefined) continue;
      field.count += 1;
      if (value === null) field.hasNull = true;
      else if (value === "") field.hasEmptyText = true;
      else field.types.add(typeOfValue(value));
      if (hasFields(value) && steps.length < MAX_DEPTH) this.#addFields(value, steps);
    }
  }

  #fieldAt(path: string): Field | undefined {
    if (!this.#fields.has(path) && this.#fields.size < MAX_FIELDS)
      this.#fields.set(path, { types: new Set(), count: 0, hasNull: false, hasEmptyText: false });
    return this.#fields.get(path);
  }
}

function isText(type: FieldType): boolean {
  return type === "string" || type === "date" || type === "time";
}

function typeOfValue(value: unknown): FieldType {
  if (typeof value === "number") return "number";
  if (typeof value === "boolean") return "boolean";
  if (typeof value !== "string") return keptTypeOf(value)?.name ?? "json";
  if (DATE.test(value)) return "date";
  return TIME.test(value) ? "time" : "string";
}
