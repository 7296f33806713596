/**
 * Rejects quorum operations that began under an outdated cluster map.
 *
 * The map's *epoch* is its version number, and its *fence* is the oldest epoch that nodes still accept.
 * Each operation carries the epoch at which it began. Data that was read under one epoch must never be
 * sent under a later one.
 *
 * Nodes fetch newer maps directly from each other, because the minority side of a partition cannot
 * reach the leader of the Raft group that stores the map. A map has *forked* if replicas of that group
 * have committed different entries. The node then serves only a *rescue*, which backs up its own
 * records.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { type ClusterMap, nodeOf } from "../../model/map/cluster-map.js";
import { decodeMap, encodeMap } from "../../model/map/map-schema.js";
import { forkedMap, type MapSource } from "../../model/map/map-source.js";
import { throwSaveFailure } from "../../model/map/save-failure.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { type Codec, EMPTY_BODY, type PeerCall, peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { AREA, inArea } from "./store-keys.js";
import type { SyncedStore } from "./synced-store.js";

export interface EpochsDeps {
  readonly self: number;
  readonly map: MapSource;
  readonly calls: PeerCalls;
  readonly clock: Timers;
  readonly saveMap: (map: ClusterMap) => Promise<void>;
}

/**
 * The maximum number of calls that wait for the store to open. Opening may rebuild the whole index, and
 * the waiting calls occupy peer call slots that Raft shards need too.
 */
const MAX_WAITING_CALLS = 256;

const MAP: Codec<ClusterMap> = { encode: encodeMap, decode: decodeMap };
const QUORUM_MAP = peerCall(60, "quorumMap", "plain", EMPTY_BODY, MAP);

type FencedCall<Request, Answer> = PeerCall<{ epoch: number; request: Request }, Answer>;

/** Defines a peer call whose request is prefixed with the sender's epoch. */
export function fencedCall<Request, Answer>(
  number: number,
  name: string,
  codec: Codec<Request>,
  answer: Codec<Answer>,
): FencedCall<Request, Answer> {
  const fenced: FencedCall<Request, Answer>["request"] = {
    encode({ epoch, request }) {
      const body = codec.encode(request);
      const writer = new ByteWriter(body.length + 8);
      writer.varint(epoch);
      writer.bytes(body);
      return writer.finish();
    },
    decode(body) {
      const reader = new ByteReader(body);
      return { epoch: reader.varint(), request: codec.decode(reader.rest()) };
    },
  };
  return peerCall(number, name, "plain", fenced, answer);
}

export function isStaleEpoch(error: unknown): boolean {
  return error instanceof KvError && error.metadata["fence"] !== undefined;
}

export function isForkRefusal(error: unknown): boolean {
  return error instanceof KvError && error.metadata["forked"] !== undefined;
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
    deps.calls.serve(QUORUM_MAP, () => {
      if (deps.map.isForked) throw forkedMap();
      return deps.map.current;
    });
  }

  get current(): number {
    return this.#deps.map.current.epoch;
  }

  get #fence(): number {
    return this.#deps.map.current.quorumFence ?? 0;
  }

  /** Throws if `epoch` is below the fence. Call it in the same tick as the store access it guards. */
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

  /** Resolves when a map of at least `epoch` and all previously accepted writes are durable. */
  async adopt(epoch: number, { timeoutMs, signal }: RequestScope): Promise<void> {
    const { map, clock } = this.#deps;
    await map.reach(epoch, clock, timeoutMs, signal ?? new AbortController().signal);
    this.#assertReached(epoch);
    await this.save(epoch);
    await this.#store.settled();
  }

  /**
   * Calls a peer. If the peer refuses the epoch, this node fetches the newer map before the call
   * rejects.
   */
  async call<Request, Answer>(
    to: number,
    call: FencedCall<Request, Answer>,
    epoch: number,
    request: NoInfer<Request>,
    scope: RequestScope,
  ): Promise<Answer> {
    try {
      return await this.#deps.calls.call(to, call, { epoch, request }, scope);
    } catch (error) {
      const fence = error instanceof KvError ? Number(error.metadata["fence"] ?? 0) : 0;
      await this.#catchUp(to, fence, scope);
      throw error;
    }
  }

  /**
   * `handler` starts with the store open, in the tick in which the epoch was checked.
   * @param keysOf the record keys of a request, which are prefetched
   * @param servesRescue whether this node's own requests are served even if its map has forked
   */
  serve<Request, Answer>(
    call: FencedCall<Request, Answer>,
    handler: (request: Request, scope: RequestScope, epoch: number) => Promise<NoInfer<Answer>>,
    keysOf: (request: Request) => Uint8Array[] = () => [],
    servesRescue = false,
  ): void {
    this.#deps.calls.serve(call, async ({ epoch, request }, scope, from) => {
      const isRescue = servesRescue && from === this.#deps.self;
      if (!isRescue) this.#refuseIfForked();
      if (epoch > this.current) await this.#catchUp(from, epoch, scope);
      this.#assertReached(epoch);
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
      if (!isRescue) this.#refuseIfForked();
      this.check(epoch);
      const hasLeft = nodeOf(this.#deps.map.current, from)?.state === "left";
      if (hasLeft && !this.#deps.map.isForked) {
        throw new KvError({ code: "CLUSTER_STATE", message: `node ${from} has left the cluster` });
      }
      return handler(request, scope, epoch);
    });
  }

  /** Keyspace numbers, holders and epochs may have another meaning in a forked map. */
  #refuseIfForked(): void {
    if (!this.#deps.map.isForked) return;
    const message = "the cluster map has forked on a replica's node: run titan doctor";
    throw new KvError({ code: "QUORUM_UNAVAILABLE", message, metadata: { forked: "true" } });
  }

  #assertReached(epoch: number): void {
    if (this.current >= epoch) return;
    const message = `a node has not yet received epoch ${epoch} of the cluster map`;
    throw new KvError({ code: "QUORUM_UNAVAILABLE", message });
  }

  /**
   * Fetches the peer's map, up to twice, because a fetch that was already in flight may return an
   * older one.
   */
  async #catchUp(peer: number, epoch: number, scope: RequestScope): Promise<void> {
    for (let attempt = 0; attempt < 2 && this.current < epoch; attempt += 1)
      await this.fetchMap(peer, scope);
  }

  /** Adopts a peer's map if it is newer. It never rejects: callers look at the map afterwards. */
  fetchMap(peer: number, { timeoutMs }: RequestScope): Promise<void> {
    const { calls, map } = this.#deps;
    return this.#fetches.getOrInsertComputed(peer, () =>
      calls
        .call(peer, QUORUM_MAP, undefined, { timeoutMs })
        .then((theirs) => map.adopt(theirs))
        .catch(() => undefined)
        .finally(() => this.#fetches.delete(peer)),
    );
  }
}
