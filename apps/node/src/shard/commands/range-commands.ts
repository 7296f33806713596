/**
 * Defines the replicated shard commands `take` and `delete-range`. A *take* dequeues the first keys of
 * a range: it returns them, and either removes them or puts them on *hold*, so that other takes skip
 * them for a time. Each command does a bounded amount of work, and finishes reading before it writes.
 *
 * A *write ID* identifies a client's request across retries. An *overdue lock* belongs to a prepared
 * transaction that has remained undecided for too long.
 */

import { fromStoreKey, toStoreKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { checkTake, heldBytes, isStepFull, MAX_TAKE_BYTES } from "../../model/kv/limits.js";
import type { ScanEntry } from "../../model/kv/requests.js";
import {
  checked,
  flag,
  join,
  list,
  malformed,
  oneOf,
  sizedBytes,
  struct,
  type ValueOf,
  varint,
} from "../../model/layout.js";
import { storeRange } from "../state/buffered-store.js";
import { MAX_HOLDS } from "../state/hold-table.js";
import { beforeOverdueLock } from "../state/lock-cut.js";
import type { Removal } from "../state/removal-journal.js";
import type { ShardState } from "../state/shard-state.js";
import {
  checkUserKeyspace,
  type PhasedCommand,
  type ShardParts,
  storeCommand,
} from "./definition.js";
import { lastFlag, OPTIONAL_ENTRY, RANGE } from "./fields.js";

/**
 * The phases of a take, in order (see `routing/take.ts`). "plan" records how the take is divided among
 * shards, "share" takes one shard's portion, and "whole" serves the entire request from one shard.
 */
const TAKE_PHASES = ["plan", "share", "whole"] as const;

const NOTHING = new Uint8Array(0);

/** How many keys and bytes one shard contributes to a take that spans several shards. */
const SHARE = struct({ shard: varint, limit: varint, maxBytes: varint });
export type TakeShare = ValueOf<typeof SHARE>;

const STAGE_FIELDS = {
  phase: oneOf(TAKE_PHASES, "an unknown phase of a take"),
  /**
   * How the take is divided among shards. The shard stores the first plan that it receives for a write
   * ID and returns it to every retry, so that all attempts use the same plan.
   */
  plan: list(SHARE, 3),
};

/** The request of a take. Keys that are already on hold are skipped. */
const TAKE_BODY = struct({
  type: "take",
  range: RANGE,
  limit: varint,
  /**
   * The size limit of the result. In the phase "whole", the first entry is returned even if it is
   * larger.
   */
  maxBytes: varint,
  /** How long the returned keys stay on hold. With 0, they are removed instead. */
  holdMs: varint,
  ...STAGE_FIELDS,
  /**
   * If set and the range has an overdue lock, the take returns the keys that precede the first locked
   * key instead of waiting.
   */
  stopsAtLock: lastFlag(),
});
export type ShardTake = ValueOf<typeof TAKE_BODY>;

const TAKEN = join(
  struct({ key: sizedBytes }),
  checked(OPTIONAL_ENTRY, (entry) => entry ?? malformed("a taken key without an entry")),
);

const TAKE_RESULT = struct({
  type: "take",
  ...STAGE_FIELDS,
  nowMs: varint,
  /**
   * True if the command reached its work limit having found only expired keys. It must be proposed
   * again.
   */
  isUnfinished: flag,
  /** Whether this is the stored result of an earlier command with the same write ID. */
  isRepeated: flag,
  entries: list(TAKEN, 1),
});
export type TakeResult = ValueOf<typeof TAKE_RESULT>;

export const TAKE: PhasedCommand<ShardTake, TakeResult> = {
  type: "take",
  kind: 8,
  freesSpace: false,
  walksKeys: true,
  startsTimer: ({ holdMs }) => holdMs > 0,
  body: TAKE_BODY,
  apply: take,
  resume(recorded, body) {
    const repeat = repeatTake(recorded, body);
    return repeat === undefined ? { run: { ...body, plan: recorded.plan } } : { repeat };
  },
  result: TAKE_RESULT,
};

/**
 * Removes one batch of keys from the start of a range, including keys on hold. Expired keys are
 * removed too, but not counted. `resumeAfter` is the last key removed, or empty if no keys remain.
 */
const DELETE_RANGE = storeCommand({
  kind: 9,
  freesSpace: true,
  walksKeys: true,
  body: struct({ type: "delete-range", range: RANGE }),
  result: struct({ type: "delete-range", deleted: varint, resumeAfter: sizedBytes }),
  startsTimer: () => false,
  apply({ db, state }, { type, range }) {
    checkUserKeyspace(range.keyspace);
    const removals: Removal[] = [];
    let bytes = 0;
    let resumeAfter: Uint8Array = NOTHING;
    for (const key of db.keysSync(storeRange(range))) {
      if (isStepFull(removals.length, bytes)) {
        resumeAfter = fromStoreKey(removals.at(-1)?.storeKey ?? NOTHING);
        break;
      }
      removals.push({ kind: state.exists(key) ? "delete" : "expire", storeKey: Buffer.from(key) });
      bytes += key.length;
    }
    removeAll(state, removals);
    const deleted = removals.filter(({ kind }) => kind === "delete").length;
    return { type, deleted, resumeAfter };
  },
});

export const RANGE_COMMANDS = { take: TAKE, "delete-range": DELETE_RANGE };

export function isTakeResult(bytes: Uint8Array): boolean {
  return bytes[0] === TAKE.kind;
}

/** Whether a take can proceed although its range has locks, by using the keys that precede them. */
export function passesLocks(state: ShardState, command: ShardTake, nowMs: number): boolean {
  if (command.stopsAtLock !== true) return false;
  if (command.limit === 0) return true;
  const range = beforeOverdueLock(state.prepared, command.range, nowMs);
  try {
    return range !== undefined && select(state, { ...command, range, limit: 1 }).entries.length > 0;
  } catch (error) {
    // A value is unreadable. Let the take wait for the locks; it reports the error when it runs.
    if (error instanceof KvError) return false;
    throw error;
  }
}

function take({ state }: ShardParts, command: ShardTake): TakeResult {
  checkUserKeyspace(command.range.keyspace);
  checkTake(command);
  const { phase, plan, holdMs, stopsAtLock } = command;
  const nowMs = state.nowMs();
  const cut = stopsAtLock ? beforeOverdueLock(state.prepared, command.range, nowMs) : undefined;
  const range = cut ?? command.range;
  const { entries, removals, isUnfinished } = select(state, { ...command, range });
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
 * Deduplicates a take whose write ID already has the stored result `before`. The command runs again
 * only if it has taken no keys so far, and either is in a later phase now or was unfinished. A delayed
 * request for an earlier phase gets an empty result.
 * @returns the result to repeat, or undefined if the command has to run
 */
function repeatTake(before: TakeResult, { phase }: ShardTake): TakeResult | undefined {
  const ahead = TAKE_PHASES.indexOf(phase) - TAKE_PHASES.indexOf(before.phase);
  if (ahead < 0) return { ...before, phase, entries: [], isUnfinished: false, isRepeated: true };
  if (before.entries.length === 0 && (ahead > 0 || before.isUnfinished)) return undefined;
  return { ...before, isRepeated: true };
}

/** Finds the entries to return and the expired keys to remove, without changing anything. */
function select(state: ShardState, { range, limit, maxBytes, phase }: ShardTake) {
  const entries: ScanEntry[] = [];
  const removals: Removal[] = [];
  let roomBytes = Math.min(maxBytes, MAX_TAKE_BYTES);
  let expiredBytes = 0;
  for (const storeKey of limit > 0 ? state.holds.freeKeys(range, state.nowMs()) : []) {
    if (isStepFull(removals.length, expiredBytes)) {
      return { entries, removals, isUnfinished: entries.length === 0 };
    }
    const stored = state.entry(storeKey);
    if (stored === undefined) {
      removals.push({ kind: "expire", storeKey });
      expiredBytes += storeKey.length;
      continue;
    }
    const entry = { key: fromStoreKey(storeKey), ...stored };
    roomBytes -= heldBytes(entry);
    if (roomBytes < 0 && (entries.length > 0 || phase !== "whole")) break;
    entries.push(entry);
    if (entries.length === limit) break;
  }
  return { entries, removals, isUnfinished: false };
}

function removeAll(state: ShardState, removals: readonly Removal[]): void {
  for (const { storeKey, kind } of removals) state.remove(storeKey, kind);
  state.removals.add(state.revision, removals);
}

function tooManyHolds(): KvError {
  return new KvError({
    code: "INDEX_FULL",
    message: `a shard keeps at most ${MAX_HOLDS} keys on hold: delete those that are done`,
    metadata: { limit: String(MAX_HOLDS) },
  });
}
