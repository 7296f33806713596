/** Takes, renews and reads the pins of a backup on whichever nodes keep the shards. */

import {
  PinShardsRequest,
  ReadPinRequest,
  ReadPinResponse,
  RenewPinsRequest,
  RenewPinsResponse,
  ShardPin,
} from "@titan/proto";
import { toKvError } from "../../model/kv/engine-failure.js";
import { invalidField, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { holdersOf } from "../../model/map/cluster-map.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { PeerCalls } from "../../routing/peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { type LocalPins, lostPin } from "./local-pins.js";

/** Reads a page on the node that holds its pin. */
export type PageReader = (request: ReadPinRequest, scope: RequestScope) => Promise<ReadPinResponse>;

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
    const pin = await local.pin(backupId, shards[0]?.shard ?? 0, stale, limits);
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
  readonly #view: ClusterView;
  readonly #local: LocalPins;
  readonly #read: PageReader;

  constructor(view: ClusterView, local: LocalPins, read: PageReader) {
    this.#view = view;
    this.#local = local;
    this.#read = read;
  }

  async pin(request: PinShardsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const pins = [...new Set(request.shards.map(({ shard }) => shard))].map((shard) =>
      request.stale
        ? this.#pinNewest(shard, request, timeoutMs)
        : this.#pinCurrent(shard, request, timeoutMs),
    );
    return (await Promise.all(pins)).filter((pin) => pin !== undefined);
  }

  async renew(request: RenewPinsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const { map, peers, nodeNumber } = this.#view;
    const limits = { timeoutMs: Math.min(timeoutMs / 2, RENEW_MS) };
    const body = RenewPinsRequest.encode(request).finish();
    const own = this.#local.renew(request.backupId, request.fromShard);
    const others = map.nodes.filter((node) => node.number !== nodeNumber && node.state !== "left");
    const answers = await Promise.allSettled(
      others.map(({ number }) => peers.call(number, "renewPins", body, limits)),
    );
    const theirs = answers.flatMap((answer) =>
      answer.status === "fulfilled" ? RenewPinsResponse.decode(answer.value).pins : [],
    );
    return [...own, ...theirs];
  }

  async read(request: ReadPinRequest, timeoutMs: number): Promise<ReadPinResponse> {
    const { map, peers, nodeNumber } = this.#view;
    const node = map.nodes.find(({ number }) => number === request.pin?.node);
    if (node === undefined) throw invalidField("pin", "does not name a node of this cluster");
    try {
      const limits = { timeoutMs: timeoutMs / 2 };
      if (node.number === nodeNumber) return await this.#read(request, limits);
      const body = ReadPinRequest.encode(request).finish();
      return ReadPinResponse.decode(await peers.call(node.number, "readPin", body, limits));
    } catch (error) {
      return lostPin(`${node.id}: ${goneOrThrow(error).message}`);
    }
  }

  /** Any replica will do, because it first catches up with what its leader has committed. */
  async #pinCurrent(shard: number, request: PinShardsRequest, timeoutMs: number) {
    const nodes = this.#holders(shard, request.avoidNode);
    const limits = { timeoutMs: timeoutMs / (nodes.length + 1) };
    let failure: KvError | undefined;
    for (const node of nodes) {
      try {
        return await this.#pinAt(node, shard, request, limits);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (failure === undefined || failure.code === "NOT_IMPLEMENTED") failure = error;
      }
    }
    const code = failure?.code ?? "NO_LEADER";
    const why = code === "NOT_IMPLEMENTED" ? "upgrade the nodes that host it" : failure?.message;
    const message = `shard ${shard} cannot be backed up: ${why}`;
    throw new KvError({ code, message }, { cause: failure });
  }

  async #pinNewest(shard: number, request: PinShardsRequest, timeoutMs: number) {
    const limits = { timeoutMs: timeoutMs / 2 };
    const asked = this.#holders(shard, request.avoidNode).map((node) =>
      this.#pinAt(node, shard, request, limits).catch((error: unknown) => void goneOrThrow(error)),
    );
    // A replica that was just being added must not pass for an empty shard.
    const added = this.#view.map.shards[shard]?.move?.add;
    const pins = (await Promise.all(asked))
      .filter((pin) => pin !== undefined)
      .filter(({ node, revision }) => node !== added || revision > 0);
    pins.sort((a, b) => b.revision - a.revision);
    return pins.find(({ node }) => node !== request.avoidNode) ?? pins[0];
  }

  async #pinAt(node: number, shard: number, request: PinShardsRequest, limits: RequestScope) {
    const { nodeNumber, peers } = this.#view;
    if (node === nodeNumber) return this.#local.pin(request.backupId, shard, request.stale, limits);
    const body = PinShardsRequest.encode({ ...request, shards: [{ shard }] }).finish();
    return ShardPin.decode(await peers.call(node, "pinShard", body, limits));
  }

  /** The nodes that keep a shard, best first. This node is best, because its pages save a hop. */
  #holders(shard: number, avoidNode: number): number[] {
    const { map, nodeNumber, peers } = this.#view;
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

function goneOrThrow(error: unknown): KvError {
  const known = toKvError(error);
  if (known === undefined || !GONE.has(known.code)) throw error;
  return known;
}
