/**
 * Takes, renews and reads the pins of a backup on whichever nodes keep the shards.
 *
 * A *pin* is one replica's view of a shard. A backup normally pins a *cut*, the state of all shards at
 * one instant. Stale backups pin whichever replicas are left, and `gated/` has the older protocol.
 *
 * Invariant: pins with the same `cut` show the same instant. Every reachable replica is pinned at the
 * start, since a view cannot be claimed later. Nothing is recorded: the client names its cut.
 *
 * Example: a backup has copied shard 0 when `a` is written there, and then `b` on shard 1. If it loses
 * its pin of shard 1, it reads another replica's, which also lacks `b`. If there is none, the client
 * takes a new cut, sees from `latestChange` that shard 0 has changed, and starts over.
 */

import {
  type PinShardsRequest,
  ReadPinRequest,
  ReadPinResponse,
  RenewPinsRequest,
  RenewPinsResponse,
  type ShardPin,
  type ShardToPin,
} from "@titan/proto";
import { toKvError } from "../../model/kv/engine-failure.js";
import { invalidField, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { isSnapshotLost } from "../../model/kv/snapshot-id.js";
import { encode } from "../../model/layout.js";
import { presentNodes } from "../../model/map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../model/map/feature-level.js";
import { formatToken, layoutAt, layoutOf } from "../../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { type Timers, waitFor } from "../../model/waiting.js";
import { peerCall, protobuf } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import type { ShardCut } from "../../shard/cut/cut-types.js";
import { forkedReplica } from "../../shard/replica-errors.js";
import type { Cuts } from "../cuts/cuts.js";
import { shardsChanged, shardsOf } from "./gated/backup-gates.js";
import type { GatedPins } from "./gated/gated-pins.js";
import { type LocalPins, lostPin } from "./local-pins.js";
import {
  checkCount,
  PIN_SHARD,
  pinFailure,
  pinOn,
  rankHolders,
  reachableHolders,
} from "./pin-calls.js";
import { MARK_TO_PIN } from "./shard-pin.js";

/** Reads a page on the node that holds its pin. */
export type PageReader = (request: ReadPinRequest, scope: RequestScope) => Promise<ReadPinResponse>;

interface ClusterPinsDeps {
  readonly view: ClusterView;
  readonly local: LocalPins;
  readonly cuts: Cuts;
  readonly gated: GatedPins;
  readonly clock: Timers;
}

/** How long a replica has to reach the mark of a cut. */
const CLAIM_MS = 5_000;
/** A node that hangs holds up a renewal no longer than this. */
const RENEW_MS = 5_000;
/** How often a stale backup checks whether a forked replica has opened. */
const OPEN_POLL_MS = 50;
/** Failures which mean that a replica is gone, and not just busy. */
const GONE: ReadonlySet<KvErrorCode> = new Set([
  "PEER_UNREACHABLE",
  "TIMED_OUT",
  "NOT_LEADER",
  "NOT_SERVING",
  "STORE_FAILED",
  "READ_FAILED",
  "CORRUPT",
]);

const RENEWAL = protobuf(RenewPinsRequest);
const RENEW_PINS = peerCall(41, "renewPins", "plain", RENEWAL, protobuf(RenewPinsResponse));
const PAGE = protobuf(ReadPinResponse);
const READ_PIN = peerCall(42, "readPin", "plain", protobuf(ReadPinRequest), PAGE);

/** Registers the peers' calls. It must be called once, before the transport starts. */
export function servePins(peers: PeerCalls, local: LocalPins, read: PageReader): void {
  peers.serve(PIN_SHARD, ({ backupId, shards: [wanted = { shard: 0 }], stale }, scope, from) => {
    if (from !== peers.self && local.isForked(wanted.shard)) throw forkedReplica();
    return local.pin(backupId, wanted, stale, scope);
  });
  peers.serve(RENEW_PINS, (call) => ({ pins: local.renew(call.backupId, call.fromShard) }));
  peers.serve(READ_PIN, (request, scope) => read(request, scope));
}

export class ClusterPins {
  readonly #deps: ClusterPinsDeps;

  constructor(deps: ClusterPinsDeps) {
    this.#deps = deps;
  }

  async pin(
    request: PinShardsRequest,
    scope: RequestScope,
    areDisksFull: () => Promise<boolean>,
  ): Promise<ShardPin[]> {
    const { view, clock, gated } = this.#deps;
    const deadline = new Deadline(clock, scope);
    const canCut = !request.stale && featureLevelOf(view.map) >= FEATURE_LEVELS.orderedBackups;
    if (canCut && request.ordered && request.allShards && !(await areDisksFull())) {
      return this.#pinCut(request, deadline);
    }
    for (;;) {
      const layout = layoutOf(view.map);
      const named = request.shards.map(({ shard }) => shard);
      const shards = request.allShards === true ? shardsOf(layout) : [...new Set(named)];
      try {
        if (request.stale) return await this.#pinStale(shards, request, deadline);
        return await gated.pin(shards, request, deadline, areDisksFull);
      } catch (error) {
        const hasSplit = view.map.shards.length > layout.count && isSnapshotLost(error);
        if (!hasSplit) throw error;
      }
    }
  }

  async renew(request: RenewPinsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const all = await this.#renewAll(request, timeoutMs / 2, () => true);
    const pins = all.filter(({ cut }) => cut === request.cut);
    return request.cut === undefined ? this.#deps.gated.usable(pins, request, timeoutMs) : pins;
  }

  async read(request: ReadPinRequest, timeoutMs: number): Promise<ReadPinResponse> {
    const { map, peers } = this.#deps.view;
    const node = map.nodes.find(({ number }) => number === request.pin?.node);
    if (node === undefined) throw invalidField("pin", "does not name a node of this cluster");
    try {
      return await peers.call(node.number, READ_PIN, request, { timeoutMs: timeoutMs / 2 });
    } catch (error) {
      return lostPin(`${node.id}: ${goneOrThrow(error).message}`);
    }
  }

  async #renewAll(
    request: RenewPinsRequest,
    timeoutMs: number,
    isAsked: (node: number) => boolean,
  ): Promise<ShardPin[]> {
    const { map, peers, nodeNumber } = this.#deps.view;
    const scope = { timeoutMs: Math.min(timeoutMs, RENEW_MS) };
    const own = this.#deps.local.renew(request.backupId, request.fromShard);
    const others = presentNodes(map).filter(
      ({ number }) => number !== nodeNumber && isAsked(number),
    );
    const answers = await Promise.allSettled(
      others.map(({ number }) => peers.call(number, RENEW_PINS, request, scope)),
    );
    const theirs = answers.flatMap((answer) =>
      answer.status === "fulfilled" ? answer.value.pins : [],
    );
    return [...own, ...theirs];
  }

  async #pinCut(request: PinShardsRequest, deadline: Deadline): Promise<ShardPin[]> {
    const { view, cuts } = this.#deps;
    const { id: cut, shards } = await cuts.take(deadline.scope());
    const scope = { timeoutMs: Math.min(CLAIM_MS, deadline.leftMs / 2) };
    const pinReplicas = (part: ShardCut) => {
      const mark = encode(MARK_TO_PIN, { cut, part });
      const wanted = { shard: part.shard, shardCount: shards.length, mark };
      const nodes = reachableHolders(view, part.shard);
      // A pin that arrived after the backup's release would stay until its lease ends.
      return Promise.allSettled(nodes.map((node) => pinOn(view, node, wanted, request, scope)));
    };
    return (await Promise.all(shards.map(pinReplicas))).map((results, shard) => {
      const best = results.find((one) => one.status === "fulfilled");
      if (best !== undefined) return best.value;
      const errors = results.map((one): unknown => (one as PromiseRejectedResult).reason);
      const cause = pinFailure(shard, errors);
      if (cause.code !== "TOO_STALE" && !GONE.has(cause.code)) throw cause;
      // Clients retry this code, and so get a new cut.
      throw new KvError({ code: "PEER_UNREACHABLE", message: cause.message }, { cause });
    });
  }

  async #pinStale(shards: readonly number[], request: PinShardsRequest, deadline: Deadline) {
    const count = request.shardCount ?? (await this.#staleCount(shards, request, deadline));
    if (shards.some((shard) => shard >= count)) throw shardsChanged();
    checkCount(this.#deps.view, request, count);
    const layout = layoutAt(this.#deps.view.map, count);
    const pins = shards.map((shard) => {
      const isSplit = layout.generationOf(shard) > 0;
      const endToken = isSplit ? formatToken(layout.rangeOf(shard).end) : undefined;
      return this.#pinNewest({ shard, shardCount: count, endToken }, request, deadline);
    });
    return (await Promise.all(pins)).filter((pin) => pin !== undefined);
  }

  /**
   * How many shards a stale backup has whose client does not say. It asks for all that have no pin,
   * so either other pins tell, or the last shard is among those that it asks for.
   */
  async #staleCount(shards: readonly number[], request: PinShardsRequest, deadline: Deadline) {
    const { map, peers } = this.#deps.view;
    const { count, foundingCount } = layoutOf(map);
    if (request.allShards === true || featureLevelOf(map) < FEATURE_LEVELS.splits) return count;
    const all = { backupId: request.backupId, fromShard: 0 };
    const [held] = await this.#renewAll(all, deadline.leftMs / 4, (node) =>
      peers.isReachable(node),
    );
    if (held?.shardCount !== undefined) return held.shardCount;
    const known = Math.max(foundingCount, ...shards.map((shard) => shard + 1));
    // The shards that were copied before may have been narrower than this client's map says.
    if (known < count && shards.length < known) throw shardsChanged();
    return known;
  }

  async #pinNewest(wanted: ShardToPin, request: PinShardsRequest, deadline: Deadline) {
    const { view } = this.#deps;
    const { shard, shardCount = 0 } = wanted;
    const timeoutMs = deadline.leftMs;
    const scope = { timeoutMs: timeoutMs / 2 };
    // A forked replica is read only through its own node, and then whatever its revision.
    // Under a forked map, other nodes may give its keyspace numbers another meaning.
    if (view.holdsFork?.(shard) === true) return this.#pinFork(wanted, request, deadline);
    const asked = rankHolders(view, shard, request.avoidNode).map((node) =>
      pinOn(view, node, wanted, request, scope).catch(async (error: unknown) => {
        if (!isSnapshotLost(error)) return void goneOrThrow(error);
        // The replica has split. While no map says so, it cannot cover the shard and counts as gone.
        await view.fetchMap?.(node, { timeoutMs: timeoutMs / 4 });
        if (view.map.shards.length > shardCount) throw error;
        return undefined;
      }),
    );
    // A replica that was just being added must not pass for an empty shard.
    const { move, origin } = view.map.shards[shard] ?? {};
    const pins = (await Promise.all(asked))
      .filter((pin) => pin !== undefined)
      .filter(({ node, revision }) => node !== move?.add || revision > 0)
      .filter(({ revision }) => revision >= (origin?.revision ?? 0));
    pins.sort((a, b) => b.revision - a.revision);
    // No peer may read the quorum records of a node whose map has forked.
    const own = pins.find(({ node }) => node === view.nodeNumber && view.isMapForked?.());
    return own ?? pins.find(({ node }) => node !== request.avoidNode) ?? pins[0];
  }

  /** If the replica does not open in time, the shard is missing: no other has the forked writes. */
  async #pinFork(wanted: ShardToPin, request: PinShardsRequest, deadline: Deadline) {
    const { view, clock } = this.#deps;
    const halfMs = deadline.leftMs / 2;
    while (view.replica(wanted.shard) === undefined) {
      if (deadline.leftMs <= halfMs || deadline.callerSignal?.aborted === true) return undefined;
      await waitFor(clock, OPEN_POLL_MS);
    }
    return pinOn(view, view.nodeNumber, wanted, request, { timeoutMs: deadline.leftMs / 2 });
  }
}

function goneOrThrow(error: unknown): KvError {
  const known = toKvError(error);
  if (known === undefined || !GONE.has(known.code)) throw error;
  return known;
}
