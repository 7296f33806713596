/** A list of terms as bytes, the same in the log and in frames; see `docs/formats/raft-log.md`. */

import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import { toLogIndex, toTerm } from "../core/ids.js";
import type { TermStart } from "../core/storage.js";

/** A full list takes about 1.3 KB, so that it fits a batch beside the largest entry. */
export const MAX_TERMS = 128;
const MIN_TERM_BYTES = 7;

export function writeTerms(writer: ByteWriter, terms: readonly TermStart[]): void {
  writer.varint(terms.length);
  let last = { index: 0, term: 0 };
  for (const start of terms) {
    writer.varint(start.index - last.index);
    writer.varint(start.term - last.term);
    writer.varint(2 * (start.term - start.previousTerm) + Number(start.isAfterRestart));
    writer.u32(start.id);
    last = start;
  }
}

/** @throws MalformedBytes, RangeError */
export function readTerms(reader: ByteReader): TermStart[] {
  const count = reader.count(MIN_TERM_BYTES);
  if (count > MAX_TERMS) throw new MalformedBytes(`a list of ${count} terms`);
  const terms: TermStart[] = [];
  while (terms.length < count) {
    const last = terms.at(-1);
    const index = toLogIndex((last?.index ?? 0) + reader.varint());
    const term = toTerm((last?.term ?? 0) + reader.varint());
    const packed = reader.varint();
    const previousTerm = toTerm(term - Math.floor(packed / 2));
    terms.push({ index, term, id: reader.u32(), previousTerm, isAfterRestart: packed % 2 === 1 });
  }
  return terms;
}
