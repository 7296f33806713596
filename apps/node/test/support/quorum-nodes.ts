/** The quorum data plane of several nodes, on memory disks, a manual clock and a scripted network. */

import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import { KvError } from "../../src/model/kv/kv-error.js";
import { applyMapCommand } from "../../src/model/map/apply-map-command.js";
import type { ClusterMap, MapKeyspace, QuorumSettings } from "../../src/model/map/cluster-map.js";
import type { MapCommand } from "../../src/model/map/map-command.js";
import { MapSource } from "../../src/model/map/map-source.js";
import { ExpiryClock } from "../../src/model/time/expiry-clock.js";
import type { PeerCalls, PeerHandler } from "../../src/peer/peer-calls.js";
import { Quorum } from "../../src/quorum/replication/quorum.js";
import type { QuorumDeps } from "../../src/quorum/replication/quorum-parts.js";
import { QuorumReplication } from "../../src/quorum/replication/quorum-replication.js";
import { recordKey } from "../../src/quorum/replication/store-keys.js";
import { openQuorumEngine } from "../../src/quorum/replication/synced-store.js";
import { VersionedCalls } from "../../src/quorum/replication/versioned-calls.js";
import type { QuorumLevels } from "../../src/routing/replication.js";
import { fakePeers } from "./fake-peers.js";
import { KV_LIMITS } from "./kv-limits.js";

export const SCOPE = { timeoutMs: 5_000 };
export const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

type Options = Partial<QuorumSettings & QuorumDeps["settings"] & { secret: string }>;
type PutOptions = QuorumLevels & { context?: Uint8Array; ttlMs?: number; writeId?: Uint8Array };

/** Lets pending work run without advancing the clock. */
export async function turns(count = 40): Promise<void> {
  for (let at = 0; at < count; at += 1) await new Promise((resolve) => setImmediate(resolve));
}

class QuorumNode {
  readonly handlers = new Map<string, PeerHandler>();
  readonly time = {
    aheadMs: 0,
    isGuess: false,
    nowMs: (): number => this.world.clock.wallMs() + this.time.aheadMs,
    steadyMs: (): number => this.world.clock.monotonicMs(),
  };
  saveError: Error | undefined;
  readonly map: MapSource;
  readonly quorum: Quorum;
  readonly calls: VersionedCalls;
  readonly plain: QuorumReplication;

  constructor(
    readonly world: QuorumNodes,
    self: number,
    readonly disk: MemoryFileSystem,
    public savedMap: ClusterMap,
    public savedMs = world.clock.wallMs(),
  ) {
    const { clock, random } = world;
    const save = (reachedMs: number): void => void (this.savedMs = reachedMs);
    const expiry = new ExpiryClock({ time: this.time, clock, savedMs, save });
    const ports = { fileSystem: disk, clock, random, processes: world.newProcess(self) };
    const defaults = {
      maxSiblings: 64,
      maxHintBytes: 1e6,
      maxResponseBytes: 4e6,
      requestTimeout: 5_000,
      heartbeatInterval: 100,
    };
    this.map = new MapSource(savedMap);
    this.quorum = new Quorum({
      self,
      clock,
      random,
      map: this.map,
      calls: world.networkOf(self, this.handlers),
      clusterClock: Object.assign(this.time, { expiry }),
      settings: { ...defaults, ...world.options },
      openEngine: () => openQuorumEngine("/quorum", {}, ports),
      saveMap: async (map) => {
        if (this.saveError !== undefined) throw this.saveError;
        this.savedMap = map;
      },
      onWriteFailed: () => undefined,
    });
    this.calls = new VersionedCalls(this.quorum.parts, KV_LIMITS);
    this.plain = new QuorumReplication(this.quorum.parts, this.calls, KV_LIMITS);
    this.quorum.start();
  }

  put(key: string, value: string, options: PutOptions = {}) {
    return this.calls.put(
      this.world.keyspace,
      { key: Buffer.from(key), value: Buffer.from(value), ttlMs: 0, ...options },
      SCOPE,
    );
  }

  delete(key: string, options: PutOptions = {}) {
    return this.calls.delete(this.world.keyspace, { key: Buffer.from(key), ...options }, SCOPE);
  }

  get(key: string, levels: QuorumLevels = {}) {
    return this.calls.get(this.world.keyspace, Buffer.from(key), levels, SCOPE);
  }

  async values(key: string, levels?: QuorumLevels): Promise<string[]> {
    return (await this.get(key, levels)).siblings.map(({ value }) => text(value)).sort();
  }

  record(key: string) {
    return this.quorum.store.get(this.world.storeKey(key));
  }

  stored(key: string): string[] | undefined {
    return this.record(key)
      ?.siblings.map(({ value }) => text(value.value))
      .sort();
  }
}

/** Five nodes and one shard, whose replicas are nodes 1, 2 and 3. */
export class QuorumNodes {
  readonly clock = new ManualClock();
  readonly random = new SeededRandom(1);
  /** These nodes reach only each other. */
  isolated: readonly number[] = [];
  /** These nodes appear reachable but never respond. */
  frozen: readonly number[] = [];
  callCount = 0;
  readonly #nodes = new Map<number, QuorumNode>();
  readonly #machine = new FakeMachine();
  readonly #pids = new Map<number, number>();
  #map: ClusterMap = {
    clusterId: "test",
    epoch: 1,
    replicationFactor: 3,
    virtualNodes: 1,
    nodes: [1, 2, 3, 4, 5].map((number) => {
      const id = `n${number}`;
      return {
        number,
        id,
        grpcAddr: id,
        raftAddr: id,
        zone: "",
        weight: 1,
        state: "active",
        joinToken: id,
      };
    }),
    shards: [
      {
        shard: 0,
        start: "0".repeat(16),
        replicas: [1, 2, 3],
        founders: [1, 2, 3],
        move: undefined,
      },
    ],
    keyspaces: [{ name: "default", number: 1, defaultTtlMs: 0 }],
    droppedKeyspaces: [],
    nextNodeNumber: 6,
    nextKeyspaceNumber: 2,
    isBalancerPaused: false,
  };

  constructor(readonly options: Options = {}) {
    for (const { number } of this.#map.nodes) {
      this.#nodes.set(
        number,
        new QuorumNode(this, number, new MemoryFileSystem({ clock: this.clock }), this.#map),
      );
    }
  }

  static async start(options: Options = {}): Promise<QuorumNodes> {
    const world = new QuorumNodes(options);
    world.createKeyspace();
    await Promise.all([1, 2, 3].map((number) => world.node(number).quorum.store.open()));
    return world;
  }

  get keyspace(): MapKeyspace {
    return this.#map.keyspaces.at(-1) as MapKeyspace;
  }

  storeKey(key: string): Uint8Array {
    return recordKey(this.keyspace.number, Buffer.from(key));
  }

  node(number: number): QuorumNode {
    return this.#nodes.get(number) as QuorumNode;
  }

  createKeyspace(): void {
    const { r = "quorum", w = "quorum", sloppy = false, secret = "0123" } = this.options;
    this.change({
      type: "create-quorum-keyspace",
      name: "carts",
      defaultTtlMs: 0,
      quorum: { r, w, sloppy },
      secret,
    });
  }

  /** @param informed the nodes that learn of the change */
  change(command: MapCommand, informed: Iterable<number> = this.#nodes.keys()): void {
    const { map, result } = applyMapCommand(this.#map, command);
    if (result.type === "refused") throw new Error(result.message);
    this.#map = map as ClusterMap;
    for (const number of informed) this.node(number).map.offer(this.#map);
  }

  /** Cuts the power, unless the node was closed first. */
  async restart(number: number): Promise<void> {
    const { disk, savedMap, savedMs } = this.node(number);
    this.#nodes.set(number, new QuorumNode(this, number, disk.crash(), savedMap, savedMs));
    await this.node(number).quorum.store.open();
  }

  async pass(ms: number): Promise<void> {
    await turns();
    this.clock.advance(ms);
    await turns();
  }

  newProcess(node: number) {
    const former = this.#pids.get(node);
    if (former !== undefined) this.#machine.kill(former);
    const pid = (former ?? node) + 10;
    this.#pids.set(node, pid);
    return this.#machine.start(pid);
  }

  networkOf(self: number, handlers: Map<string, PeerHandler>): PeerCalls {
    const isReachable = (to: number): boolean =>
      this.node(self).handlers === handlers &&
      this.isolated.includes(to) === this.isolated.includes(self);
    return fakePeers({
      isReachable,
      serve: (method, handler) => void handlers.set(method, handler),
      call: async (to, method, body, scope) => {
        this.callCount += 1;
        if (!isReachable(to))
          throw new KvError({ code: "PEER_UNREACHABLE", message: "partitioned" });
        if (this.frozen.includes(to)) return new Promise(() => undefined);
        return (this.node(to).handlers.get(method) as PeerHandler)(self, body, scope);
      },
    });
  }
}
