/**
 * Opens cursors over key ranges for atomic operations such as `take`. Such an operation reads and
 * writes in one synchronous *step*, in which a slow disk would block the event loop. `warmRange`
 * therefore reads the range into the caches asynchronously beforehand.
 */
import { AFTER_ALL_KEYS, type TextSpan } from "@titan/kv-common";
import { ScanProgress } from "../../engine/read/read-ahead.js";
import { toRange } from "../../engine/read/scan-range.js";
import type { Store } from "../../engine/store.js";
import { createLocation, type IndexCursor } from "../../index/key-index.js";
import type { ExpiryJudge } from "../../model/time/store-time.js";
import { fromKeyText, type LatestState } from "./latest-state.js";

/**
 * The most ranges that are prefetched at once. Each holds a snapshot, and too many snapshots would
 * end the application's own scans.
 */
const MAX_RANGES = 256;
/** Limits how far concurrent calls can extend one prefetch, because later writes wait for it. */
const MAX_ROWS = 4096;

/** How much of a range a step will read. */
interface Extent {
  readonly rows: number;
  /** The limit on the bytes of values. If it is absent, only keys are read. */
  readonly bytes?: number;
  /** The most deleted and expired keys to skip. @default no limit */
  readonly hiddenKeys?: number;
}

interface Warming {
  readonly extent: Extent & { rows: number };
  readonly done: Promise<void>;
}

const warmingsOf = new WeakMap<LatestState, Map<string, Warming>>();

export function openCursor(
  { store }: LatestState,
  { from, to }: TextSpan,
  reverse: boolean,
  time: ExpiryJudge = store.time,
): IndexCursor {
  const lt = to === AFTER_ALL_KEYS ? undefined : fromKeyText(to);
  const range = toRange({ gte: fromKeyText(from), lt, reverse });
  return store.keydir.cursor({ ...range, time });
}

/**
 * Reads the first rows of a range into the caches if the disk is slow. Concurrent calls add up their
 * rows, because each take needs those after the previous one's. Never rejects.
 */
export function warmRange(
  state: LatestState,
  range: TextSpan & { readonly reverse: boolean },
  wanted: Extent,
): Promise<void> | undefined {
  if (!state.store.reader.isSlow) return undefined;
  const warmings = warmingsOf.getOrInsertComputed(state, () => new Map<string, Warming>());
  const name = JSON.stringify([range.from, range.to, range.reverse, wanted.bytes]);
  const running = warmings.get(name);
  if (running !== undefined) {
    running.extent.rows = Math.min(running.extent.rows + wanted.rows, MAX_ROWS);
    return running.done;
  }
  if (warmings.size >= MAX_RANGES) return undefined;
  const extent = { ...wanted };
  const read = async (): Promise<void> =>
    readRows(state.store, openCursor(state, range, range.reverse), extent);
  const forget = (): void => void warmings.delete(name);
  const done = read().then(forget, forget);
  warmings.set(name, { extent, done });
  return done;
}

async function readRows(
  { reader, files }: Store,
  cursor: IndexCursor,
  extent: Extent,
): Promise<void> {
  const { bytes: maxBytes = Infinity, hiddenKeys: maxHiddenKeys = Infinity } = extent;
  const location = createLocation();
  const progress = new ScanProgress();
  try {
    for (let rows = 0, bytes = 0; rows < extent.rows && bytes < maxBytes;) {
      await cursor.prefetch?.();
      if ((cursor.hiddenKeys ?? 0) >= maxHiddenKeys) return;
      if (cursor.skip?.()) continue;
      if (!cursor.next()) return;
      rows += 1;
      if (extent.bytes === undefined) continue;
      cursor.location(location);
      // If a merge has removed the file meanwhile, this throws, and the step reads the rest.
      const file = files.get(location.fileId);
      bytes += (await reader.readSoon(cursor.key(), location, file, progress)).length;
    }
  } finally {
    cursor.close();
  }
}
