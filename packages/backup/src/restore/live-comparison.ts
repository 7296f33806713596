/** Compares a backup with the keys of a live cluster. It writes nothing. */

import { createHash } from "node:crypto";
import { OWNER_DIGITS, OWNER_MARK } from "@titan/kv-common";
import type { KeyValue, RestoredKey } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { aged } from "../model/entries.js";
import type { BackupKeyspace } from "../model/manifest.js";
import type { RestoreChanges } from "../model/options.js";
import { KeyTable, nameOf, parseName } from "./key-table.js";
import { toRestoredKey } from "./restore-changes.js";
import { hasPrefix, type RestoreSource } from "./restore-source.js";

/** A keyspace of the backup, and the cluster's keyspace into which it is restored. */
export interface LiveTarget {
  readonly saved: BackupKeyspace;
  readonly name: string;
  readonly exists: boolean;
  /** Whether a replica is down, so that a quorum keyspace is listed from only a majority. */
  readonly isDegraded?: boolean;
  /** Set in place of a listing: the keyspace has only so many of the backup's first entries. */
  readonly filledTo?: number | undefined;
}

export interface Comparison {
  readonly calls: ClusterCalls;
  readonly source: Pick<RestoreSource, "pages">;
  readonly targets: readonly LiveTarget[];
  readonly prefix: Buffer;
  readonly replaces: boolean;
  readonly ttl: "deadline" | "remaining";
  /** Set for a standby, which copies locks and expired keys like any others. */
  readonly isExact?: boolean;
  readonly maxTableBytes?: number;
}

export interface Difference {
  readonly action: keyof RestoreChanges | "expired";
  /** The state that the key is to have. */
  readonly wanted: RestoredKey;
  /** The backup's entry, if it is to be written. */
  readonly entry?: KeyValue;
  /** The size of the cluster's key with its values. */
  readonly liveBytes: number;
}

export interface Differences {
  readonly keyspace: string;
  readonly keys: readonly Difference[];
}

interface LiveKey {
  readonly digest: string;
  readonly expiresAtMs: number;
  readonly bytes: number;
  readonly isLock: boolean;
}

type Values = RestoredKey["values"];

/** The tolerance for comparing expiry times, which are computed from a listing's times to live. */
const EXPIRY_TOLERANCE_MS = 1_000;
const LOCK_OWNER = new RegExp(`^[0-9a-f]{${OWNER_DIGITS}}$`);
const KEYS_AT_ONCE = 2048;
const UNREAD: LiveKey = { digest: "", expiresAtMs: 0, bytes: 0, isLock: false };

/**
 * Compares each key of the backup with the cluster, and yields the result. With `replaces`, it also
 * yields the keys that only the cluster has.
 */
export async function* differences(comparison: Comparison): AsyncGenerator<Differences> {
  const { calls, source, targets, prefix, ttl } = comparison;
  const names = new Map(targets.map(({ saved, name }) => [saved.id, name]));
  for (const table of KeyTable.passes<LiveKey>(comparison.maxTableBytes)) {
    for (const target of targets) {
      if (!target.exists || target.filledTo !== undefined) continue;
      for await (const [key, live] of liveKeys(comparison, target)) {
        table.set(nameOf(target.saved.id, key), live);
      }
    }
    const filled = new Map(targets.map(({ saved, filledTo = 0 }) => [saved.id, filledTo]));
    for await (const { keyspaceId, asOfMs, entries } of source.pages()) {
      const keyspace = names.get(keyspaceId);
      if (keyspace === undefined) continue;
      const wallMs = comparison.isExact ? asOfMs : calls.wallMs();
      const nowMs = ttl === "deadline" ? Math.max(wallMs, asOfMs) : wallMs;
      const keys: Difference[] = [];
      for (const saved of entries) {
        const name = nameOf(keyspaceId, saved.key);
        if (!hasPrefix(saved.key, prefix) || !table.covers(name)) continue;
        const left = filled.get(keyspaceId) ?? 0;
        if (left > 0) filled.set(keyspaceId, left - 1);
        const entry = aged(saved, ttl === "deadline" ? nowMs - asOfMs : 0);
        if (entry === undefined) {
          keys.push({ action: "expired", wanted: { key: saved.key, values: [] }, liveBytes: 0 });
          continue;
        }
        const [live, wanted] = [left > 0 ? UNREAD : table.get(name), toRestoredKey(entry, nowMs)];
        const isLock = entry.versions === undefined && holdsLock(saved.value, saved.ttlMs);
        const action = actionOn(live, summarize(wanted.values, 0, isLock), comparison);
        keys.push({ action, wanted, entry, liveBytes: live?.bytes ?? 0 });
        table.delete(name);
      }
      yield { keyspace, keys };
    }
    if (comparison.replaces) yield* surplus(table, names, comparison);
  }
}

function actionOn(
  live: LiveKey | undefined,
  saved: LiveKey | undefined,
  { replaces, isExact }: Comparison,
): Difference["action"] {
  if (live !== undefined && !replaces) return "kept";
  // Locks are left alone, because a restored lock could be renewed by a holder with an outdated
  // fencing token.
  if (!isExact && (live?.isLock || saved?.isLock)) return "locks";
  if (live === undefined) return "created";
  if (saved === undefined) return "deleted";
  const isSameExpiry = Math.abs(live.expiresAtMs - saved.expiresAtMs) <= EXPIRY_TOLERANCE_MS;
  return saved.digest === live.digest && isSameExpiry ? "unchanged" : "overwritten";
}

function* surplus(
  table: KeyTable<LiveKey>,
  names: ReadonlyMap<number, string>,
  comparison: Comparison,
): Generator<Differences> {
  let page = { keyspace: "", keys: [] as Difference[] };
  for (const [name, live] of table.entries()) {
    const { keyspaceId, key } = parseName(name);
    const keyspace = names.get(keyspaceId) ?? "";
    if (keyspace !== page.keyspace || page.keys.length >= KEYS_AT_ONCE) {
      if (page.keys.length > 0) yield page;
      page = { keyspace, keys: [] };
    }
    const action = actionOn(live, undefined, comparison);
    page.keys.push({ action, wanted: { key, values: [] }, liveBytes: live.bytes });
  }
  if (page.keys.length > 0) yield page;
}

async function* liveKeys(
  { calls, prefix, replaces }: Comparison,
  { name: keyspace, saved, isDegraded }: LiveTarget,
): AsyncGenerator<readonly [Uint8Array, LiveKey]> {
  const { connection } = calls;
  // A listing at the keyspace's own read quorum (R) could miss keys.
  const level = saved.quorum && ({ consistency: isDegraded ? "quorum" : "all" } as const);
  const whole = { ...calls.options, ...level, prefix };
  const deadline = (ttlMs?: number) => (ttlMs === undefined ? 0 : calls.wallMs() + ttlMs);
  // The listing ends at the last key so far, since applications may append faster than it reads.
  for await (const lte of connection.keys(keyspace, { ...whole, reverse: true, limit: 1 })) {
    const range = { ...whole, lte };
    if (!replaces) for await (const key of connection.keys(keyspace, range)) yield [key, UNREAD];
    else if (saved.quorum === undefined) {
      for await (const { key, value, ttlMs } of connection.entries(keyspace, range)) {
        const values = [{ value, writtenAtMs: 0, expiresAtMs: deadline(ttlMs) }];
        yield [key, summarize(values, key.length, holdsLock(value, ttlMs))];
      }
    } else {
      for await (const { key, siblings } of connection.quorumEntries(keyspace, range)) {
        const values = siblings.map((one) => ({ ...one, expiresAtMs: deadline(one.ttlMs) }));
        yield [key, summarize(values, key.length)];
      }
    }
  }
}

/** To a server, a lock is an ordinary key. The SDK marks the owner ID with which its value begins. */
function holdsLock(value: Uint8Array, ttlMs: number | undefined): boolean {
  if (ttlMs === undefined) return false;
  const owner = String.fromCharCode(...value.subarray(0, OWNER_DIGITS));
  return LOCK_OWNER.test(owner) && owner.endsWith(OWNER_MARK);
}

function summarize(values: Values, keyBytes = 0, isLock = false): LiveKey {
  const hash = createHash("sha256");
  let [bytes, expiresAtMs] = [keyBytes, 0];
  for (const one of values) {
    hash.update(`${one.value.length} ${one.writtenAtMs} ${one.expiresAtMs > 0} `).update(one.value);
    bytes += one.value.length;
    expiresAtMs = Math.max(expiresAtMs, one.expiresAtMs);
  }
  return { digest: hash.digest().toString("latin1", 0, 16), expiresAtMs, bytes, isLock };
}
