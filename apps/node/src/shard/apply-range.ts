/**
 * Applies takes and range deletions, each in a bounded step.
 * Each reads all it needs before it changes anything.
 */

import { fromStoreKey, toStoreKey } from "../kv/keyspace.js";
import { KvError } from "../kv/kv-error.js";
import type { ScanEntry } from "../kv/scan-request.js";
import { checkTake, MAX_TAKE_BYTES, takenBytes } from "../kv/take.js";
import { REMOVED_AT_ONCE, REMOVED_BYTES_AT_ONCE } from "./apply-upkeep.js";
import type { StoreReader } from "./buffered-store.js";
import { MAX_HOLDS } from "./hold-table.js";
import type { Removal } from "./removal-journal.js";
import { type ShardResult, type ShardTake, TAKE_PHASES, type TakeResult } from "./shard-command.js";
import type { ShardRange } from "./shard-replica.js";
import type { ShardState } from "./shard-state.js";
import { storeRange } from "./store-range.js";

const NOTHING = new Uint8Array(0);

/** @throws KvError before anything has changed */
export function take(state: ShardState, command: ShardTake): TakeResult {
  checkTake(command);
  const { phase, plan, holdMs, range } = command;
  const nowMs = state.nowMs();
  const { entries, removals, isUnfinished } = select(state, command);
  if (holdMs > 0 && state.holds.size + entries.length > MAX_HOLDS) throw tooManyHolds();
  for (const { key } of entries) {
    const storeKey = toStoreKey(range.keyspace, key);
    if (holdMs > 0) state.holds.hold(storeKey, nowMs + holdMs);
    else removals.push({ kind: "delete", storeKey });
  }
  removeAll(state, removals);
  return { type: "take", phase, plan, entries, nowMs, isUnfinished, isRepeated: false };
}

/**
 * The answer to a take whose write id was answered with `before`. A write id moves on to a later
 * phase only while it has taken nothing, so each phase gives the same entries whenever it is asked.
 * @returns undefined when the command has to run
 */
export function repeatTake(before: TakeResult, { phase }: ShardTake): TakeResult | undefined {
  const ahead = TAKE_PHASES.indexOf(phase) - TAKE_PHASES.indexOf(before.phase);
  if (ahead < 0) return { ...before, phase, entries: [], isUnfinished: false, isRepeated: true };
  if (before.entries.length === 0 && (ahead > 0 || before.isUnfinished)) return undefined;
  return { ...before, isRepeated: true };
}

/** Removes the first keys of a range, held or not. Expired keys go too, but are not counted. */
export function deleteRange(db: StoreReader, state: ShardState, range: ShardRange): ShardResult {
  const removals: Removal[] = [];
  let bytes = 0;
  let resumeAfter: Uint8Array = NOTHING;
  for (const key of db.keysSync(storeRange(range))) {
    if (removals.length >= REMOVED_AT_ONCE || bytes >= REMOVED_BYTES_AT_ONCE) {
      resumeAfter = fromStoreKey(removals.at(-1)?.storeKey ?? NOTHING);
      break;
    }
    removals.push({ kind: state.exists(key) ? "delete" : "expire", storeKey: Buffer.from(key) });
    bytes += key.length;
  }
  removeAll(state, removals);
  const deleted = removals.filter(({ kind }) => kind === "delete").length;
  return { type: "delete-range", deleted, resumeAfter };
}

/** Finds the entries to take, and the expired keys on the way to them. */
function select(state: ShardState, { range, limit, maxBytes, phase }: ShardTake) {
  const entries: ScanEntry[] = [];
  const removals: Removal[] = [];
  let roomBytes = Math.min(maxBytes, MAX_TAKE_BYTES);
  let expiredBytes = 0;
  for (const storeKey of limit > 0 ? state.holds.freeKeys(range, state.nowMs(), "command") : []) {
    if (removals.length >= REMOVED_AT_ONCE || expiredBytes >= REMOVED_BYTES_AT_ONCE) {
      return { entries, removals, isUnfinished: entries.length === 0 };
    }
    const stored = state.entry(storeKey);
    if (stored === undefined) {
      removals.push({ kind: "expire", storeKey });
      expiredBytes += storeKey.length;
      continue;
    }
    const entry = { key: fromStoreKey(storeKey), ...stored };
    roomBytes -= takenBytes(entry);
    if (roomBytes < 0 && (entries.length > 0 || phase !== "whole")) break;
    entries.push(entry);
    if (entries.length === limit) break;
  }
  return { entries, removals, isUnfinished: false };
}

function removeAll(state: ShardState, removals: readonly Removal[]): void {
  for (const { storeKey, kind } of removals) state.remove(storeKey, kind);
  state.removals.add(state.index, removals);
}

function tooManyHolds(): KvError {
  return new KvError({
    code: "INDEX_FULL",
    message: `a shard keeps at most ${MAX_HOLDS} keys on hold: delete those that are done`,
    metadata: { limit: String(MAX_HOLDS) },
  });
}
