/**
 * Reads the end of the log, so that scans and watches can resume after a different process has become
 * the *owner* of a shared store. For a scan, it verifies that the remaining range is unchanged since an
 * earlier *position* (sequence number). For a watch, it reconstructs the missed changes.
 *
 * Data files that were not produced by a merge hold consecutive sequence numbers, so counting the
 * records shows whether all those after the position still exist.
 *
 * For example, a scan of `user:` began at position 100, and the store is now at 102. It continues if
 * records 101 and 102 are both found, and neither has a key that the scan has yet to reach.
 */
import type { BoundedRange } from "../../api/atomic/range-walk.js";
import type { Store } from "../../engine/store.js";
import { type Interest, type StoredChange, sizeOf } from "../../engine/watch-feed.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import {
  COMPRESSED,
  CONTROL,
  keyOf,
  storedValueOf,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import { type RecordVisitor, scanRecords } from "../../files/record-scanner.js";
import { correctedExpiry } from "../../model/time/time-record.js";

/**
 * The memory limit for the earlier states of keys. Forgetting them is safe: at worst, the watch
 * reports a gap instead of replaying the changes.
 */
const MAX_REMEMBERED_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;

/** The leading part of a range that no record in (`since`, `until`] has changed, if that is known. */
export async function unchangedPart(
  store: Store,
  { from, to, reverse }: BoundedRange,
  since: number,
  until: number,
): Promise<BoundedRange | undefined> {
  const isComplete = await scanTail(store, since, until, (header, buffer, at) => {
    if (header.sequence <= since) return;
    const key = keyOf(header, buffer, at).toString("latin1");
    if (key < from || key >= to) return;
    if (reverse) from = `${key}\0`;
    else to = key;
  });
  return isComplete ? { from, to, reverse } : undefined;
}

/**
 * The events of the records in (`since`, `until`], if the log determines them. They depend on each
 * key's earlier state: deleting a missing key has no event, and replacing an expired value has an
 * `expire` event. That state is known if the scanned files have an earlier record of the key.
 *
 * @param mayHaveExpired false if no key that existed at `since` has expired yet
 */
export async function changesBetween(
  store: Store,
  { from, to, keysOnly, maxBufferedBytes }: Interest,
  [since, until]: readonly [number, number],
  mayHaveExpired: boolean,
): Promise<StoredChange[] | undefined> {
  const nowMs = store.time.now();
  const { expiryCorrections } = store.parts.manifest.current;
  const states = new Map<string, "live" | "expired" | "deleted">();
  let changes: StoredChange[] | undefined = [];
  let [changeBytes, stateBytes] = [0, 0];
  const isComplete = await scanTail(store, since, until, (header, buffer, at) => {
    const keyText = keyOf(header, buffer, at).toString("latin1");
    if (changes === undefined || keyText < from || keyText >= to) return;
    const { flags, sequence: revision } = header;
    const type = flags & TOMBSTONE ? "delete" : "put";
    const expiresAt = correctedExpiry(expiryCorrections ?? [], revision, header.expiresAt);
    const hasExpired = expiresAt !== 0 && expiresAt <= nowMs;
    const before = states.get(keyText);
    if (before === undefined) stateBytes += KEY_OVERHEAD_BYTES + keyText.length;
    if (stateBytes > MAX_REMEMBERED_BYTES) {
      states.clear();
      stateBytes = 0;
    }
    states.set(keyText, type === "delete" ? "deleted" : hasExpired ? "expired" : "live");
    if (revision <= since || (type === "delete" && before === "deleted")) return;
    const value =
      type === "put" && !keysOnly ? new Uint8Array(storedValueOf(header, buffer, at)) : undefined;
    const isCompressed = (flags & COMPRESSED) !== 0;
    const change: StoredChange = { type, keyText, revision, expiresAt, value, isCompressed };
    const isCertain =
      before === "live" || before === "deleted" || (type === "put" && !mayHaveExpired);
    const fits = changeBytes === 0 || changeBytes + sizeOf(change) <= maxBufferedBytes;
    changeBytes += sizeOf(change);
    if (isCertain && fits && !hasExpired) changes.push(change);
    else changes = undefined;
  });
  return isComplete ? changes : undefined;
}

/**
 * Visits the puts and deletes up to `until`, from the start of the file that holds the first record
 * after `since`.
 * @returns whether all records after `since` were found
 */
async function scanTail(
  { files, parts }: Store,
  since: number,
  until: number,
  onRecord: RecordVisitor,
): Promise<boolean> {
  if (since >= until) return since < parts.log.upcomingSequence;
  const written = files.list().filter(({ isMerged }) => !isMerged);
  const first = written.findLastIndex(({ minSequence }) => minSequence <= since + 1);
  const tail = written.slice(Math.max(0, first));
  let found = 0;
  const visit: RecordVisitor = (header, buffer, at, position) => {
    if (header.sequence > until) return;
    if (header.sequence > since) found += 1;
    if (!(header.flags & CONTROL)) onRecord(header, buffer, at, position);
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
  return found === until - since;
}
