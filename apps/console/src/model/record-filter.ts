/** Converts between a collection's filter and the form in which it is typed. */
import type { RecordFilter } from "./api.js";

export type Match = "equals" | "startsWith" | "range";

export interface FilterForm {
  /** By the index's fields. Each is exact, except the last one given, to which `match` applies. */
  readonly values: readonly string[];
  readonly match: Match;
  /** The end of a range. */
  readonly end: string;
}

export function toForm({ equals = [], startsWith, gte, lte }: RecordFilter): FilterForm {
  if (startsWith !== undefined)
    return { values: [...equals, startsWith], match: "startsWith", end: "" };
  if (gte === undefined && lte === undefined) return { values: equals, match: "equals", end: "" };
  return { values: [...equals, gte ?? ""], match: "range", end: lte ?? "" };
}

/** @throws RangeError if a field is skipped */
export function toFilter(
  { values, match, end }: FilterForm,
  fields: readonly string[],
): RecordFilter {
  const given = values.slice(0, values.findLastIndex((value) => value !== "") + 1);
  const gap = given.indexOf("");
  if (gap >= 0) throw new RangeError(`Enter ${fields[gap]} too: the index is sorted by it first.`);
  if (match === "equals") return { equals: given };
  const [equals, last] = [given.slice(0, -1), given.at(-1)];
  return match === "range"
    ? { equals, gte: last, lte: end || undefined }
    : { equals, startsWith: last };
}
