/** Takes, renews and reads the pins of a backup on whichever nodes keep the shards. */

import {
  PinShardsRequest,
  ReadPinRequest,
  ReadPinResponse,
  RenewPinsRequest,
  RenewPinsResponse,
  ShardPin,
  type ShardToPin,
} from "@titan/proto";
import { toKvError } from "../../model/kv/engine-failure.js";
import { invalidField, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { isSnapshotLost } from "../../model/kv/snapshot-id.js";
import { holdersOf, presentNodes } from "../../model/map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../model/map/feature-level.js";
import { formatToken, layoutAt, layoutOf, type ShardLayout } from "../../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { type Timers, waitFor } from "../../model/waiting.js";
import { peerCall, protobuf } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { forkedReplica } from "../../shard/replica-errors.js";
import { type BackupCuts, type Cut, shardsChanged, shardsOf } from "./backup-cuts.js";
import { type LocalPins, lostPin } from "./local-pins.js";

/** Reads a page on the node that holds its pin. */
export type PageReader = (request: ReadPinRequest, scope: RequestScope) => Promise<ReadPinResponse>;

interface ClusterPinsDeps {
  readonly view: ClusterView;
  readonly local: LocalPins;
  readonly cuts: BackupCuts;
  readonly clock: Timers;
}

/** How long transactions wait for the slower replicas of a shard to be pinned. */
const SPARE_MS = 250;
/** A node that hangs holds up a renewal no longer than this. */
const RENEW_MS = 5_000;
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

const PIN_SHARD = peerCall(40, "pinShard", "plain", protobuf(PinShardsRequest), protobuf(ShardPin));
const RENEWAL = protobuf(RenewPinsRequest);
const RENEW_PINS = peerCall(41, "renewPins", "plain", RENEWAL, protobuf(RenewPinsResponse));
const PAGE = protobuf(ReadPinResponse);
const READ_PIN = peerCall(42, "readPin", "plain", protobuf(ReadPinRequest), PAGE);

/** Registers the peers' calls. It must be called once, before the transport starts. */
export function servePins(peers: PeerCalls, local: LocalPins, read: PageReader): void {
  peers.serve(PIN_SHARD, ({ backupId, shards: [wanted = { shard: 0 }], stale }, limits, from) => {
    if (from !== peers.self && local.isForked(wanted.shard)) throw forkedReplica();
    return local.pin(backupId, wanted, stale, limits);
  });
  peers.serve(RENEW_PINS, (call) => ({ pins: local.renew(call.backupId, call.fromShard) }));
  peers.serve(READ_PIN, (request, limits) => read(request, limits));
}

export class ClusterPins {
  readonly #deps: ClusterPinsDeps;

  constructor(deps: ClusterPinsDeps) {
    this.#deps = deps;
  }

  async pin(
    request: PinShardsRequest,
    limits: RequestScope,
    areDisksFull: () => Promise<boolean>,
  ): Promise<ShardPin[]> {
    const { view, clock } = this.#deps;
    const deadline = new Deadline(clock, limits);
    for (;;) {
      const layout = layoutOf(view.map);
      const named = request.shards.map(({ shard }) => shard);
      const shards = request.allShards === true ? shardsOf(layout) : [...new Set(named)];
      try {
        if (request.stale) return await this.#pinStale(shards, request, deadline);
        return await this.#pinCut(shards, request, deadline, areDisksFull);
      } catch (error) {
        const hasSplit = view.map.shards.length > layout.count && isSnapshotLost(error);
        if (!hasSplit) throw error;
      }
    }
  }

  async renew(request: RenewPinsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const all = await this.#renewAll(request, timeoutMs / 2, () => true);
    const { foundingCount } = layoutOf(this.#deps.view.map);
    // A client has to ask for the newest child again, and so shows that it knows all shards.
    const pins = all.filter(
      ({ shard, shardCount }) => shard < foundingCount || shard + 1 !== shardCount,
    );
    if (pins.every(({ stale }) => stale === true)) return pins;
    // An attempt that failed may have left pins of another cut.
    const cut = await this.#findCut(request.backupId, { timeoutMs: timeoutMs / 2 });
    return pins.filter(
      ({ shard, lastCommit = 0, shardCount = cut.length }) =>
        lastCommit === (cut[shard] ?? 0) && (cut.length === 0 || shardCount === cut.length),
    );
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
    const limits = { timeoutMs: Math.min(timeoutMs, RENEW_MS) };
    const own = this.#deps.local.renew(request.backupId, request.fromShard);
    const others = presentNodes(map).filter(
      ({ number }) => number !== nodeNumber && isAsked(number),
    );
    const answers = await Promise.allSettled(
      others.map(({ number }) => peers.call(number, RENEW_PINS, request, limits)),
    );
    const theirs = answers.flatMap((answer) =>
      answer.status === "fulfilled" ? answer.value.pins : [],
    );
    return [...own, ...theirs];
  }

  async #pinCut(
    shards: readonly number[],
    request: PinShardsRequest,
    deadline: Deadline,
    areDisksFull: () => Promise<boolean>,
  ): Promise<ShardPin[]> {
    const { map } = this.#deps.view;
    const layout = layoutOf(map);
    const pinAt = (cut: Cut): Promise<ShardPin[]> => {
      const shardCount = cut.length || (request.shardCount ?? layout.count);
      const wanted = request.allShards === true && cut.length > 0 ? [...cut.keys()] : shards;
      if (wanted.some((shard) => shard >= shardCount)) throw shardsChanged();
      if (cut.length > 0) this.#checkCount(request, shardCount);
      return Promise.all(
        wanted.map((shard) =>
          this.#pinCurrent({ shard, lastCommit: cut[shard], shardCount }, request, deadline.leftMs),
        ),
      );
    };
    if (!this.#hasTransactions || shards.length < layout.count) {
      const cut = await this.#findCut(request.backupId, deadline.limits());
      // Only its first call names all shards that the client knows.
      const isFirst = cut.length === 0 && isWholeLayout(shards, layout) && needsMerging(request);
      if (!isFirst || shards.length === layout.count) return pinAt(cut);
      return pinAt(await this.#takeCut(layout, shards.length, request, deadline.limits()));
    }
    const canProbe = featureLevelOf(map) >= FEATURE_LEVELS.corrections;
    if (canProbe && request.allowUnrecorded === true && (await areDisksFull())) {
      const probe = (shard: number, { timeoutMs }: RequestScope) =>
        this.#pinCurrent({ shard, probe: true }, request, timeoutMs);
      const cut = await this.#deps.cuts.observe(layout, probe, deadline.limits());
      if (cut !== undefined) return (await pinAt(cut)).map((pin) => ({ ...pin, unrecorded: true }));
    }
    return pinAt(await this.#takeCut(layout, layout.count, request, deadline.limits()));
  }

  async #pinStale(shards: readonly number[], request: PinShardsRequest, deadline: Deadline) {
    const count = request.shardCount ?? (await this.#staleCount(shards, request, deadline));
    if (shards.some((shard) => shard >= count)) throw shardsChanged();
    this.#checkCount(request, count);
    const layout = layoutAt(this.#deps.view.map, count);
    const pins = shards.map((shard) => {
      const isSplit = layout.generationOf(shard) > 0;
      const endToken = isSplit ? formatToken(layout.rangeOf(shard).end) : undefined;
      return this.#pinNewest({ shard, shardCount: count, endToken }, request, deadline.leftMs);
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
    if (request.allShards === true || featureLevelOf(map) < FEATURE_LEVELS.corrections)
      return count;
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

  /** A backup that resumes with the count of an outdated map would omit the newer shards. */
  #checkCount({ allShards, shards, shardCount }: PinShardsRequest, count: number): void {
    if (allShards === true || count === layoutOf(this.#deps.view.map).foundingCount) return;
    const known = shardCount ?? Math.max(...shards.map(({ shard }) => shard + 1));
    if (known !== count) throw shardsChanged();
  }

  get #hasTransactions(): boolean {
    return featureLevelOf(this.#deps.view.map) >= FEATURE_LEVELS.transactions;
  }

  /** The empty cut admits only snapshots without any cross-shard transaction. */
  async #findCut(backupId: string, limits: RequestScope): Promise<Cut> {
    return this.#hasTransactions ? this.#deps.cuts.find(backupId, limits) : [];
  }

  /** Pins every reachable replica, since a lost pin cannot be taken again after the next commit. */
  async #takeCut(
    layout: ShardLayout,
    shardCount: number,
    request: PinShardsRequest,
    limits: RequestScope,
  ): Promise<Cut> {
    const started: Promise<ShardPin>[] = [];
    const pinReplicas = async (wanted: ShardToPin, left: RequestScope): Promise<void> => {
      const pins = this.#holders(wanted.shard, 0)
        .filter((node, rank) => rank === 0 || this.#deps.view.peers.isReachable(node))
        .map((node) => this.#pinAt(node, wanted, request, left));
      started.push(...pins);
      await Promise.any(pins).catch(({ errors }: AggregateError) => {
        throw pinFailure(wanted.shard, errors);
      });
      await waitFor(this.#deps.clock, SPARE_MS, left.signal, (wake) => {
        void Promise.allSettled(pins).then(wake);
      });
    };
    const pinAll = async (cut: Cut, left: RequestScope): Promise<void> => {
      const wanted = cut.map((lastCommit, shard) => ({
        shard,
        lastCommit,
        shardCount: cut.length,
      }));
      await Promise.all(wanted.map((one) => pinReplicas(one, left)));
    };
    try {
      return await this.#deps.cuts.take(request.backupId, { layout, shardCount }, pinAll, limits);
    } finally {
      // A pin that arrived after the backup's release would stay until its lease ends.
      await Promise.allSettled(started);
    }
  }

  /** Any replica will do, because it first catches up with what its leader has committed. */
  async #pinCurrent(wanted: ShardToPin, request: PinShardsRequest, timeoutMs: number) {
    const nodes = this.#holders(wanted.shard, request.avoidNode);
    const limits = { timeoutMs: timeoutMs / (nodes.length + 1) };
    const errors: KvError[] = [];
    for (const node of nodes) {
      try {
        return await this.#pinAt(node, wanted, request, limits);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        errors.push(error);
      }
    }
    throw pinFailure(wanted.shard, errors);
  }

  async #pinNewest(wanted: ShardToPin, request: PinShardsRequest, timeoutMs: number) {
    const { view } = this.#deps;
    const { shard, shardCount = 0 } = wanted;
    const limits = { timeoutMs: timeoutMs / 2 };
    // A forked replica is read only through its own node, and then whatever its revision.
    if (this.#deps.local.isForked(shard))
      return this.#pinAt(view.nodeNumber, wanted, request, limits);
    const asked = this.#holders(shard, request.avoidNode).map((node) =>
      this.#pinAt(node, wanted, request, limits).catch(async (error: unknown) => {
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

  #pinAt(node: number, shard: ShardToPin, request: PinShardsRequest, limits: RequestScope) {
    const wanted = needsMerging(request) ? { ...shard, merge: true } : shard;
    return this.#deps.view.peers.call(node, PIN_SHARD, { ...request, shards: [wanted] }, limits);
  }

  /** The nodes that keep a shard, best first. This node is best, because its pages save a hop. */
  #holders(shard: number, avoidNode: number): number[] {
    const { map, nodeNumber, peers } = this.#deps.view;
    const place = map.shards[shard];
    if (place === undefined) throw invalidField("shards", `there is no shard ${shard}`);
    const rank = (node: number): number => {
      if (!peers.isReachable(node)) return 3;
      if (node === avoidNode) return 2;
      return node === nodeNumber ? 0 : 1;
    };
    return [...holdersOf(place)].sort((a, b) => rank(a) - rank(b));
  }
}

/** Clients of earlier releases cannot add shards to a backup. */
function needsMerging({ allShards, shardCount }: PinShardsRequest): boolean {
  return allShards !== true && shardCount === undefined;
}

/** Whether these distinct shards were all shards at some time. */
function isWholeLayout(shards: readonly number[], { foundingCount }: ShardLayout): boolean {
  return shards.length >= foundingCount && shards.every((shard) => shard < shards.length);
}

/** The most informative of the replicas' errors. @throws any unexpected one */
function pinFailure(shard: number, errors: readonly unknown[]): KvError {
  const known = errors.map((error) => {
    if (error instanceof KvError) return error;
    throw error;
  });
  const cause =
    known.find(isSnapshotLost) ?? known.find(({ code }) => code !== "NOT_IMPLEMENTED") ?? known[0];
  const { code = "NO_LEADER", metadata = {} } = cause ?? {};
  const why = code === "NOT_IMPLEMENTED" ? "upgrade the nodes that host it" : cause?.message;
  const message = `shard ${shard} cannot be backed up: ${why}`;
  return new KvError({ code, message, metadata }, { cause });
}

function goneOrThrow(error: unknown): KvError {
  const known = toKvError(error);
  if (known === undefined || !GONE.has(known.code)) throw error;
  return known;
}
