/**
 * Proves from the log that a range is as it was at an earlier position, so that a scan which began
 * under another owner still shows one instant, and a watch has missed nothing. Files that no merge
 * has written hold consecutive sequence numbers, so a count shows whether all records since that
 * position are still there.
 *
 * For example, a scan of `user:` began at position 100, and the store is now at 102. It continues if
 * records 101 and 102 are both found, and neither has a key that the scan has yet to reach.
 */
import type { BoundedRange } from "../../api/atomic/range-walk.js";
import type { Store } from "../../engine/store.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { CONTROL } from "../../files/format/record-format.js";
import { type RecordVisitor, scanRecords } from "../../files/record-scanner.js";

/** The leading part of a range that no record in (`since`, `until`] has changed, if that is known. */
export async function unchangedPart(
  { files, parts }: Store,
  { from, to, reverse }: BoundedRange,
  since: number,
  until: number,
): Promise<BoundedRange | undefined> {
  if (since >= until) return since < parts.log.upcomingSequence ? { from, to, reverse } : undefined;
  const written = files.list().filter(({ isMerged }) => !isMerged);
  const first = written.findLastIndex(({ minSequence }) => minSequence <= since + 1);
  const tail = written.slice(Math.max(0, first));
  let found = 0;
  const visit: RecordVisitor = ({ sequence, flags, keyStart, keySize }, buffer, at) => {
    if (sequence <= since || sequence > until) return;
    const key = buffer.toString("latin1", at + keyStart, at + keyStart + keySize);
    found += 1;
    if (flags & CONTROL || key < from || key >= to) return;
    if (reverse) from = `${key}\0`;
    else to = key;
  };
  for (const file of tail) files.pin(file);
  try {
    for (const file of tail) {
      const { salt, cipher, path, size } = file;
      const source = { handle: files.readerOf(file), salt, cipher, path };
      await scanRecords(source, DATA_HEADER_BYTES, size, visit);
    }
  } finally {
    for (const file of tail) files.unpin(file);
  }
  return found === until - since ? { from, to, reverse } : undefined;
}
