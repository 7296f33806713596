/**
 * Runs real replicas of several shards in virtual time, with `Cuts` on each node. A cut is a
 * consistent snapshot across shards.
 */

import { FakeMachine, SeededRandom } from "@titan/bitcask/testing";
import { onTestFinished } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { type RequestScope, timedOut } from "../../src/model/request-scope.js";
import type { ClusterTime } from "../../src/model/time/cluster-clock.js";
import { sleep } from "../../src/model/waiting.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { type Cut, Cuts } from "../../src/recovery/cuts/cuts.js";
import { ShardAccess } from "../../src/routing/shard-access.js";
import { ShardRoutes } from "../../src/routing/shard-routes.js";
import {
  type AnswerTo,
  type CommandBody,
  decodeResult,
  encodeCommand,
} from "../../src/shard/commands/command-codec.js";
import type { CutView } from "../../src/shard/cut/cut-view.js";
import { openShardReplica } from "../../src/shard/open-shard-replica.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import { FakeCluster } from "../support/fake-cluster.js";
import { fakePeers } from "../support/fake-peers.js";
import { LIMITS, ShardWorld } from "../support/shard-world.js";

/** @param step such as "markShard 1" */
type Intercept = (step: string, send: () => Promise<Uint8Array>) => Promise<Uint8Array>;

const PASS: Intercept = (_step, send) => send();

/** Node 1 leads shard 0, node 2 shard 1, and so on. */
export class CutWorld {
  readonly world: ShardWorld;
  map: ClusterMap;
  intercept = PASS;
  /** The calls between nodes so far. */
  readonly steps: string[] = [];
  readonly #time: ClusterTime;
  readonly #replicas = new Map<string, OpenShardReplica>();
  readonly #cuts = new Map<number, Cuts>();
  readonly #handlers = new Map<string, PeerHandler>();

  private constructor(nodes: number, shards: number) {
    this.world = new ShardWorld({ time: () => this.#steadyTime() });
    this.#time = this.#steadyTime();
    this.map = { ...new FakeCluster({ nodes, shards }).map, featureLevel: FEATURE_LEVEL };
  }

  static async start({ nodes = 3, shards = 2 } = {}): Promise<CutWorld> {
    const cluster = new CutWorld(nodes, shards);
    const { world } = cluster;
    onTestFinished(() => world.close());
    await world.found(nodes);
    for (const node of world.nodes.keys()) await cluster.#startNode(node, shards);
    for (let shard = 0; shard < shards; shard += 1) await cluster.lead(shard, 1 + (shard % nodes));
    return cluster;
  }

  cuts(node = 1): Cuts {
    return this.#cuts.get(node)!;
  }

  replica(shard: number, node: number): OpenShardReplica {
    return shard === 0 ? this.world.node(node).replica : this.#replicas.get(`${shard}@${node}`)!;
  }

  leader(shard: number): OpenShardReplica {
    const replicas = [...this.world.nodes.keys()].map((node) => this.replica(shard, node));
    return replicas
      .filter((one) => one.isLeader)
      .toSorted((a, b) => b.group.term - a.group.term)[0]!;
  }

  async lead(shard: number, node: number): Promise<void> {
    const replica = this.replica(shard, node);
    await this.world.settled(replica.group.waitForLeader());
    if (!replica.isLeader) replica.group.transferLeadership(node);
    await this.world.until(() => replica.isLeader);
    await this.world.settled(replica.group.waitForLeader());
  }

  /** Proposes a command on the shard's leader, without advancing virtual time. */
  async propose<Body extends CommandBody>(shard: number, body: Body, scope: RequestScope = LIMITS) {
    const leader = this.leader(shard);
    const generation = leader.layout?.generation;
    const command = encodeCommand({ body, atMs: 0, writeId: undefined, generation });
    return decodeResult(await leader.propose(command, scope)) as AnswerTo<Body["type"]>;
  }

  run<Body extends CommandBody>(shard: number, body: Body) {
    return this.world.settled(this.propose(shard, body));
  }

  take(node = 1, scope: RequestScope = LIMITS): Promise<Cut> {
    return this.world.settled(this.cuts(node).take(scope));
  }

  claim(cut: Cut, shard: number, node = 1): Promise<CutView> {
    return this.world.settled(this.cuts(node).claim(cut.shards[shard]!, LIMITS));
  }

  /** What a node's replica shows of a shard at the cut. */
  async contents(cut: Cut, shard: number, node = 1): Promise<Record<string, string>> {
    const view = await this.claim(cut, shard, node);
    try {
      return Object.fromEntries(await this.rows(view));
    } finally {
      view.release();
    }
  }

  /** Reads a view in pages of two keys. */
  async rows(view: CutView, reverse = false): Promise<[string, string][]> {
    const nothing: Uint8Array = new Uint8Array(0);
    const size = { maxKeys: 2, maxBytes: 4096, keysOnly: false };
    const rows: [string, string][] = [];
    for (let range = { keyspace: 1, from: nothing, to: nothing, afterFrom: false, reverse }; ;) {
      const { entries, isMore } = await this.world.settled(view.scan(range, size, LIMITS));
      for (const { key, value } of entries) rows.push([textOf(key), textOf(value)]);
      if (!isMore) return rows;
      const last = entries.at(-1)!.key;
      range = { ...range, ...(reverse ? { to: last } : { from: last, afterFrom: true }) };
    }
  }

  /** Holds back the next call of the step `paused` until `resume` is called. */
  pauseAt(paused: string) {
    let resume = (): void => {};
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    let isReached = false;
    this.intercept = (step, send) => {
      if (step !== paused || isReached) return send();
      isReached = true;
      return resumed.then(send);
    };
    return { resume, reached: () => this.world.until(() => isReached) };
  }

  #steadyTime(): ClusterTime {
    return {
      nowMs: () => this.world.clock.wallMs(),
      steadyMs: () => this.world.clock.monotonicMs(),
      isAgreed: true,
      isGuess: false,
      agreed: Promise.resolve(),
    };
  }

  async #startNode(node: number, shards: number): Promise<void> {
    const { world } = this;
    const { clock } = world;
    const { host, fileSystem } = world.node(node);
    const random = new SeededRandom(node);
    const ports = { fileSystem, clock, random, processes: new FakeMachine().start(node) };
    const init = { ports, time: this.#time, founders: [...world.nodes.keys()] };
    for (let shard = 1; shard < shards; shard += 1) {
      const opening = openShardReplica(host, {
        condition: {
          get keepsReads() {
            return host.isFit;
          },
        },
        ...init,
        shard,
        directory: `/data/shards/${shard}`,
      });
      this.#replicas.set(`${shard}@${node}`, await world.settled(opening));
    }
    const currentMap = () => this.map;
    const replica = (shard: number) => this.replica(shard, node);
    const view = {
      nodeNumber: node,
      get map() {
        return currentMap();
      },
      replica,
      peers: fakePeers(
        {
          serve: (method, handler) => this.#handlers.set(`${method}@${node}`, handler),
          call: this.#call.bind(this, node),
        },
        node,
      ),
    };
    const routing = { routes: new ShardRoutes(view), access: new ShardAccess(view) };
    const cuts = new Cuts({ view, clock, random, replica, ...routing });
    cuts.serve(view.peers);
    this.#cuts.set(node, cuts);
  }

  #call(from: number, to: number, method: string, body: Uint8Array, scope: RequestScope) {
    const { clock } = this.world;
    const step = method === "takeCut" ? method : `${method} ${body[0]}`;
    this.steps.push(step);
    const send = async (): Promise<Uint8Array> => {
      await sleep(clock, 1);
      if (!this.world.nodes.has(to))
        throw new KvError({ code: "PEER_UNREACHABLE", message: "down" });
      return this.#handlers.get(`${method}@${to}`)!(from, body, { timeoutMs: scope.timeoutMs });
    };
    return new Promise<Uint8Array>((resolve, reject) => {
      const cancel = clock.schedule(scope.timeoutMs, () => reject(timedOut("unknown")));
      void this.intercept(step, send).then(resolve, reject).finally(cancel);
    });
  }
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

/** Tells whether a promise has settled, without waiting for it. */
export function watched<Result>(promise: Promise<Result>) {
  const state = { promise, isDone: false };
  const end = (): void => void (state.isDone = true);
  promise.then(end, end);
  return state;
}
