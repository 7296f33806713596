/** `take`: hands the first entries of a range to one caller, and removes or holds them. */
import { checkOptions, type OptionNames } from "@titan/platform";
import { toSyncMode } from "../call-options.js";
import { RECORD_HEADER_BYTES } from "../record-format.js";
import { checkDuration } from "./arguments.js";
import { RANGE_OPTIONS } from "./delete-range.js";
import { Holds } from "./holds.js";
import {
  type ByteEntry,
  type Decision,
  deletionOf,
  type FoundVersion,
  type LatestState,
} from "./latest-state.js";
import { type BoundedRange, RangeWalk, toBoundedRange } from "./range-walk.js";
import type { TakeOptions } from "./requests.js";

const OPTIONS: OptionNames<TakeOptions> = {
  ...RANGE_OPTIONS,
  reverse: true,
  limit: true,
  holdMs: true,
};
const MAX_LIMIT = 1000;
/** Keys that seemed expired come back without a write when a wrong wall clock is corrected. */
const MAX_RESUME_MS = 250;

/** A walk that has left nothing to take behind it, until the first hold there ends. */
interface Progress {
  readonly walk: RangeWalk;
  validUntilMs: number;
}

export class Takes {
  private readonly state: LatestState;
  private readonly holds: Holds;
  /** Where the last take stopped, so that a burst of takes passes over each key only once. */
  private last: Progress | undefined;

  constructor(state: LatestState) {
    this.state = state;
    this.holds = new Holds(state);
  }

  take(options: TakeOptions): Promise<ByteEntry[]> {
    checkOptions(options, OPTIONS, "take()");
    const range = toBoundedRange(options, "take()");
    const { limit = 1, holdMs } = options;
    if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT) {
      throw new RangeError(`limit must be an integer from 1 to ${MAX_LIMIT}: ${limit}`);
    }
    checkDuration(holdMs, "holdMs");
    const sync = toSyncMode(options, this.state.store.options.sync);
    return this.state.change(0, sync, () => this.decide(range, limit, holdMs));
  }

  private decide(range: BoundedRange, limit: number, holdMs?: number): Decision<ByteEntry[]> {
    const { clock, maxBatchBytes } = this.state.store.options;
    const nowMs = clock.monotonicMs();
    const progress = this.resume(range, nowMs);
    const versions: FoundVersion[] = [];
    const result: ByteEntry[] = [];
    let bytes = 0;
    for (const version of progress.walk.ahead()) {
      const heldUntilMs = this.holds.heldUntil(version.origin, nowMs);
      if (heldUntilMs !== undefined) {
        progress.validUntilMs = Math.min(progress.validUntilMs, heldUntilMs);
        continue;
      }
      const entry = this.state.entryOf(version);
      bytes += RECORD_HEADER_BYTES + entry.key.length + entry.value.length;
      if (bytes > maxBatchBytes && result.length > 0) break;
      versions.push(version);
      result.push(entry);
      if (result.length === limit) break;
    }
    if (holdMs !== undefined) this.holds.makeRoom(versions.length, nowMs);
    const records = holdMs === undefined ? versions.map(({ key }) => deletionOf(key)) : [];
    const onQueued = (): void => {
      this.last = progress;
      if (holdMs === undefined) return;
      this.holds.add(versions, nowMs + holdMs);
      progress.validUntilMs = Math.min(progress.validUntilMs, nowMs + holdMs);
    };
    return { records, result, onQueued };
  }

  private resume(range: BoundedRange, nowMs: number): Progress {
    const { last } = this;
    // A take that fails has passed keys which it did not take.
    this.last = undefined;
    if (last?.walk.isCurrent && last.walk.range.name === range.name && nowMs < last.validUntilMs) {
      return last;
    }
    return { walk: new RangeWalk(this.state, range), validUntilMs: nowMs + MAX_RESUME_MS };
  }
}
