import { type Entry, NO_BYTES } from "../../src/core/entry.js";
import { toLogIndex, toTerm } from "../../src/core/ids.js";

/** Returns empty entries with consecutive indexes and the given terms. */
export function entries(firstIndex: number, ...terms: readonly number[]): Entry[] {
  return terms.map((term, i) => ({
    term: toTerm(term),
    index: toLogIndex(firstIndex + i),
    type: "normal",
    data: NO_BYTES,
  }));
}
