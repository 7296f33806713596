/**
 * The commands that split a shard (docs/internals/shard-splits.md).
 *
 * `seal` stops the shard's writes while its replicas clone their stores for the new *child* shard.
 * `unseal` resumes them, and `trim` deletes the keys that now belong to the other half.
 */

import { TOKEN_SPACE } from "@titan/ring";
import { keyspaceOf, SYSTEM_KEYSPACE } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { isStepFull } from "../../model/kv/limits.js";
import { flag, struct, varint } from "../../model/layout.js";
import { TOKEN, UNTRIMMED } from "../state/layout-record.js";
import type { ShardState } from "../state/shard-state.js";
import { dueOf, EXPIRY_PREFIX, HOLD_PREFIX } from "../state/system-keys.js";
import { storeCommand } from "./definition.js";

/** One trim examines at most this many records, since it may find nothing to remove. */
const MAX_EXAMINED = 4096;
const NEVER_SPLIT = {
  generation: 0,
  startRevision: 0,
  inheritedEntries: 0,
  splitAtMs: 0,
  children: [],
} as const;

/** Freezes the state for cloning, unless a transaction is prepared. */
const SEAL = storeCommand({
  kind: 22,
  freesSpace: false,
  body: struct({
    type: "seal",
    child: varint,
    epoch: varint,
    start: TOKEN,
    middle: TOKEN,
    end: TOKEN,
  }),
  result: struct({ type: "seal", isSealed: flag }),
  startsTimer: () => false,
  apply({ state }, { type, child, epoch, start, middle, end }) {
    if (middle <= start || end <= middle || end > TOKEN_SPACE) {
      throw invalidField("middle", "must be inside the shard's range");
    }
    if (state.prepared.size > 0) return { type, isSealed: false };
    const { index, revision, transactions } = state;
    const seal = { child, epoch, middle, index, revision, nowMs: state.nowMs() };
    state.setLayout({ ...NEVER_SPLIT, start, end, ...state.layout, seal });
    // Count the seal as a commit, so that a backup in progress that lacks the child starts over.
    transactions.noteCommit(revision, true);
    transactions.dropGates();
    return { type, isSealed: true };
  },
});

/**
 * Ends the seal that was made at `revision`. If the child has been published in the cluster map,
 * the shard gives up the upper half of its range.
 */
const UNSEAL = storeCommand({
  kind: 23,
  freesSpace: true,
  isIdempotent: true,
  ignoresGeneration: true,
  body: struct({ type: "unseal", revision: varint, isPublished: flag }),
  result: struct({ type: "unseal" }),
  startsTimer: () => false,
  apply({ state }, { type, revision, isPublished }) {
    const { layout } = state;
    if (layout?.seal?.revision !== revision) return { type };
    const { child, middle } = layout.seal;
    const narrowed = {
      generation: child,
      end: middle,
      splitAtMs: state.nowMs(),
      children: [...layout.children, { shard: child, revision }],
      trim: UNTRIMMED,
    };
    state.setLayout({ ...layout, ...(isPublished && narrowed), seal: undefined });
    return { type };
  },
});

/**
 * Removes a batch of the expiries, holds and keys that belong to the other half, in that order.
 * Watches do not see these removals.
 */
const TRIM = storeCommand({
  kind: 24,
  freesSpace: true,
  walksKeys: true,
  ignoresGeneration: true,
  body: struct({ type: "trim" }),
  result: struct({ type: "trim", isMore: flag }),
  startsTimer: () => false,
  apply({ state }, { type }) {
    const { layout } = state;
    if (layout?.trim === undefined) return { type, isMore: false };
    let { cursor, removed } = layout.trim;
    const step = { examined: 0, removed: 0, bytes: 0 };
    for (const key of state.allKeys(cursor.length > 0 ? { gt: cursor } : {})) {
      if (step.examined >= MAX_EXAMINED || isStepFull(step.removed, step.bytes)) {
        state.setLayout({ ...layout, trim: { cursor: Uint8Array.from(cursor), removed } });
        return { type, isMore: true };
      }
      cursor = key;
      step.examined += 1;
      if (!removeIfForeign(state, key)) continue;
      step.removed += 1;
      step.bytes += key.length;
      if (keyspaceOf(key) !== SYSTEM_KEYSPACE) removed += 1;
    }
    state.setLayout({ ...layout, trim: undefined });
    return { type, isMore: false };
  },
});

export const SPLIT_COMMANDS = { seal: SEAL, unseal: UNSEAL, trim: TRIM };

function removeIfForeign(state: ShardState, key: Uint8Array): boolean {
  const isExpiry = hasPrefix(key, EXPIRY_PREFIX);
  const isHold = hasPrefix(key, HOLD_PREFIX);
  const storeKey = isExpiry || isHold ? dueOf(key).storeKey : key;
  if (state.owns(storeKey)) return false;
  if (isExpiry) state.removeExpiry(key);
  else if (isHold) state.holds.release(storeKey);
  else state.removeRecord(key);
  return true;
}

function hasPrefix(key: Uint8Array, prefix: Uint8Array): boolean {
  return prefix.every((byte, at) => key[at] === byte);
}
