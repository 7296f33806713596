/** The snapshots that this node holds for running backups. */

import type { Clock } from "@titan/platform";
import type { KeyValue, ReadPinRequest, ReadPinResponse, ShardPin, ShardToPin } from "@titan/proto";
import { tokenOf } from "@titan/ring";
import { fromStoreKey, toStoreKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { parseToken } from "../../model/map/shard-layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import { sleep } from "../../model/waiting.js";
import { noReplica } from "../../routing/shard-access.js";
import type { Freshness } from "../../shard/shard-replica.js";
import { readParts } from "../../shard/state/prepared-table.js";
import { decodeStoredRecord } from "../../shard/state/stored-record.js";
import { PREPARED_PREFIX } from "../../shard/state/system-keys.js";
import { lastCommitOf } from "../../shard/state/transaction-records.js";
import { Leases } from "../cuts/leases.js";
import { pinMark } from "./cut-pins.js";
import { cutLost } from "./gated-pins.js";
import { shardsChanged } from "./pin-calls.js";
import { type PinSource, pinShard, type ShardSnapshot } from "./shard-pin.js";
import { checkBase } from "./stale-pins.js";

interface LocalPinsDeps extends PinSource {
  readonly self: number;
  readonly clock: Clock;
}

interface Pinned extends ShardSnapshot {
  readonly pin: ShardPin;
  /** Set if the replica is behind a split: keys from this token on belong to other pins. */
  readonly endToken: bigint | undefined;
}

const LEASE_MS = 600_000;
const MAX_BACKUPS = 16;
const MAX_PINS_PER_SHARD = 8;
const PAGE_KEYS = 4096;
export const PAGE_BYTES = 1024 * 1024;
/** Bounds the time of a page whose values are mostly left out. */
const PAGE_SLICES = 64;
/** Other work gets a turn after each slice. Every record is charged for its read as well. */
const SLICE_BYTES = 512 * 1024;
const READ_COST_BYTES = 1024;
export const NOT_HELD = "the node no longer holds its snapshot";
const FREED = "its snapshot was ended to free memory (the node has reached --max-memory)";
const NOTHING = new Uint8Array(0);
const ANY_AGE: Freshness = { type: "stale", maxStalenessMs: 0, atLeast: 0 };

export class LocalPins {
  readonly #deps: LocalPinsDeps;
  /** Retries may overlap, so a shard has a pin for each cut that was tried. */
  readonly #leases: Leases<Set<Pinned>>;

  constructor(deps: LocalPinsDeps) {
    this.#deps = deps;
    this.#leases = new Leases(deps.clock, LEASE_MS, (pins) => {
      for (const { view } of pins) view.release();
    });
  }

  get oldestAgeMs(): number {
    return this.#leases.oldestAgeMs;
  }

  isForked(shard: number): boolean {
    return this.#deps.replica(shard)?.isForked === true;
  }

  /** Their backups continue on other replicas or with new pins, or start over. */
  freeMemory(ageMs: number): void {
    this.#leases.endFromAge(ageMs, "memory");
  }

  /**
   * @throws KvError those of a read; `CLUSTER_STATE` if too many backups are running, or the replica
   *   is past `lastCommit` or `shardCount`
   */
  async pin(
    id: string,
    wanted: ShardToPin,
    stale: boolean,
    scope: RequestScope,
  ): Promise<ShardPin> {
    const { self: node, clock } = this.#deps;
    const { shard, shardCount, mark } = wanted;
    if (wanted.probe === true) return this.#probe(shard, scope);
    const fits = (lastCommit = 0): boolean => stale || lastCommit === (wanted.lastCommit ?? 0);
    const held = (): ShardPin | undefined => {
      if (mark !== undefined) return undefined;
      // Nodes of earlier releases give no count.
      const earlier = this.#pinsOf(id, shard)
        .filter(({ pin }) => (pin.shardCount ?? shardCount) === (shardCount ?? pin.shardCount))
        .find(({ pin, view }) => view.isOpen && pin.cut === undefined && fits(pin.lastCommit));
      if (earlier === undefined) return undefined;
      this.#extend(id);
      return earlier.pin;
    };
    const spare = held();
    if (spare !== undefined) return spare;
    const freshness: Freshness = stale ? ANY_AGE : { type: "linearizable" };
    const snapshot = await (mark === undefined
      ? pinShard(this.#deps, wanted, freshness, scope)
      : pinMark(this.#deps, mark, scope));
    const { view, revision, lastCommit, keys } = snapshot;
    try {
      const concurrent = held();
      if (concurrent !== undefined) {
        view.release();
        return concurrent;
      }
      if (!fits(lastCommit)) throw cutLost();
      const pinnedAtMs = Math.floor(clock.wallMs());
      const pin: ShardPin = { shard, node, revision, pinnedAtMs, keys, ...snapshot.ofCut };
      if (lastCommit > 0) pin.lastCommit = lastCommit;
      if (stale) pin.stale = true;
      if (stale && snapshot.store) pin.hasPrepared = readParts(view).length > 0;
      if (shardCount !== undefined) pin.shardCount = shardCount;
      const end = wanted.endToken === undefined ? undefined : parseToken(wanted.endToken);
      const endToken = end === snapshot.end ? undefined : end;
      this.#add(id, { ...snapshot, pin, endToken });
      return pin;
    } catch (error) {
      view.release();
      throw error;
    }
  }

  /** The records behind a pin, unless it is lost, merged or derived. */
  storeOf(backupId: string, pin: ShardPin): ShardSnapshot["store"] {
    const store = this.#find({ backupId, pin })?.store;
    return store?.view.isOpen === true ? store : undefined;
  }

  /** Adds a pin for a view over that of `base`. @returns undefined if `base` is lost */
  derive(
    backupId: string,
    base: ShardPin,
    later: Pick<ShardSnapshot, "view" | "revision" | "lastCommit" | "logMs">,
  ): ShardPin | undefined {
    const held = this.#find({ backupId, pin: base });
    if (held === undefined) return undefined;
    const pin = { ...held.pin, revision: later.revision };
    delete pin.hasPrepared;
    if (later.lastCommit > 0) pin.lastCommit = later.lastCommit;
    // Only the revision and the time tell two pins of a shard apart.
    while (this.#find({ backupId, pin }) !== undefined) pin.pinnedAtMs += 1;
    const nowMs = Math.max(held.nowMs + pin.pinnedAtMs - held.pin.pinnedAtMs, later.logMs);
    this.#add(backupId, { ...held, ...later, store: undefined, pin, nowMs });
    return pin;
  }

  /** Releases the pins below `fromShard`. @returns the others */
  renew(id: string, fromShard: number): ShardPin[] {
    if (this.#leases.get(id) === undefined) return [];
    const pins = this.#extend(id);
    for (const held of pins) {
      if (held.pin.shard < fromShard) held.view.release();
      if (!held.view.isOpen) pins.delete(held);
    }
    if (pins.size === 0) this.#leases.end(id, "released");
    return [...pins].map(({ pin }) => pin);
  }

  /** @throws what reading the store throws */
  async read(request: ReadPinRequest): Promise<ReadPinResponse> {
    const held = this.#find(request);
    if (held === undefined) {
      return lostPin(this.#leases.endOf(request.backupId) === "memory" ? FREED : NOT_HELD);
    }
    // The base's revision of the parent says nothing about later writes to a child.
    if (request.sinceRevision > (held.splitRevision ?? Infinity)) throw shardsChanged();
    this.#extend(request.backupId);
    try {
      const page = await readPage(held, request, this.#deps.clock);
      if (held.pin.stale && request.sinceRevision > 0) checkBase(held, request, page.entries);
      return page;
    } catch (error) {
      if (held.view.isOpen) throw error;
      return lostPin("the replica was closed or released its snapshot");
    }
  }

  /** Released clients do not send a pin's `shardCount` back. */
  shardCountOf(request: ReadPinRequest): number | undefined {
    return request.pin?.shardCount ?? this.#find(request)?.pin.shardCount;
  }

  releaseAll(): void {
    this.#leases.endFromAge(0, "released");
  }

  async #probe(shard: number, scope: RequestScope): Promise<ShardPin> {
    const replica = this.#deps.replica(shard);
    if (replica === undefined) throw noReplica(shard);
    const { view } = await replica.pin({ type: "linearizable" }, scope);
    try {
      const [prepared] = view.keysSync({ prefix: PREPARED_PREFIX });
      const state = { lastCommit: lastCommitOf(view), hasPrepared: prepared !== undefined };
      return { shard, node: this.#deps.self, revision: 0, pinnedAtMs: 0, keys: 0, ...state };
    } finally {
      view.release();
    }
  }

  #add(id: string, held: Pinned): void {
    const pins = this.#extend(id).add(held);
    for (const oldest of this.#pinsOf(id, held.pin.shard).slice(0, -MAX_PINS_PER_SHARD)) {
      oldest.view.release();
      pins.delete(oldest);
    }
  }

  #find({ backupId, pin }: Pick<ReadPinRequest, "backupId" | "pin">): Pinned | undefined {
    return this.#pinsOf(backupId, pin?.shard).findLast(
      ({ pin: { revision, pinnedAtMs, shardCount } }) =>
        revision === pin?.revision &&
        pinnedAtMs === pin.pinnedAtMs &&
        shardCount === (pin.shardCount ?? shardCount),
    );
  }

  #pinsOf(id: string, shard: number | undefined): Pinned[] {
    return [...(this.#leases.get(id) ?? [])].filter(({ pin }) => pin.shard === shard);
  }

  #extend(id: string): Set<Pinned> {
    if (this.#leases.get(id) === undefined && this.#leases.size >= MAX_BACKUPS) {
      const message =
        `${MAX_BACKUPS} backups are running or were interrupted in the last ten minutes: ` +
        "resume one of them, or wait";
      throw new KvError({ code: "CLUSTER_STATE", message });
    }
    return this.#leases.extend(id, new Set());
  }
}

export function lostPin(why: string): ReadPinResponse {
  return { entries: [], more: false, lost: why };
}

async function readPage(
  { view, nowMs, logMs, endToken }: Pinned,
  { keyspaceId, prefix, after, sinceRevision }: ReadPinRequest,
  clock: Clock,
): Promise<ReadPinResponse> {
  const range = { prefix: toStoreKey(keyspaceId, prefix), gt: toStoreKey(keyspaceId, after) };
  const entries: KeyValue[] = [];
  let bytes = 0;
  let slices = 0;
  let sliceBytes = 0;
  for (const record of view.entriesSync(range)) {
    const { value: stored, revision, expiresAtMs } = decodeStoredRecord(record.value);
    const key = fromStoreKey(record.key);
    const isOwn = endToken === undefined || tokenOf(key) < endToken;
    if (isOwn && (expiresAtMs === undefined || expiresAtMs > logMs)) {
      const value = revision > sinceRevision ? stored : NOTHING;
      bytes += key.length + value.length;
      const isFull = bytes > PAGE_BYTES || entries.length >= PAGE_KEYS || slices >= PAGE_SLICES;
      if (isFull && entries.length > 0) return { entries, more: true, lost: "" };
      const ttlMs = expiresAtMs === undefined ? undefined : Math.max(1, expiresAtMs - nowMs);
      entries.push({ key, value, revision, ttlMs });
    }
    sliceBytes += stored.length + READ_COST_BYTES;
    if (sliceBytes < SLICE_BYTES) continue;
    sliceBytes = 0;
    slices += 1;
    await sleep(clock, 0);
  }
  return { entries, more: false, lost: "" };
}
