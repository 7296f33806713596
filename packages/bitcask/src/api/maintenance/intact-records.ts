/** Reads the records of an examined file that a repair keeps. */

import { closeAfter, type FileSystem } from "@titan/platform";
import {
  type ByteRange,
  type RecordVisitor,
  type ScanPauses,
  scanRecords,
} from "../../files/record-scanner.js";
import { withoutBadBlocks } from "../../files/unreadable-blocks.js";
import { BitcaskError } from "../../model/errors.js";
import type { ExaminedFile } from "./store-examination.js";

/** @throws BitcaskError `BITCASK_READ_FAILED` if the file no longer reads as it was examined */
export async function visitIntact(
  fileSystem: FileSystem,
  { member: { path }, examination, range, salt, cipher }: ExaminedFile,
  visit: RecordVisitor,
  pauses?: ScanPauses,
): Promise<void> {
  if (salt === undefined) return;
  const handle = withoutBadBlocks(await fileSystem.open(path, "read"));
  await closeAfter(handle, async () => {
    for (const { from, to } of goodRanges(range, examination.badRanges)) {
      const stop = await scanRecords({ handle, salt, cipher, path }, from, to, visit, pauses);
      if (stop.fault !== undefined) throw changed(path, stop.offset);
    }
  });
}

/** Returns the parts of `range` that are outside `badRanges`. */
function goodRanges(range: ByteRange, badRanges: readonly ByteRange[]): ByteRange[] {
  const good: ByteRange[] = [];
  let { from } = range;
  for (const bad of [...badRanges].sort((a, b) => a.from - b.from)) {
    if (bad.from > from) good.push({ from, to: bad.from });
    from = Math.max(from, bad.to);
  }
  if (from < range.to) good.push({ from, to: range.to });
  return good;
}

function changed(file: string, offset: number): BitcaskError {
  return new BitcaskError({
    code: "BITCASK_READ_FAILED",
    message: `${file} returned different data at offset ${offset} on a second read; the disk may be failing`,
    file,
    offset,
  });
}
