/**
 * Implements `take`, which atomically gives the first entries of a range to one caller. It either
 * deletes them or, with `holdMs`, *holds* them: they stay stored, but other takes skip them for that
 * time. An entry that the caller cannot decode is always held.
 */

import { attempt, checkPositive, TAKE_OPTIONS, takeHoldMs } from "@titan/kv-common";
import type { OptionNames } from "@titan/platform";
import { checkCall } from "../../engine/call-arguments.js";
import type { QueuedRecord } from "../../engine/write/write-backlog.js";
import { RECORD_HEADER_BYTES } from "../../files/format/record-format.js";
import { createCoding, decodeEntry, type ViewOptions } from "../../model/coding.js";
import { notApplied } from "../../model/errors.js";
import { type GrantedHolds, Holds } from "./holds.js";
import {
  type ByteEntry,
  type Decision,
  deletionOf,
  type LatestState,
  type Version,
} from "./latest-state.js";
import { warmRange } from "./range-reads.js";
import { type BoundedRange, freeVersions, toBoundedRange } from "./range-walk.js";
import type { TakeOptions } from "./requests.js";
import { changeWithin } from "./single-key.js";
import { WaitingTakes } from "./waiting-takes.js";

const OPTIONS: OptionNames<TakeOptions> = { ...TAKE_OPTIONS, sync: true };
const MAX_LIMIT = 1000;

/** Whether the caller can decode an entry. */
export type Decodes = (entry: ByteEntry) => boolean;

/** How the caller of a take decodes its entries. */
export interface Decoder {
  readonly decodes: Decodes;
  readonly view: ViewOptions;
}

export function decodesAs(view: ViewOptions): Decodes {
  const coding = createCoding(view);
  return (entry) => attempt(() => decodeEntry(coding, entry)) !== undefined;
}

/** @throws TypeError, RangeError */
export function checkTake(options: TakeOptions): BoundedRange {
  checkCall(options, OPTIONS, "take()");
  const range = toBoundedRange(options, OPTIONS, "take()");
  const { limit = 1, holdMs, waitMs = 0 } = options;
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT) {
    throw new RangeError(`limit must be an integer from 1 to ${MAX_LIMIT}: ${limit}`);
  }
  checkPositive(holdMs, "holdMs");
  if (typeof waitMs !== "number" || !(waitMs >= 0)) {
    throw new RangeError(`waitMs must be a number of 0 or more: ${waitMs}`);
  }
  return range;
}

export class Takes {
  readonly #state: LatestState;
  readonly #holds: Holds;
  readonly waiting: WaitingTakes;

  constructor(state: LatestState) {
    this.#state = state;
    this.#holds = new Holds(state);
    this.waiting = new WaitingTakes(state, this.#holds);
  }

  /** @param granted receives the holds, for `revoke` */
  take(
    range: BoundedRange,
    options: TakeOptions,
    decodes?: Decodes,
    granted?: GrantedHolds,
  ): Promise<ByteEntry[]> {
    const { limit = 1, holdMs, waitMs = 0, signal } = options;
    const decide = (): Decision<ByteEntry[]> =>
      this.#decide(range, limit, holdMs, decodes, granted);
    const extent = { rows: limit, bytes: this.#state.store.options.maxBatchBytes };
    const needs = () => ({ scope: range, reads: warmRange(this.#state, range, extent) });
    const tryOnce = () => changeWithin(this.#state, 0, options, decide, needs());
    return waitMs > 0 ? this.waiting.run(range, waitMs, signal, tryOnce) : tryOnce();
  }

  revoke(granted: GrantedHolds): void {
    this.#holds.revoke(granted);
  }

  /** Restores a hold on `key`. It must be called before any write is queued. */
  hold(key: Uint8Array, holdMs: number): void {
    const version = this.#state.find(key);
    if (version !== undefined) this.#holds.add([version], holdMs);
  }

  /** Resolves once there is something to take, without taking it. */
  async awaitEntry(range: BoundedRange, signal: AbortSignal): Promise<void> {
    const peek = (): Decision<ByteEntry[]> => {
      if (signal.aborted) throw notApplied("BITCASK_ABORTED", "take() was aborted");
      const [first] = freeVersions(this.#state, range, this.#holds);
      return { records: [], result: first ? [{ key: first.key, value: first.key }] : [] };
    };
    const tryOnce = () => this.#state.change(0, "never", peek, { scope: [] });
    await this.waiting.run(range, Number.POSITIVE_INFINITY, signal, tryOnce);
  }

  #decide(
    range: BoundedRange,
    limit: number,
    holdMs?: number,
    decodes?: Decodes,
    granted?: GrantedHolds,
  ): Decision<ByteEntry[]> {
    const { maxBatchBytes } = this.#state.store.options;
    const held: Version[] = [];
    const records: QueuedRecord[] = [];
    const entries: ByteEntry[] = [];
    let bytes = 0;
    for (const version of freeVersions(this.#state, range, this.#holds)) {
      const entry = this.#state.entryOf(version);
      bytes += RECORD_HEADER_BYTES + entry.key.length + entry.value.length;
      if (bytes > maxBatchBytes && entries.length > 0) break;
      if (holdMs !== undefined || decodes?.(entry) === false) held.push(version);
      else records.push(deletionOf(version.key));
      entries.push(entry);
      if (entries.length === limit) break;
    }
    if (held.length === 0) return { records, result: entries };
    this.#holds.checkRoom(held.length);
    const onQueued = (): void => this.#holds.add(held, holdMs ?? takeHoldMs(), granted);
    return { records, result: entries, onQueued };
  }
}
