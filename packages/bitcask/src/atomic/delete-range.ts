/** `deleteRange`: one pass over a range, in batches of bounded size. */
import { checkOptions, type OptionNames } from "@titan/platform";
import { toSyncMode } from "../call-arguments.js";
import { BitcaskError, isBitcaskError } from "../errors.js";
import { RECORD_HEADER_BYTES } from "../format/record-format.js";
import { WorkSlices } from "../work-slices.js";
import type { QueuedRecord } from "../write/write-backlog.js";
import { type Decision, deletionOf, type LatestState } from "./latest-state.js";
import { RangeWalk, toBoundedRange } from "./range-walk.js";
import type { DeleteRangeOptions } from "./requests.js";

export const RANGE_OPTIONS: OptionNames<DeleteRangeOptions> = {
  prefix: true,
  gt: true,
  gte: true,
  lt: true,
  lte: true,
  sync: true,
};
/** About a thousand short keys, which block the event loop for a few milliseconds. */
const BATCH_BYTES = 32 * 1024;

export async function deleteRange(
  state: LatestState,
  options: DeleteRangeOptions,
): Promise<number> {
  const settings = state.store.options;
  checkOptions(options, RANGE_OPTIONS, "deleteRange()");
  const walk = new RangeWalk(state, toBoundedRange(options, "deleteRange()"));
  const sync = toSyncMode(options, settings.sync);
  const maxBytes = Math.min(BATCH_BYTES, settings.maxBatchBytes);
  const slices = new WorkSlices(settings.clock);
  let deleted = 0;
  try {
    for (;;) {
      const batch = await state.change(0, sync, () => nextBatch(walk, maxBytes));
      deleted += batch.count;
      if (batch.isLast) return deleted;
      await slices.pause();
    }
  } catch (cause) {
    if (deleted === 0 || !isBitcaskError(cause)) throw cause;
    const message = `deleteRange() stopped after ${deleted} keys: ${cause.message}`;
    const { code, file } = cause;
    throw new BitcaskError({ code, message, file, cause, outcome: "unknown" });
  }
}

function nextBatch(
  walk: RangeWalk,
  maxBytes: number,
): Decision<{ count: number; isLast: boolean }> {
  const records: QueuedRecord[] = [];
  let bytes = 0;
  for (const { key } of walk.ahead()) {
    bytes += RECORD_HEADER_BYTES + key.length;
    if (bytes > maxBytes && records.length > 0) {
      return { records, result: { count: records.length, isLast: false } };
    }
    records.push(deletionOf(key));
  }
  return { records, result: { count: records.length, isLast: true } };
}
