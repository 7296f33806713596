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
import { holdersOf } from "../../model/map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../model/map/feature-level.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { type Timers, waitFor } from "../../model/waiting.js";
import type { PeerCalls } from "../../routing/peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { type BackupCuts, type Cut, isCutLost } from "./backup-cuts.js";
import { type LocalPins, lostPin } from "./local-pins.js";

/** Reads a page on the node that holds its pin. */
export type PageReader = (request: ReadPinRequest, scope: RequestScope) => Promise<ReadPinResponse>;

interface ClusterPinsDeps {
  readonly view: ClusterView;
  readonly local: LocalPins;
  readonly read: PageReader;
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

/** Registers the peers' calls. It must be called once, before the transport starts. */
export function servePins(
  peers: Pick<PeerCalls, "serve">,
  local: LocalPins,
  read: PageReader,
): void {
  peers.serve("pinShard", async (_from, body, limits) => {
    const { backupId, shards, stale } = PinShardsRequest.decode(body);
    const pin = await local.pin(backupId, shards[0] ?? { shard: 0 }, stale, limits);
    return ShardPin.encode(pin).finish();
  });
  peers.serve("renewPins", async (_from, body) => {
    const { backupId, fromShard } = RenewPinsRequest.decode(body);
    return RenewPinsResponse.encode({ pins: local.renew(backupId, fromShard) }).finish();
  });
  peers.serve("readPin", async (_from, body, limits) =>
    ReadPinResponse.encode(await read(ReadPinRequest.decode(body), limits)).finish(),
  );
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
    const shards = [...new Set(request.shards.map(({ shard }) => shard))];
    if (request.stale) {
      const pins = shards.map((shard) => this.#pinNewest(shard, request, limits.timeoutMs));
      return (await Promise.all(pins)).filter((pin) => pin !== undefined);
    }
    const deadline = new Deadline(this.#deps.clock, limits);
    const pinAt = (cut: Cut): Promise<ShardPin[]> =>
      Promise.all(
        shards.map((shard) =>
          this.#pinCurrent({ shard, lastCommit: cut[shard] }, request, deadline.leftMs),
        ),
      );
    if (!this.#hasTransactions || shards.length < this.#deps.view.map.shards.length) {
      return pinAt(await this.#findCut(request.backupId, limits));
    }
    const canProbe = featureLevelOf(this.#deps.view.map) >= FEATURE_LEVELS.corrections;
    if (canProbe && request.allowUnrecorded === true && (await areDisksFull())) {
      const probe = (shard: number, { timeoutMs }: RequestScope) =>
        this.#pinCurrent({ shard, probe: true }, request, timeoutMs);
      const cut = await this.#deps.cuts.observe(probe, deadline.limits());
      if (cut !== undefined) return (await pinAt(cut)).map((pin) => ({ ...pin, unrecorded: true }));
    }
    return pinAt(await this.#takeCut(request, deadline.limits()));
  }

  async renew(request: RenewPinsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const { map, peers, nodeNumber } = this.#deps.view;
    const limits = { timeoutMs: Math.min(timeoutMs / 2, RENEW_MS) };
    const body = RenewPinsRequest.encode(request).finish();
    const own = this.#deps.local.renew(request.backupId, request.fromShard);
    const others = map.nodes.filter((node) => node.number !== nodeNumber && node.state !== "left");
    const answers = await Promise.allSettled(
      others.map(({ number }) => peers.call(number, "renewPins", body, limits)),
    );
    const theirs = answers.flatMap((answer) =>
      answer.status === "fulfilled" ? RenewPinsResponse.decode(answer.value).pins : [],
    );
    const pins = [...own, ...theirs];
    if (pins.every(({ stale }) => stale === true)) return pins;
    // An attempt that failed may have left pins of another cut.
    const cut = await this.#findCut(request.backupId, { timeoutMs: timeoutMs / 2 });
    return pins.filter(({ shard, lastCommit = 0 }) => lastCommit === (cut[shard] ?? 0));
  }

  async read(request: ReadPinRequest, timeoutMs: number): Promise<ReadPinResponse> {
    const { map, peers, nodeNumber } = this.#deps.view;
    const node = map.nodes.find(({ number }) => number === request.pin?.node);
    if (node === undefined) throw invalidField("pin", "does not name a node of this cluster");
    try {
      const limits = { timeoutMs: timeoutMs / 2 };
      if (node.number === nodeNumber) return await this.#deps.read(request, limits);
      const body = ReadPinRequest.encode(request).finish();
      return ReadPinResponse.decode(await peers.call(node.number, "readPin", body, limits));
    } catch (error) {
      return lostPin(`${node.id}: ${goneOrThrow(error).message}`);
    }
  }

  get #hasTransactions(): boolean {
    return featureLevelOf(this.#deps.view.map) >= FEATURE_LEVELS.transactions;
  }

  /** The empty cut admits only snapshots without any cross-shard transaction. */
  async #findCut(backupId: string, limits: RequestScope): Promise<Cut> {
    return this.#hasTransactions ? this.#deps.cuts.find(backupId, limits) : [];
  }

  /** Pins every reachable replica, since a lost pin cannot be taken again after the next commit. */
  async #takeCut(request: PinShardsRequest, limits: RequestScope): Promise<Cut> {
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
      await Promise.all(cut.map((lastCommit, shard) => pinReplicas({ shard, lastCommit }, left)));
    };
    try {
      return await this.#deps.cuts.take(request.backupId, pinAll, limits);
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

  async #pinNewest(shard: number, request: PinShardsRequest, timeoutMs: number) {
    const limits = { timeoutMs: timeoutMs / 2 };
    const asked = this.#holders(shard, request.avoidNode).map((node) =>
      this.#pinAt(node, { shard }, request, limits).catch(
        (error: unknown) => void goneOrThrow(error),
      ),
    );
    // A replica that was just being added must not pass for an empty shard.
    const added = this.#deps.view.map.shards[shard]?.move?.add;
    const pins = (await Promise.all(asked))
      .filter((pin) => pin !== undefined)
      .filter(({ node, revision }) => node !== added || revision > 0);
    pins.sort((a, b) => b.revision - a.revision);
    return pins.find(({ node }) => node !== request.avoidNode) ?? pins[0];
  }

  async #pinAt(node: number, wanted: ShardToPin, request: PinShardsRequest, limits: RequestScope) {
    const { nodeNumber, peers } = this.#deps.view;
    if (node === nodeNumber)
      return this.#deps.local.pin(request.backupId, wanted, request.stale, limits);
    const body = PinShardsRequest.encode({ ...request, shards: [wanted] }).finish();
    return ShardPin.decode(await peers.call(node, "pinShard", body, limits));
  }

  /** The nodes that keep a shard, best first. This node is best, because its pages save a hop. */
  #holders(shard: number, avoidNode: number): number[] {
    const { map, nodeNumber, peers } = this.#deps.view;
    const place = map.shards[shard];
    if (place === undefined) throw invalidField("shards", `there is no shard ${shard}`);
    const rank = (node: number): number => {
      if (node !== nodeNumber && !peers.isReachable(node)) return 3;
      if (node === avoidNode) return 2;
      return node === nodeNumber ? 0 : 1;
    };
    return [...holdersOf(place)].sort((a, b) => rank(a) - rank(b));
  }
}

/** The most informative of the replicas' errors. @throws any unexpected one */
function pinFailure(shard: number, errors: readonly unknown[]): KvError {
  const known = errors.map((error) => {
    if (error instanceof KvError) return error;
    throw error;
  });
  const cause =
    known.find(isCutLost) ?? known.find(({ code }) => code !== "NOT_IMPLEMENTED") ?? known[0];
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
