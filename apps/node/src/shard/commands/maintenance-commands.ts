/**
 * The maintenance commands of a shard: expiry, dropped keyspaces, sessions and checksums. Some do a
 * bounded step, and must be proposed again while their result has `isMore`.
 */

import { keyspacePrefix } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { isStepFull } from "../../model/kv/limits.js";
import { flag, type Layout, sizedBytes, struct, unknownForm, varint } from "../../model/layout.js";
import type { ShardState } from "../state/shard-state.js";
import { dueOf, EXPIRY_PREFIX } from "../state/system-keys.js";
import type { StoreReader } from "../store/shard-store.js";
import { type BodyIn, checkUserKeyspace, storeCommand } from "./definition.js";
import { KEYSPACE, REVISION } from "./fields.js";
import { MARK } from "./mark.js";
import { RESTORE_FENCE } from "./restore-commands.js";

/**
 * The highest floor that `raise-revision` accepts. It leaves 10^15 revisions that are safe integers.
 */
const MAX_REVISION_FLOOR = 8e15;

/** Advances the shard's clock, and ends the holds, keys and sessions that are due. */
const EXPIRE = storeCommand({
  kind: 16,
  ignoresGeneration: true,
  freesSpace: true,
  walksKeys: true,
  body: struct({ type: "expire" }),
  result: struct({ type: "expire", isMore: flag }),
  startsTimer: () => false,
  apply({ db, state, sessions }, { type }) {
    const hasMoreHolds = state.holds.endLapsed(state.nowMs());
    const hasMoreKeys = expireKeys(db, state);
    const hasMoreSessions = sessions.endIdle(state);
    return { type, isMore: hasMoreHolds || hasMoreKeys || hasMoreSessions };
  },
});

const DROP_KEYSPACE = storeCommand({
  kind: 17,
  ignoresGeneration: true,
  freesSpace: true,
  walksKeys: true,
  body: struct({ type: "drop-keyspace", keyspace: KEYSPACE }),
  result: struct({ type: "drop-keyspace", isMore: flag }),
  startsTimer: () => false,
  apply({ state }, { type, keyspace }) {
    checkUserKeyspace(keyspace);
    let removed = 0;
    let bytes = 0;
    for (const key of state.allKeys({ prefix: keyspacePrefix(keyspace) })) {
      if (isStepFull(removed, bytes)) return { type, isMore: true };
      if (state.owns(key)) state.remove(Buffer.from(key), "delete");
      else state.removeRecord(Buffer.from(key));
      removed += 1;
      bytes += key.length;
    }
    return { type, isMore: false };
  },
});

/** An optional final byte of 1. */
const ADDED_FLAG: Layout<boolean | undefined> = {
  write(writer, isSet) {
    if (isSet === true) writer.u8(1);
  },
  read: (reader) =>
    reader.remaining === 1 ? reader.u8() === 1 || unknownForm("1 bytes left over") : undefined,
};

const OPENING: Layout<{
  readonly type: "open-session";
  readonly sessionId: Uint8Array;
  readonly idleTimeoutMs: number;
  /** Permanently switches the shard to evicting sessions by expiry. */
  readonly evictsByExpiry?: boolean | undefined;
}> = struct({
  type: "open-session",
  sessionId: sizedBytes,
  idleTimeoutMs: varint,
  evictsByExpiry: ADDED_FLAG,
});

const OPEN_SESSION = storeCommand({
  kind: 18,
  freesSpace: false,
  isIdempotent: true,
  body: OPENING,
  result: struct({ type: "open-session" }),
  startsTimer: () => true,
  apply({ state, sessions }, { type, sessionId, idleTimeoutMs, evictsByExpiry = false }) {
    if (evictsByExpiry) sessions.startEvictingByExpiry(state);
    sessions.open(state, sessionId, idleTimeoutMs);
    return { type };
  },
});

const CLOSE_SESSION = storeCommand({
  kind: 19,
  freesSpace: true,
  isIdempotent: true,
  body: struct({ type: "close-session", sessionId: sizedBytes }),
  result: struct({ type: "close-session" }),
  startsTimer: () => false,
  apply({ state, sessions }, { type, sessionId }) {
    sessions.close(state, sessionId);
    return { type };
  },
});

/**
 * Records that a session is still in use, even if only on other shards. It never creates a session.
 */
const RENEW_SESSION = storeCommand({
  kind: 26,
  freesSpace: false,
  isIdempotent: true,
  body: struct({ type: "renew-session", sessionId: sizedBytes }),
  result: struct({ type: "renew-session", wasDue: flag, nextInMs: varint }),
  startsTimer: () => false,
  apply: ({ state, sessions }, { type, sessionId }) => ({
    type,
    ...sessions.renew(state, sessionId),
  }),
});

/**
 * Records the fingerprint of a write ID in its session, and nothing else. The write itself may
 * follow.
 */
export const RESERVE_ID = storeCommand({
  kind: 27,
  ignoresGeneration: true,
  freesSpace: false,
  body: struct({ type: "reserve-id" }),
  result: struct({ type: "reserve-id" }),
  startsTimer: () => false,
  apply: (_shard, { type }) => ({ type }),
});

/** Changes nothing. Each replica works out a digest of its state as of this command. */
const CHECKSUM = storeCommand({
  kind: 20,
  ignoresGeneration: true,
  freesSpace: false,
  body: struct({ type: "checksum" }),
  result: struct({ type: "checksum", revision: REVISION }),
  startsTimer: () => false,
  apply: ({ state }, { type }) => ({ type, revision: state.revision }),
});

/**
 * Raises the shard's revision above those of the cluster that a backup came from. It never lowers
 * it.
 */
const RAISE_REVISION = storeCommand({
  kind: 21,
  freesSpace: false,
  isIdempotent: true,
  body: struct({ type: "raise-revision", floor: varint }),
  result: struct({ type: "raise-revision" }),
  startsTimer: () => false,
  apply({ state }, { type, floor }) {
    if (floor > MAX_REVISION_FLOOR) {
      throw invalidField("revision_floor", `${floor} is more than ${MAX_REVISION_FLOOR}`);
    }
    state.raiseRevision(floor);
    return { type };
  },
});

export const MAINTENANCE_COMMANDS = {
  expire: EXPIRE,
  "drop-keyspace": DROP_KEYSPACE,
  "open-session": OPEN_SESSION,
  "close-session": CLOSE_SESSION,
  "renew-session": RENEW_SESSION,
  "reserve-id": RESERVE_ID,
  checksum: CHECKSUM,
  mark: MARK,
  "raise-revision": RAISE_REVISION,
  "restore-fence": RESTORE_FENCE,
};

export type ShardMaintenance = BodyIn<typeof MAINTENANCE_COMMANDS>;

/** Removes expired keys in the order of their expiry. @returns whether there are more */
function expireKeys(db: StoreReader, state: ShardState): boolean {
  if (state.earliestExpiryMs > state.nowMs()) return false;
  let removed = 0;
  let bytes = 0;
  for (const key of db.keysSync({ prefix: EXPIRY_PREFIX })) {
    const { expiresAtMs, storeKey } = dueOf(key);
    if (expiresAtMs > state.nowMs()) {
      state.noteEarliestExpiry(expiresAtMs);
      return false;
    }
    if (state.prepared.isLocked(storeKey)) {
      state.deferExpiry(expiresAtMs);
      continue;
    }
    if (isStepFull(removed, bytes)) {
      state.noteEarliestExpiry(expiresAtMs);
      return true;
    }
    // Removing the key takes it out of the index of expiries, too.
    const isCurrent = state.owns(storeKey) && state.storedExpiry(storeKey) === expiresAtMs;
    if (isCurrent) state.remove(storeKey, "expire");
    else state.removeExpiry(key);
    removed += 1;
    bytes += key.length;
  }
  state.noteEarliestExpiry(Infinity);
  return false;
}
