/**
 * Lists one shard's changes for a continuous backup, up to a *cut* (the state of all shards at one
 * instant). The keys come from the shard's watch history and from the cut's *overlay*, the writes of
 * committed transactions that were not yet applied. Each key is reported with its state at the cut.
 */

import { sleep } from "@titan/platform";
import {
  ChangeSet,
  type KeyspaceChanges,
  type ListChangesRequest,
  type ListChangesResponse,
} from "@titan/proto";
import { fromStoreKey, keyspaceOf, toMapKey, toStoreKey } from "../../model/kv/keyspace.js";
import type { Entry } from "../../model/kv/requests.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutAt } from "../../model/map/shard-layout.js";
import type { Timers } from "../../model/waiting.js";
import { lastSplitOf } from "../../routing/watch/lineage.js";
import type { CutView } from "../../shard/cut/cut-view.js";
import type { ShardChange, ShardHistory } from "../../shard/shard-replica.js";

export interface ChangeSource {
  readonly view: Pick<CutView, "shard" | "revision" | "nowMs" | "overlayKeys" | "read">;
  /** A cluster map that has at least the cut's shards. */
  readonly map: ClusterMap;
  readonly shardCount: number;
  readonly clock: Timers;
  /** Reads a shard's history from any replica that has advanced beyond revision `from`. */
  history(shard: number, from: number): Promise<ShardHistory>;
}

/** A changed key. Without `change`, it is in the overlay. */
interface Candidate {
  readonly keyspace: number;
  readonly key: Uint8Array;
  readonly change: ShardChange | undefined;
}

/** The keys that changed in a range of revisions, keyed by {@link nameOf}. */
interface Batch {
  readonly keys: Map<string, Candidate>;
  readonly through: number;
}

export type ChangePage = Omit<ListChangesResponse, "era" | "diverged">;
type Request = Pick<ListChangesRequest, "position" | "keyspaces" | "prefix">;

export const PAGE_BYTES = 1024 * 1024;
export const MAX_JOINED_PAGES = 8;
/**
 * A batch ends with the revision at which it reaches this size, so that it usually fits in a page.
 */
const BATCH_BYTES = 768 * 1024;
/** The bytes charged for each change, in addition to its key and value. */
const CHANGE_BYTES = 32;
const NOTHING = new Uint8Array(0);
const OVERFLOWED = { changes: NOTHING, count: 0, bytes: 0, overflowed: true };

/**
 * Joins up to `pages` consecutive pages. Concatenated protobuf messages decode as one. A value above
 * `PAGE_BYTES` is sent alone, since it may be almost as large as a response can be.
 */
export async function readChangePages(
  source: ChangeSource,
  request: Request,
  pages: number,
): Promise<ChangePage> {
  let last = await readChangePage(source, request);
  let { count, bytes } = last;
  const parts = [last.changes];
  while (last.next !== undefined && parts.length < pages && last.bytes <= PAGE_BYTES) {
    await sleep(source.clock, 0);
    const page = await readChangePage(source, { ...request, position: last.next });
    if (page.overflowed) return page;
    if (page.bytes > PAGE_BYTES) break;
    last = page;
    parts.push(last.changes);
    count += last.count;
    bytes += last.bytes;
  }
  return parts.length === 1 ? last : { ...last, changes: Buffer.concat(parts), count, bytes };
}

export async function readChangePage(source: ChangeSource, request: Request): Promise<ChangePage> {
  const { revision } = source.view;
  const { after = 0, through = 0, lastKey = NOTHING } = request.position ?? {};
  if (after > revision) return OVERFLOWED;
  const batch = await collect(source, request, after, Math.min(through, revision));
  if (batch === undefined) return OVERFLOWED;
  const isLast = batch.through === revision;
  const next = isLast ? undefined : { after: batch.through, through: 0, lastKey: NOTHING };
  if (through === 0) {
    const page = new Page(source.view, isLast);
    if (page.addAll(batch.keys) === undefined) return page.finish(next);
  }
  // Large values or a large overlay need several pages. Sort the keys, so that any replica can
  // continue from the last one.
  const done = toMapKey(lastKey);
  const rest = [...batch.keys].filter(([name]) => name > done).sort(([a], [b]) => (a < b ? -1 : 1));
  const page = new Page(source.view, isLast);
  const last = page.addAll(rest);
  if (last === undefined) return page.finish(next);
  return page.finish({ after, through: batch.through, lastKey: Buffer.from(last, "latin1") });
}

/**
 * @param fixed the revision to end at, or 0 to end when the batch is full
 * @returns undefined if the history does not reach back to `after`
 */
async function collect(
  source: ChangeSource,
  request: Request,
  after: number,
  fixed: number,
): Promise<Batch | undefined> {
  const { view, map } = source;
  const isWanted = filterOf(source, request, after);
  const keys = new Map<string, Candidate>();
  const end = fixed || view.revision;
  let bytes = 0;
  for (let at = after; at < end;) {
    if (at > after) await sleep(source.clock, 0);
    const { shard, until } = ownerAfter(map, view.shard, at);
    const history = await source.history(shard, at);
    if (history.type === "compacted") return undefined;
    const reached = Math.min(history.progress, until, end);
    for (const change of history.changes) {
      const { revision, keyspace, key } = change;
      if (revision > reached) break;
      if (revision > at && fixed === 0 && bytes >= BATCH_BYTES) return { keys, through: at };
      at = revision;
      bytes += CHANGE_BYTES + key.length + change.value.length;
      if (isWanted(keyspace, key)) keys.set(nameOf(keyspace, key), { keyspace, key, change });
    }
    at = reached;
  }
  if (end < view.revision) return { keys, through: end };
  for (const storeKey of view.overlayKeys()) {
    const [keyspace, key] = [keyspaceOf(storeKey), fromStoreKey(storeKey)];
    if (isWanted(keyspace, key)) keys.set(toMapKey(storeKey), { keyspace, key, change: undefined });
  }
  return { keys, through: end };
}

/**
 * Returns the shard whose history has the changes to `shard`'s keys after `revision`, and the
 * revision up to which it has them. Before a split, that is an ancestor.
 */
function ownerAfter(map: ClusterMap, shard: number, revision: number) {
  let owner = { shard, until: Infinity };
  for (;;) {
    const origin = map.shards[owner.shard]?.origin;
    if (origin === undefined || revision >= origin.revision) return owner;
    owner = { shard: origin.parent, until: origin.revision };
  }
}

function filterOf({ view, map, shardCount }: ChangeSource, request: Request, after: number) {
  const { prefix } = request;
  const keyspaces = new Set(request.keyspaces.map(({ id }) => id));
  // The history from before a split also has the keys of the other half.
  const layout = after < lastSplitOf(map, view.shard) ? layoutAt(map, shardCount) : undefined;
  return (keyspace: number, key: Uint8Array): boolean =>
    keyspaces.has(keyspace) &&
    (prefix.length === 0 || Buffer.compare(key.subarray(0, prefix.length), prefix) === 0) &&
    (layout === undefined || layout.shardOf(key) === view.shard);
}

function nameOf(keyspace: number, key: Uint8Array): string {
  return toMapKey(toStoreKey(keyspace, key));
}

class Page {
  readonly #view: ChangeSource["view"];
  readonly #isLast: boolean;
  readonly #keyspaces = new Map<number, KeyspaceChanges>();
  #count = 0;
  #bytes = 0;

  /** @param isLast whether no change follows the page's revisions */
  constructor(view: ChangeSource["view"], isLast: boolean) {
    this.#view = view;
    this.#isLast = isLast;
  }

  /** Adds at least one key. @returns the name of the last one, if others did not fit */
  addAll(keys: Iterable<readonly [string, Candidate]>): string | undefined {
    let last: string | undefined;
    for (const [name, candidate] of keys) {
      const { keyspace, key, change } = candidate;
      const entry = this.#entryOf(candidate);
      // A later page has the change that wrote this entry.
      if (!this.#isLast && entry !== undefined && entry.revision !== change?.revision) continue;
      const bytes = key.length + (entry?.value.length ?? 0);
      const isFull = this.#bytes + this.#count * CHANGE_BYTES + bytes > PAGE_BYTES;
      if (isFull && last !== undefined) return last;
      this.#add(keyspace, key, entry);
      this.#count += 1;
      this.#bytes += bytes;
      last = name;
    }
    return undefined;
  }

  finish(next: ListChangesResponse["next"]): ChangePage {
    const changes = ChangeSet.encode({ keyspaces: [...this.#keyspaces.values()] }).finish();
    return { changes, count: this.#count, bytes: this.#bytes, next, overflowed: false };
  }

  /**
   * Returns a key's state at the cut. If the change is the key's last, it is used directly, which
   * saves reading the store.
   */
  #entryOf({ keyspace, key, change }: Candidate): Entry | undefined {
    if (change === undefined || change.isValueGone === true || !this.#isLast) {
      return this.#view.read(keyspace, [key])[0]?.entry;
    }
    const isLive = change.kind === "put" && (change.expiresAtMs ?? Infinity) > this.#view.nowMs;
    return isLive ? change : undefined;
  }

  #add(keyspaceId: number, key: Uint8Array, entry: Entry | undefined): void {
    let changes = this.#keyspaces.get(keyspaceId);
    if (changes === undefined) {
      changes = { keyspaceId, puts: [], deletes: [] };
      this.#keyspaces.set(keyspaceId, changes);
    }
    if (entry === undefined) changes.deletes.push(key);
    else {
      const { value, revision, expiresAtMs } = entry;
      const ttlMs = expiresAtMs && Math.ceil(expiresAtMs - this.#view.nowMs);
      changes.puts.push({ key, value, revision, ttlMs });
    }
  }
}
