/** Reads `FetchedPage.packed`, whose layout is given in kv.proto. */
import { type FetchedPage, type FetchedRow, stringValues } from "@titan/kv-common";

const ABSENT = 0xffff_ffff;
const NUMBER_BYTES = 4;
/** A slice keeps its whole string in memory, so the items of a larger page are decoded one by one. */
const MAX_SLICED_BYTES = 32 * 1024;

/** @throws Error if an item is not UTF-8, or the page is malformed */
export function unpackPage(packed: Uint8Array): Pick<FetchedPage, "values" | "rows"> {
  const numbers = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const keyCount = numbers.getUint32(0, true);
  const rowCount = numbers.getUint32(NUMBER_BYTES, true);
  const items = packed.subarray(NUMBER_BYTES * (2 + keyCount + 3 * rowCount));
  const whole = items.length > MAX_SLICED_BYTES ? "" : stringValues.decode(items);
  const isAscii = whole.length === items.length;
  let lengthAt = NUMBER_BYTES;
  let end = 0;
  const next = (): string | undefined => {
    lengthAt += NUMBER_BYTES;
    const length = numbers.getUint32(lengthAt, true);
    if (length === ABSENT) return undefined;
    const start = end;
    end += length;
    return isAscii ? whole.slice(start, end) : stringValues.decode(items.subarray(start, end));
  };
  const values: (string | undefined)[] = [];
  while (values.length < keyCount) values.push(next());
  const rows: FetchedRow<string>[] = [];
  while (rows.length < rowCount)
    rows.push({ key: next() ?? "", value: next() ?? "", fetched: next() });
  if (end !== items.length) throw new RangeError("the lengths of a page do not match its size");
  return { values, rows };
}
