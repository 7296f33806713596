/** Evaluates one shard's part of a transaction without changing the state. */

import { fromStoreKey } from "../../model/kv/keyspace.js";
import { checkTxn } from "../../model/kv/limits.js";
import { toRevision } from "../../model/kv/requests.js";
import { storeRange } from "../state/buffered-store.js";
import type { StoreReader } from "../store/shard-store.js";
import type { Part, PartRange, Vote } from "../transaction-types.js";
import { compareTest, EMPTY_BRANCH, type ReadableState, runBranch } from "./branch-run.js";
import { checkUserKeyspace } from "./definition.js";
import { CONTRACT } from "./key-writes.js";

const MAX_FAILED_KEYS = 16;

interface Evaluation extends Vote {
  /** The earliest expiry time among the entries that were read, or 0 if there is none. */
  readonly expiresAtMs: number;
}

/** @throws KvError for an invalid part */
export function evaluate(db: StoreReader, state: ReadableState, part: Part): Evaluation {
  const nowMs = state.nowMs();
  let firstMs = Infinity;
  const tracked: ReadableState = {
    revision: toRevision(0),
    nowMs: () => nowMs,
    entry(storeKey) {
      const entry = state.entry(storeKey);
      firstMs = Math.min(firstMs, entry?.expiresAtMs ?? Infinity);
      return entry;
    },
  };
  const failedKeys = failedKeysOf(db, tracked, part);
  const ifTrue = failedKeys.length === 0 ? runBranch(tracked, part, part.then) : EMPTY_BRANCH;
  const ifFalse = runBranch(tracked, part, part.otherwise);
  const expiresAtMs = firstMs === Infinity ? 0 : firstMs;
  return { failedKeys, ifTrue, ifFalse, revision: state.revision, nowMs, expiresAtMs };
}

/**
 * Returns the first keys that fail a condition, with at most one per range.
 * @throws KvError
 */
export function failedKeysOf(db: StoreReader, state: ReadableState, part: Part): Uint8Array[] {
  const { keyspace } = part;
  checkUserKeyspace(keyspace);
  checkTxn(part, CONTRACT);
  const failed: Uint8Array[] = [];
  const holds = compareTest(state, part);
  for (const compare of part.compares) {
    if (holds(compare)) continue;
    if (failed.push(compare.key) === MAX_FAILED_KEYS) return failed;
  }
  for (const range of part.ranges) {
    const key = firstDifference(db, state, keyspace, range);
    if (key !== undefined && failed.push(key) === MAX_FAILED_KEYS) return failed;
  }
  return failed;
}

function firstDifference(
  db: StoreReader,
  state: ReadableState,
  keyspace: number,
  { from, to, entries }: PartRange,
): Uint8Array | undefined {
  const range = storeRange({ keyspace, from, to, afterFrom: false, reverse: false });
  let matched = 0;
  for (const storeKey of db.keysSync(range)) {
    const entry = state.entry(storeKey);
    if (entry === undefined) continue;
    const key = fromStoreKey(storeKey);
    const expected = entries[matched];
    if (expected === undefined) return key;
    const order = Buffer.compare(key, expected.key);
    if (order !== 0) return order < 0 ? key : expected.key;
    if (expected.revision !== 0 && expected.revision !== entry.revision) return key;
    matched += 1;
  }
  return entries[matched]?.key;
}
