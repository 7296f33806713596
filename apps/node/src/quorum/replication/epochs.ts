/**
 * Fences quorum operations. Each carries the map epoch at which it began, and is refused if that is
 * below the map's fence. A minority has no meta leader, so nodes fetch newer maps from each other.
 * Data that was read under one epoch must never be sent under a later one.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { type ClusterMap, nodeOf } from "../../model/map/cluster-map.js";
import { decodeMap, encodeMap } from "../../model/map/map-schema.js";
import { forkedMap, type MapSource } from "../../model/map/map-source.js";
import { throwSaveFailure } from "../../model/map/save-failure.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import type { PeerCalls, PeerMethod } from "../../peer/peer-calls.js";
import { NO_BYTES } from "./record-codec.js";
import { AREA, inArea } from "./store-keys.js";
import type { SyncedStore } from "./synced-store.js";

export interface EpochsDeps {
  readonly map: MapSource;
  readonly calls: PeerCalls;
  readonly clock: Timers;
  readonly saveMap: (map: ClusterMap) => Promise<void>;
}

/** Opening can take a whole index rebuild, and waiting calls hold slots that Raft shards need too. */
const MAX_WAITING_CALLS = 256;

type FencedHandler = (
  from: number,
  body: Uint8Array,
  scope: RequestScope,
  epoch: number,
) => Promise<Uint8Array>;

export function isStaleEpoch(error: unknown): boolean {
  return error instanceof KvError && error.metadata["fence"] !== undefined;
}

export class Epochs {
  readonly #deps: EpochsDeps;
  readonly #store: SyncedStore;
  readonly #fetches = new Map<number, Promise<void>>();
  #savedEpoch = 0;
  #waitingCalls = 0;

  constructor(deps: EpochsDeps, store: SyncedStore) {
    this.#deps = deps;
    this.#store = store;
    deps.calls.serve("quorumMap", async () => {
      if (deps.map.isForked) throw forkedMap();
      return encodeMap(deps.map.current);
    });
  }

  get current(): number {
    return this.#deps.map.current.epoch;
  }

  get #fence(): number {
    return this.#deps.map.current.quorumFence ?? 0;
  }

  /** Must run in the same tick as the access to the store that it guards. */
  check(epoch: number): void {
    if (epoch >= this.#fence) return;
    throw new KvError({
      code: "QUORUM_UNAVAILABLE",
      message: "the cluster map changed during the request",
      metadata: { fence: String(this.#fence) },
    });
  }

  /** Makes a map of at least `epoch` durable, so that a restart cannot return to an older one. */
  async save(epoch: number = this.#fence): Promise<void> {
    if (this.#savedEpoch >= epoch) return;
    const map = this.#deps.map.current;
    await this.#deps.saveMap(map).catch(throwSaveFailure);
    this.#savedEpoch = Math.max(this.#savedEpoch, map.epoch);
  }

  /** Resolves when a map of at least `epoch` is durable, and so are the writes accepted before. */
  async adopt(epoch: number, { timeoutMs, signal }: RequestScope): Promise<void> {
    const { map, clock } = this.#deps;
    await map.reach(epoch, clock, timeoutMs, signal ?? new AbortController().signal);
    this.#assertReached(epoch);
    await this.save(epoch);
    await this.#store.settled();
  }

  /** If the peer refuses the epoch, this node has the newer map by the time the call rejects. */
  async call(
    to: number,
    method: PeerMethod,
    epoch: number,
    body: Uint8Array,
    scope: RequestScope,
  ): Promise<Uint8Array> {
    const writer = new ByteWriter(body.length + 8);
    writer.varint(epoch);
    writer.bytes(body);
    try {
      return await this.#deps.calls.call(to, method, writer.finish(), scope);
    } catch (error) {
      const fence = error instanceof KvError ? Number(error.metadata["fence"] ?? 0) : 0;
      await this.#catchUp(to, fence, scope);
      throw error;
    }
  }

  /**
   * `handler` starts with the store open, in the tick in which the epoch was checked.
   * @param keysOf the record keys of a request, which are prefetched
   */
  serve(
    method: PeerMethod,
    handler: FencedHandler,
    keysOf: (body: Uint8Array) => Uint8Array[] = () => [],
  ): void {
    this.#deps.calls.serve(method, async (from, body, scope) => {
      const reader = new ByteReader(body);
      const epoch = reader.varint();
      if (epoch > this.current) await this.#catchUp(from, epoch, scope);
      this.#assertReached(epoch);
      const request = reader.rest();
      const loading = this.#store.prefetch(() =>
        keysOf(request).map((key) => inArea(AREA.records, key)),
      );
      if (loading !== undefined) await loading;
      if (!this.#store.isOpen) {
        if (this.#waitingCalls >= MAX_WAITING_CALLS)
          throw new KvError({ code: "NOT_SERVING", message: "the node's quorum store is opening" });
        this.#waitingCalls += 1;
        try {
          await this.#store.open();
        } finally {
          this.#waitingCalls -= 1;
        }
      }
      this.check(epoch);
      if (nodeOf(this.#deps.map.current, from)?.state === "left") {
        throw new KvError({ code: "CLUSTER_STATE", message: `node ${from} has left the cluster` });
      }
      return handler(from, request, scope, epoch);
    });
  }

  #assertReached(epoch: number): void {
    if (this.current >= epoch) return;
    const message = `a node has not yet received epoch ${epoch} of the cluster map`;
    throw new KvError({ code: "QUORUM_UNAVAILABLE", message });
  }

  /** A fetch that is already in flight may return an older map, so there can be a second one. */
  async #catchUp(peer: number, epoch: number, scope: RequestScope): Promise<void> {
    for (let attempt = 0; attempt < 2 && this.current < epoch; attempt += 1)
      await this.fetchMap(peer, scope);
  }

  /** Adopts a peer's map if it is newer. It never rejects: callers look at the map afterwards. */
  fetchMap(peer: number, { timeoutMs }: RequestScope): Promise<void> {
    const { calls, map } = this.#deps;
    const fetch =
      this.#fetches.get(peer) ??
      calls
        .call(peer, "quorumMap", NO_BYTES, { timeoutMs })
        .then((bytes) => map.adopt(decodeMap(bytes)))
        .catch(() => undefined)
        .finally(() => this.#fetches.delete(peer));
    this.#fetches.set(peer, fetch);
    return fetch;
  }
}
