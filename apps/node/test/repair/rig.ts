/** Quorum stores and their repair in virtual time, with the meta group replaced by a function. */

import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { SortedMap } from "@titan/kv-common";
import { SeededRandom, VirtualClock } from "@titan/platform/testing";
import { EMPTY, EMPTY_CONTEXT, remove, write } from "@titan/versions";
import { KvError } from "../../src/model/kv/kv-error.js";
import { applyMapCommand } from "../../src/model/map/apply-map-command.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { genesisMap } from "../../src/model/map/genesis.js";
import type { MapCommand } from "../../src/model/map/map-command.js";
import { MapSource } from "../../src/model/map/map-source.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { END, fromHex, toHex } from "../../src/quorum/repair/key-range.js";
import { QuorumRepair } from "../../src/quorum/repair/quorum-repair.js";
import { Quorum } from "../../src/quorum/replication/quorum.js";
import type { QuorumRecord } from "../../src/quorum/replication/record-codec.js";
import { AREA, inArea, recordKey } from "../../src/quorum/replication/store-keys.js";
import type { KeyRange, ShardStore, StoreChange } from "../../src/shard/store/shard-store.js";
import { toyNode } from "../balancer/support/toy-cluster.js";
import { fakePeers } from "../support/fake-peers.js";

export const HOLDERS = [1, 2, 3];
export const PASS_MS = 10_000;
export const ROUND_MS = 6 * PASS_MS;
const MAX_CALL_BYTES = 64 * 1024 * 1024;

export function keyOf(name: string, keyspace = 2): Buffer {
  return recordKey(keyspace, Buffer.from(name));
}

export function recordOf(value: string | Buffer, actor = "a", expiresAtMs?: number): QuorumRecord {
  const sibling = { value: Buffer.from(value), writeId: Buffer.of(), writtenAtMs: 1, expiresAtMs };
  return write(EMPTY, EMPTY_CONTEXT, actor, sibling);
}

export const VALUE = recordOf("old");
export const TOMBSTONE = remove(VALUE, VALUE.context);

class Disk {
  reads = 0;
  isSalvaged = false;
  readonly #keys = new SortedMap<string, string>();
  readonly #values = new Map<string, Uint8Array | "damaged">();

  damage(storeKey: Uint8Array): void {
    this.#values.set(toHex(inArea(AREA.records, storeKey)), "damaged");
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.reads += 1;
    const value = this.#values.get(toHex(key));
    if (value === "damaged") throw new KvError({ code: "CORRUPT", message: "bad checksum" });
    return value;
  }

  *keysSync({ gt, gte, lt, prefix = Buffer.of() }: KeyRange): Iterable<Uint8Array> {
    const from = gt === undefined ? toHex(gte ?? prefix) : `${toHex(gt)}00`;
    const to = lt === undefined ? toHex(prefix) + END : toHex(lt);
    for (const key of this.#keys.within(from, to, false)) yield fromHex(key);
  }

  write(changes: readonly StoreChange[]): void {
    for (const { key, value } of changes) {
      const name = toHex(key);
      if (value !== undefined) {
        this.#keys.set(name, name);
        this.#values.set(name, value);
      } else if (this.#values.delete(name)) this.#keys.delete(name);
    }
  }
}

export interface Message {
  readonly from: number;
  readonly to: number;
  readonly method: string;
  readonly body: Buffer;
}

class Node {
  readonly map: MapSource;
  readonly quorum: Quorum;
  readonly repair: QuorumRepair;
  readonly handlers = new Map<string, PeerHandler>();
  readonly time: { isGuess: boolean; nowMs: () => number };
  isCrashed = false;
  isFull = false;

  constructor(
    rig: Rig,
    self: number,
    readonly disk: Disk,
    public savedMap: ClusterMap,
  ) {
    const { clock, random } = rig;
    this.map = new MapSource(savedMap);
    this.time = { isGuess: false, nowMs: () => clock.monotonicMs() };
    const isReachable = (to: number) => to === self || !(rig.away.has(to) || rig.away.has(self));
    const whileUp = async <Result>(
      run: () => Result | Promise<Result>,
      to = self,
    ): Promise<Result> => {
      if (!this.isCrashed && isReachable(to)) return run();
      throw new KvError({ code: "PEER_UNREACHABLE", message: "unreachable" });
    };
    const calls = fakePeers({
      isReachable,
      serve: (method, handler) => this.handlers.set(method, handler),
      call: (to, method, body) =>
        whileUp(() => rig.send({ from: self, to, method, body: Buffer.from(body) }), to),
    });
    const engine: Partial<ShardStore> = {
      getSync: (key) => disk.getSync(key),
      keysSync: (range) => disk.keysSync(range),
      batch: (changes) =>
        whileUp(() => {
          rig.events += 1;
          disk.write(changes);
        }),
    };
    const shared = { self, map: this.map, clock, random, clusterClock: this.time };
    this.quorum = new Quorum({
      ...shared,
      calls,
      settings: {
        maxSiblings: 64,
        maxHintBytes: 1e6,
        maxResponseBytes: 1e6,
        requestTimeout: 5_000,
        heartbeatInterval: 100,
      },
      openEngine: async () => ({
        ...(engine as ShardStore),
        ...(disk.isSalvaged && { endSalvage: async () => void (disk.isSalvaged = false) }),
      }),
      saveMap: (map) => whileUp(() => void (this.savedMap = map)),
      refusal: () =>
        this.isFull ? new KvError({ code: "DISK_FULL", message: "full" }) : undefined,
      onWriteFailed: () => undefined,
    });
    this.repair = new QuorumRepair({
      ...shared,
      isReachable,
      quorum: this.quorum,
      maxMarkedBytes: rig.maxMarkedBytes,
      intervalMs: PASS_MS,
      logger: { debug: () => undefined, warn: (fields) => rig.warnings.push(fields) },
      meta: () => ({
        isLeader: self === 1,
        leader: rig.away.has(self) ? undefined : 1,
        change: (command) => whileUp(() => rig.change(command)),
      }),
    });
    this.quorum.start();
    this.repair.start();
  }
}

/** Nodes 1 to 3 hold every shard, and node 4 holds none. Node 1 leads the meta group. */
export class Rig {
  readonly clock = new VirtualClock();
  readonly random = new SeededRandom(1);
  readonly away = new Set<number>();
  readonly messages: Message[] = [];
  readonly warnings: unknown[] = [];
  readonly nodes: Node[] = [];
  events = 0;
  map: ClusterMap;
  /** Runs before each delivery, and may throw. */
  onMessage: (message: Message) => unknown = () => undefined;

  constructor(
    shards = 1,
    readonly maxMarkedBytes = 64 * 1024 * 1024,
  ) {
    const shape = { shards, replicationFactor: 3, virtualNodes: 1 };
    const map = genesisMap(
      "test",
      shape,
      [1, 2, 3, 4].map((number) => toyNode(number)),
    );
    this.map = { ...map, shards: map.shards.map((shard) => ({ ...shard, replicas: HOLDERS })) };
    this.createKeyspace("carts");
    this.nodes.push(...map.nodes.map(({ number }) => new Node(this, number, new Disk(), this.map)));
  }

  createKeyspace(name: string): void {
    const quorum = { r: 1, w: 1, sloppy: true };
    this.change({ type: "create-quorum-keyspace", name, defaultTtlMs: 0, quorum, secret: "00" });
  }

  node(number: number): Node {
    return this.nodes[number - 1] as Node;
  }

  /** Only the leader learns of a change directly, as if Raft were slow. */
  change(command: MapCommand): ClusterMap {
    const { map, result } = applyMapCommand(this.map, command);
    if (result.type === "refused") throw new KvError(result);
    this.map = map ?? this.map;
    this.nodes[0]?.map.offer(this.map);
    return this.map;
  }

  crash(number: number): void {
    const old = this.node(number);
    old.isCrashed = true;
    void old.repair.stop();
    void old.quorum.hints.stop();
    this.nodes[number - 1] = new Node(this, number, old.disk, old.savedMap);
    this.node(1).map.offer(this.map);
  }

  async send(message: Message): Promise<Uint8Array> {
    assert.ok(message.body.length <= MAX_CALL_BYTES);
    this.events += 1;
    this.messages.push(message);
    await this.onMessage(message);
    return this.deliver(message);
  }

  deliver({ from, to, method, body }: Message): Promise<Uint8Array> {
    return (this.node(to).handlers.get(method) as PeerHandler)(from, body, { timeoutMs: 5_000 });
  }

  async run(durationMs: number): Promise<void> {
    const endMs = this.clock.monotonicMs() + durationMs;
    for (;;) {
      for (let quiet = 0; quiet < 3; quiet++) {
        const { events } = this;
        await turn();
        if (this.events !== events) quiet = -1;
      }
      const leftMs = endMs - this.clock.monotonicMs();
      if (leftMs <= 0) break;
      this.clock.advance(Math.min(leftMs, this.clock.nextInMs ?? leftMs));
    }
    assert.deepEqual(this.warnings, []);
  }

  async store(
    nodes: readonly number[],
    keys: readonly Buffer[],
    record: QuorumRecord,
  ): Promise<void> {
    for (const node of nodes) {
      const { store } = this.node(node).quorum;
      await store.open();
      await Promise.all(keys.map((key) => store.update(key, () => record)));
    }
  }

  /** Each node's values of a key: "" for a tombstone and "-" for no record. */
  values(key: Buffer): string[] {
    return this.nodes.map(
      ({ quorum }) =>
        quorum.store
          .get(key)
          ?.siblings.map(({ value }) => Buffer.from(value.value).toString())
          .join() ?? "-",
    );
  }

  counts(): number[] {
    return this.nodes.map(
      ({ quorum }) => quorum.store.keys(Buffer.of(), undefined, Infinity).length,
    );
  }

  total(counter: "bytesSent" | "recordsSent" | "collectionRounds"): number {
    return this.nodes.reduce((sum, { repair }) => sum + repair.stats[counter], 0);
  }

  /** Polls once, as the balancer does. */
  async transfers() {
    const result = this.node(1).repair.transfers(
      new Set([1, 2, 3, 4].filter((node) => !this.away.has(node))),
    );
    await this.run(2_000);
    return result;
  }
}

export function manyKeys(count: number, prefix = "k"): Buffer[] {
  return Array.from({ length: count }, (_, at) => keyOf(`${prefix}${at}`));
}
