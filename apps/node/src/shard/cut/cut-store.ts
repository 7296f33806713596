/**
 * Builds a shard's records as of a *cut*, the state of all shards at one instant.
 *
 * It starts from the store view that the replica kept when it applied the cut's `mark` command. That
 * view may contain prepared *parts* (this shard's shares of transactions) whose transactions had
 * already committed. Their writes are laid over the view as the *overlay*.
 */

import { toMapKey } from "../../model/kv/keyspace.js";
import { filterOf, type KeyFilter, ownedView } from "../state/key-filter.js";
import { readLayout } from "../state/layout-record.js";
import { covers } from "../state/lock-index.js";
import { changesOf, type PreparedPart, readParts } from "../state/prepared-table.js";
import { decodeStoredRecord, encodeStoredRecord, expiryOf } from "../state/stored-record.js";
import { derivedView, isInside, overlayView } from "../store/overlay-view.js";
import type { KeyRange, StoreChange, StoreView } from "../store/shard-store.js";
import type { ShardCut } from "./cut-types.js";
import type { Finishes } from "./marked-views.js";

export interface CutStore {
  readonly store: StoreView;
  readonly overlayKeys: readonly Uint8Array[];
  /** The keys of `store`, and also those that a split gave away, for which `owns` is false. */
  readonly allKeys: Pick<StoreView, "keysSync" | "countPart">;
  readonly owns: KeyFilter | undefined;
}

/**
 * @param finishes the revisions at which the parts were later applied, for the overlay's writes.
 *   Without it, they get the mark's revision. Backups need that, because it is above each key's earlier
 *   revisions but not above the cut's.
 * @throws any error from reading the store
 */
export function cutStoreOf(view: StoreView, cut: ShardCut, finishes?: Finishes): CutStore {
  const branches = new Map(cut.committed.map(({ ticket, succeeded }) => [ticket, succeeded]));
  const overlay: StoreChange[] = [];
  const undecided: PreparedPart[] = [];
  for (const part of readParts(view)) {
    const succeeded = branches.get(part.ticket);
    const revision = finishes?.get(part.ticket)?.revision ?? cut.revision;
    if (succeeded === undefined) undecided.push(part);
    else for (const change of overlayOf(part, succeeded, revision, cut.nowMs)) overlay.push(change);
  }
  const owns = filterOf(readLayout(view));
  const owned = ownedView(view, owns);
  return {
    store: overlayView(withDeferredExpiry(owned, undecided, cut.nowMs), overlay),
    overlayKeys: overlay.map(({ key }) => key),
    allKeys: overlayView(view, overlay),
    owns,
  };
}

/** Whether the verdict of a prepared part could change what a view shows of a range. */
export function needsVerdicts(view: StoreView, range: KeyRange, nowMs: number): boolean {
  for (const part of readParts(view)) {
    // Such a part defers the expiry of a key only while it is undecided.
    if (part.expiresAtMs > 0 && part.expiresAtMs <= nowMs) return true;
    const changes = [...changesOf(part, true), ...changesOf(part, false)];
    if (changes.some(({ storeKey }) => isInside(storeKey, range))) return true;
  }
  return false;
}

function overlayOf(part: PreparedPart, succeeded: boolean, revision: number, nowMs: number) {
  return changesOf(part, succeeded).map((change): StoreChange => {
    const { storeKey, value, ttlMs, expiresAtMs = ttlMs > 0 ? nowMs + ttlMs : 0 } = change;
    // Copy the key, since a view of the part's record would keep both of its branches in memory.
    const key = Buffer.from(storeKey);
    if (value === undefined) return { type: "delete", key };
    return { type: "put", key, value: encodeStoredRecord(revision, expiresAtMs, value) };
  });
}

/**
 * Wraps a view so that keys whose expiry is blocked by a prepared part appear about to expire. A
 * part that has read a key may still commit after the cut, and is then ordered before that key's
 * expiry. Other reads wait for such a part, but a cut cannot.
 */
function withDeferredExpiry(
  view: StoreView,
  parts: readonly PreparedPart[],
  nowMs: number,
): StoreView {
  const due = parts
    .filter(({ expiresAtMs }) => expiresAtMs > 0 && expiresAtMs <= nowMs)
    .map(({ expiresAtMs, footprint }) => ({ expiresAtMs, footprint }));
  if (due.length === 0) return view;
  const deferred = (key: Uint8Array, stored: Uint8Array): Uint8Array => {
    const name = toMapKey(key);
    const lockers = due.filter(({ footprint }) => covers(footprint, name));
    if (lockers.length === 0 || expiryOf(stored) > nowMs) return stored;
    if (lockers.every(({ expiresAtMs }) => expiryOf(stored) < expiresAtMs)) return stored;
    const { revision, value } = decodeStoredRecord(stored);
    return encodeStoredRecord(revision, nowMs + 1, value);
  };
  return derivedView(view, {
    getSync(key) {
      const stored = view.getSync(key);
      return stored && deferred(key, stored);
    },
    *entriesSync(range) {
      for (const { key, value } of view.entriesSync(range)) {
        yield { key, value: deferred(key, value) };
      }
    },
  });
}
