/** Walks a range of the latest state in order, merging the index with the queued puts. */

import { checkOptions, type OptionNames } from "@titan/platform";
import { toBytes } from "../bytes.js";
import { toSyncMode } from "../call-arguments.js";
import { BitcaskError, isBitcaskError } from "../errors.js";
import { RECORD_HEADER_BYTES } from "../format/record-format.js";
import type { CursorOptions } from "../keydir/key-cursor.js";
import { BOUND_NAMES, toRange } from "../read/scan.js";
import { WorkSlices } from "../work-slices.js";
import type { QueuedRecord } from "../write/write-backlog.js";
import {
  type Decision,
  deletionOf,
  type FoundVersion,
  fromKeyText,
  type LatestState,
  toKeyText,
} from "./latest-state.js";
import type { DeleteRangeOptions, TakeOptions } from "./requests.js";

/** Size of a batch of `deleteRange`: about a thousand short keys, a few milliseconds of work. */
const BATCH_BYTES = 32 * 1024;

export interface BoundedRange {
  readonly cursor: CursorOptions;
  /** Equal for ranges with the same bounds and direction. */
  readonly name: string;
  includes(keyText: string): boolean;
}

/** @throws TypeError when no bound is given: a forgotten one would empty the store */
export function toBoundedRange(options: TakeOptions | undefined, call: string): BoundedRange {
  if (!options || BOUND_NAMES.every((name) => options[name] === undefined)) {
    throw new TypeError(`${call} needs prefix, gt, gte, lt or lte; { prefix: "" } means all keys`);
  }
  const cursor = toRange(options) ?? { lt: "" };
  const bounds = BOUND_NAMES.map((name) => {
    const bound = cursor[name];
    return bound === undefined ? undefined : toKeyText(toBytes(bound, name));
  });
  const [gt = "", gte = "", lt, lte, prefix = ""] = bounds;
  return {
    cursor,
    name: JSON.stringify([bounds, cursor.reverse]),
    includes: (key) =>
      key.startsWith(prefix) &&
      key > gt &&
      key >= gte &&
      (lt === undefined || key < lt) &&
      (lte === undefined || key <= lte),
  };
}

/** A position in a range, from which later steps can go on. */
export class RangeWalk {
  readonly #state: LatestState;
  readonly range: BoundedRange;
  /** The last key that was passed. */
  #passed: string | undefined;
  /** Keys of queued puts that lie ahead, the nearest one last. */
  #queuedKeys: string[] = [];
  #generation = -1;

  constructor(state: LatestState, range: BoundedRange) {
    this.#state = state;
    this.range = range;
  }

  /** Whether no key can have appeared since the walk last moved. */
  get isCurrent(): boolean {
    return this.#generation === this.#state.queued.generation;
  }

  /**
   * The versions ahead, for use within one step. The version at which the loop is left does not
   * count as passed, so the next loop begins with it.
   */
  *ahead(): Generator<FoundVersion> {
    if (!this.isCurrent) this.#collectQueuedKeys();
    const cursor = this.#state.store.keydir.cursor(this.range.cursor);
    const nextStored = () => (cursor.next() ? toKeyText(cursor.key()) : undefined);
    try {
      if (this.#passed !== undefined) cursor.seek(fromKeyText(this.#passed));
      let stored = nextStored();
      for (;;) {
        const queued = this.#queuedKeys.at(-1);
        const key = queued !== undefined && !this.#precedes(stored, queued) ? queued : stored;
        if (key === undefined) return;
        const version = key === this.#passed ? undefined : this.#state.find(fromKeyText(key), key);
        if (version !== undefined) yield version;
        this.#passed = key;
        if (key === queued) this.#queuedKeys.pop();
        if (key === stored) stored = nextStored();
      }
    } finally {
      cursor.close();
    }
  }

  #collectQueuedKeys(): void {
    const { newest, generation } = this.#state.queued;
    const keys: string[] = [];
    for (const { keyText, isDelete } of newest.values()) {
      if (isDelete || !this.range.includes(keyText)) continue;
      if (this.#passed === undefined || this.#precedes(this.#passed, keyText)) keys.push(keyText);
    }
    this.#queuedKeys = keys.sort((a, b) => (this.#precedes(a, b) ? 1 : -1));
    this.#generation = generation;
  }

  #precedes(key: string | undefined, other: string): boolean {
    return key !== undefined && (this.range.cursor.reverse ? key > other : key < other);
  }
}

export const RANGE_OPTIONS: OptionNames<DeleteRangeOptions> = {
  prefix: true,
  gt: true,
  gte: true,
  lt: true,
  lte: true,
  sync: true,
};

/** `deleteRange`: one pass over a range, in batches of bounded size. */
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
