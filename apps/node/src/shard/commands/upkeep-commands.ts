/** The commands that keep a shard in order: expiry, dropped keyspaces, sessions and checksums. */

import { keyspacePrefix } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { isStepFull } from "../../model/kv/limits.js";
import type { Revision } from "../../model/kv/requests.js";
import { flag, sizedBytes, struct, varint } from "../../model/layout.js";
import type { ShardState } from "../state/shard-state.js";
import { dueOf, EXPIRY_PREFIX } from "../state/system-keys.js";
import type { StoreReader } from "../store/shard-store.js";
import { type BodyIn, checkUserKeyspace, type StoreCommand } from "./definition.js";
import { KEYSPACE, REVISION } from "./fields.js";

/** The result of a bounded step: while `isMore` is true, the command has to be proposed again. */
type Step<Type> = {
  readonly type: Type;
  readonly isMore: boolean;
};

/** It leaves 10^15 revisions that are safe integers. */
const MAX_REVISION_FLOOR = 8e15;

/** Advances the shard's clock, and ends the holds, keys and sessions that are due. */
const EXPIRE: StoreCommand<{ readonly type: "expire" }, Step<"expire">> = {
  kind: 16,
  freesSpace: true,
  walksKeys: true,
  startsTimer: () => false,
  body: struct({ type: "expire" }),
  apply({ db, state, sessions }) {
    const hasMoreHolds = state.holds.endLapsed(state.nowMs());
    const hasMoreKeys = expireKeys(db, state);
    const hasMoreSessions = sessions.endIdle(state);
    return { type: "expire", isMore: hasMoreHolds || hasMoreKeys || hasMoreSessions };
  },
  result: struct({ type: "expire", isMore: flag }),
};

const DROP_KEYSPACE: StoreCommand<
  { readonly type: "drop-keyspace"; readonly keyspace: number },
  Step<"drop-keyspace">
> = {
  kind: 17,
  freesSpace: true,
  walksKeys: true,
  startsTimer: () => false,
  body: struct({ type: "drop-keyspace", keyspace: KEYSPACE }),
  apply({ db, state }, { type, keyspace }) {
    checkUserKeyspace(keyspace);
    let removed = 0;
    let bytes = 0;
    for (const key of db.keysSync({ prefix: keyspacePrefix(keyspace) })) {
      if (isStepFull(removed, bytes)) return { type, isMore: true };
      state.remove(Buffer.from(key), "delete");
      removed += 1;
      bytes += key.length;
    }
    return { type, isMore: false };
  },
  result: struct({ type: "drop-keyspace", isMore: flag }),
};

const OPEN_SESSION: StoreCommand<
  { readonly type: "open-session"; readonly sessionId: Uint8Array; readonly idleTimeoutMs: number },
  { readonly type: "open-session" }
> = {
  kind: 18,
  freesSpace: false,
  isIdempotent: true,
  startsTimer: () => true,
  body: struct({ type: "open-session", sessionId: sizedBytes, idleTimeoutMs: varint }),
  apply({ state, sessions }, { type, sessionId, idleTimeoutMs }) {
    sessions.open(state, sessionId, idleTimeoutMs);
    return { type };
  },
  result: struct({ type: "open-session" }),
};

const CLOSE_SESSION: StoreCommand<
  { readonly type: "close-session"; readonly sessionId: Uint8Array },
  { readonly type: "close-session" }
> = {
  kind: 19,
  freesSpace: true,
  isIdempotent: true,
  startsTimer: () => false,
  body: struct({ type: "close-session", sessionId: sizedBytes }),
  apply({ state, sessions }, { type, sessionId }) {
    sessions.close(state, sessionId);
    return { type };
  },
  result: struct({ type: "close-session" }),
};

/** Changes nothing. Each replica works out a digest of its state as of this command. */
const CHECKSUM: StoreCommand<
  { readonly type: "checksum" },
  { readonly type: "checksum"; readonly revision: Revision }
> = {
  kind: 20,
  freesSpace: false,
  startsTimer: () => false,
  body: struct({ type: "checksum" }),
  apply: ({ state }) => ({ type: "checksum", revision: state.revision }),
  result: struct({ type: "checksum", revision: REVISION }),
};

/** Moves revisions past those of the cluster that a backup came from. It never lowers them. */
const RAISE_REVISION: StoreCommand<
  { readonly type: "raise-revision"; readonly floor: number },
  { readonly type: "raise-revision" }
> = {
  kind: 21,
  freesSpace: false,
  isIdempotent: true,
  startsTimer: () => false,
  body: struct({ type: "raise-revision", floor: varint }),
  apply({ state }, { type, floor }) {
    if (floor > MAX_REVISION_FLOOR) {
      throw invalidField("revision_floor", `${floor} is more than ${MAX_REVISION_FLOOR}`);
    }
    state.raiseRevision(floor);
    return { type };
  },
  result: struct({ type: "raise-revision" }),
};

export const UPKEEP_COMMANDS = {
  expire: EXPIRE,
  "drop-keyspace": DROP_KEYSPACE,
  "open-session": OPEN_SESSION,
  "close-session": CLOSE_SESSION,
  checksum: CHECKSUM,
  "raise-revision": RAISE_REVISION,
};

export type ShardUpkeep = BodyIn<typeof UPKEEP_COMMANDS>;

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
    if (state.storedExpiry(storeKey) === expiresAtMs) state.remove(storeKey, "expire");
    else state.removeExpiry(key);
    removed += 1;
    bytes += key.length;
  }
  state.noteEarliestExpiry(Infinity);
  return false;
}
