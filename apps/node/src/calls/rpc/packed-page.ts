/**
 * Packs the keys and values of a page into one buffer, which costs both sides much less than a field
 * for each. `FetchedPage.packed` in kv.proto gives the layout.
 */

import type { FetchedRow } from "@titan/kv-common";
import type { ReadEntry } from "../../shard/shard-replica.js";

const ABSENT = 0xffff_ffff;
const NUMBER_BYTES = 4;

export function packPage(
  reads: readonly ReadEntry[],
  rows: readonly FetchedRow<Uint8Array>[],
): Uint8Array {
  const items = reads.map(({ entry }) => entry?.value);
  for (const { key, value, fetched } of rows) items.push(key, value, fetched);
  let itemAt = NUMBER_BYTES * (2 + items.length);
  let size = itemAt;
  for (const item of items) size += item?.length ?? 0;
  const packed = Buffer.allocUnsafe(size);
  packed.writeUInt32LE(reads.length, 0);
  let lengthAt = packed.writeUInt32LE(rows.length, NUMBER_BYTES);
  for (const item of items) {
    lengthAt = packed.writeUInt32LE(item?.length ?? ABSENT, lengthAt);
    if (item === undefined) continue;
    packed.set(item, itemAt);
    itemAt += item.length;
  }
  return packed;
}
