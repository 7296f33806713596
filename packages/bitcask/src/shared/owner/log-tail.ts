/**
 * Proves from the log that a range is as it was at an earlier position, so that a scan which began
 * under another owner still shows one instant. Files that no merge has written hold consecutive
 * sequence numbers, so a count shows whether all records since that position are still there.
 *
 * For example, a scan of `user:` began at position 100, and the store is now at 102. It continues if
 * records 101 and 102 are both found, and neither has a key that the scan has yet to reach.
 */
import type { TextSpan } from "@titan/kv-common";
import type { Store } from "../../engine/store.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { CONTROL } from "../../files/format/record-format.js";
import { type RecordVisitor, scanRecords } from "../../files/record-scanner.js";

/** Whether the records after `since`, up to `until`, are known to have no key in the span. */
export async function isUnchanged(
  { files, parts }: Store,
  { from, to }: TextSpan,
  since: number,
  until: number,
): Promise<boolean> {
  if (since >= until) return since < parts.log.upcomingSequence;
  const written = files.list().filter(({ isMerged }) => !isMerged);
  const first = written.findLastIndex(({ minSequence }) => minSequence <= since + 1);
  const tail = written.slice(Math.max(0, first));
  let harmless = 0;
  const visit: RecordVisitor = ({ sequence, flags, keyStart, keySize }, buffer, at) => {
    if (sequence <= since || sequence > until) return;
    const key = buffer.toString("latin1", at + keyStart, at + keyStart + keySize);
    if (flags & CONTROL || key < from || key >= to) harmless += 1;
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
  return harmless === until - since;
}
