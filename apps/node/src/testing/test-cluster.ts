/** A cluster within one process, for tests. */

import { Buffer } from "node:buffer";
import { setTimeout as pause } from "node:timers/promises";
import { SystemClock } from "@titan/bitcask";
import { TitanClient, type TlsOptions } from "@titan/client";
import { AddressPool } from "@titan/platform";
import { z } from "zod";
import { TLS_SETTINGS, usesTls } from "../model/settings/tls-settings.js";
import type { StaticPeer } from "../model/settings/value-types.js";
import { systemMachineTime } from "../model/time/cluster-clock.js";
import { ShardTable } from "../routing/shard-table.js";
import { type NodeOptions, startNode } from "../wiring/node.js";
import {
  abandon,
  partsOf,
  type RunningNode,
  type RunningNodeParts,
} from "../wiring/running-node.js";
import { isCaughtUp, isLed, isSettled, leaderOf } from "./cluster-conditions.js";
import { MemoryDisk, type NodeDisk, temporaryDisk } from "./node-disk.js";

/** The settings that every node passes to `startNode`, plus the test cluster's own options. */
export interface TestClusterOptions
  extends Omit<
    NodeOptions,
    | ("nodeId" | "dataDir" | "grpcAddr" | "raftAddr" | "peers" | "join" | "bootstrap" | "ports")
    | ("advertiseGrpcAddr" | "advertiseRaftAddr" | "signal")
  > {
  /** Nodes at the start: 1 to 9. @default 3 */
  readonly nodes?: number | undefined;
  /**
   * Where nodes keep their data. With `"memory"` a crash loses what was not synced, as a power cut
   * does. With `"temporary"` directories it loses nothing, as with `kill -9`.
   * @default "memory"
   */
  readonly storage?: "memory" | "temporary" | undefined;
  /** How long a wait may take before it fails, in milliseconds. @default 30_000 */
  readonly waitTimeoutMs?: number | undefined;
}

const DEFAULT_WAIT_MS = 30_000;
const DEFAULT_NODES = 3;
const MAX_NODES = 9;

/** With TLS, the cluster's own clients use the nodes' certificate. */
function clientTlsOf(options: TestClusterOptions): TlsOptions | undefined {
  const { tlsCertFile: certFile, tlsKeyFile: keyFile, tlsCaFile: caFile = certFile } = options;
  if (!usesTls(z.object(TLS_SETTINGS).parse(options))) return undefined;
  return { certFile, keyFile, caFile, serverName: options.tlsServerName };
}

interface Member extends StaticPeer {
  readonly disk: NodeDisk;
  readonly clock: SettableClock;
  /** The addresses that an added node joins by. */
  readonly join: readonly string[] | undefined;
  running: RunningNode | undefined;
}

const LOOK_MS = 5;

/**
 * Titan nodes of this process that are a cluster, on free ports of the loopback interface.
 * These lie between 12,000 and 32,479, and no other test cluster takes them while this one exists.
 *
 * ```ts
 * await using cluster = await TestCluster.start();
 * await cluster.client().put("k", "v");
 * const leader = await cluster.leaderOf("k");
 * await cluster.crash(leader);
 * ```
 *
 * Consensus, gRPC and the network are real. The nodes share one event loop and one heap, so what a
 * frozen process or a lack of memory does to a cluster shows only with real processes.
 */
export class TestCluster implements AsyncDisposable {
  readonly #members: Member[] = [];
  readonly #clients: TitanClient[] = [];
  readonly #addresses = new AddressPool();
  readonly #options: TestClusterOptions;

  private constructor(options: TestClusterOptions) {
    this.#options = options;
  }

  /**
   * Resolves when all nodes are serving and every shard has a leader.
   * @throws NodeError; RangeError for an invalid number of nodes
   */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const { nodes = DEFAULT_NODES } = options;
    if (!Number.isInteger(nodes) || nodes < 1 || nodes > MAX_NODES) {
      throw new RangeError(`nodes: 1 to ${MAX_NODES}, not ${nodes}`);
    }
    const cluster = new TestCluster(options);
    try {
      for (let at = 0; at < nodes; at += 1) await cluster.#addMember(undefined);
      await Promise.all(cluster.#members.map((member) => cluster.#run(member)));
      await cluster.led();
      // Writes wait for this. If a node were stopped first, they could wait for seconds.
      await cluster.until("the nodes agree on the time", () =>
        cluster.#parts().every((node) => node.cluster.clusterClock.isAgreed),
      );
      return cluster;
    } catch (error) {
      await cluster.shutdown();
      throw error;
    }
  }

  /** Ids of all nodes, running or not, in the order in which they came. */
  get nodes(): readonly string[] {
    return this.#members.map(({ id }) => id);
  }

  get running(): readonly string[] {
    return this.#members.flatMap(({ id, running }) => (running === undefined ? [] : [id]));
  }

  /** Returns a running node. @throws RangeError if it is stopped or the id is unknown */
  node(id: string): RunningNode {
    const { running } = this.#member(id);
    if (running === undefined) throw new RangeError(`node ${id} is not running`);
    return running;
  }

  /** Where clients reach a node: the same each time it runs. @throws RangeError */
  endpoint(id: string): string {
    return this.#member(id).grpcAddr;
  }

  /** Where a node keeps its data, in memory or on disk. @throws RangeError */
  dataDir(id: string): string {
    return this.#member(id).disk.dataDir;
  }

  /** A client of one node, or of all. It is closed with the cluster. @throws RangeError */
  client(id?: string): TitanClient {
    if (typeof id === "object")
      throw new RangeError("client() takes a node's ID; pass options to client().view()");
    const endpoints =
      id === undefined ? this.#members.map(({ grpcAddr }) => grpcAddr) : [this.endpoint(id)];
    const client = new TitanClient({
      endpoints,
      tls: clientTlsOf(this.#options),
      tokenFile: this.#options.rootTokenFile,
      discovery: id === undefined,
    });
    this.#clients.push(client);
    return client;
  }

  /** Stops a node gracefully: it hands over what it leads and finishes its calls. */
  async stop(id: string): Promise<void> {
    const node = this.node(id);
    this.#member(id).running = undefined;
    await node.close();
  }

  /**
   * Stops a node abruptly: it hands over no leadership, its calls are cut off, and its disk accepts
   * no more writes. With `storage: "memory"`, unsynced data is lost. Peers notice at once, as after
   * `kill -9`, so this does not simulate a frozen process.
   */
  async crash(id: string): Promise<void> {
    const node = this.node(id);
    const member = this.#member(id);
    member.running = undefined;
    member.disk.crash();
    await abandon(node);
  }

  /** Starts a node again that was stopped or has crashed. @throws NodeError, RangeError */
  async start(id: string): Promise<void> {
    const member = this.#member(id);
    if (member.running !== undefined) throw new RangeError(`node ${id} is already running`);
    await this.#run(member);
  }

  /** Adds a node, which joins. @returns its id, once it serves */
  async add(): Promise<string> {
    const seeds = this.running.map((id) => this.endpoint(id));
    const member = await this.#addMember(seeds);
    await this.#run(member);
    return member.id;
  }

  /** Gives a node that does not run an empty disk. @throws RangeError */
  async wipe(id: string): Promise<void> {
    const member = this.#member(id);
    if (member.running !== undefined) throw new RangeError(`node ${id} is running: stop it first`);
    await member.disk.wipe();
  }

  /**
   * Sets the wall clock of one node, or of all, ahead or back. Deadlines are not affected.
   * @param aheadMs 0 restores the correct time
   * @throws RangeError
   */
  setWallClock(aheadMs: number, id?: string): void {
    const members = id === undefined ? this.#members : [this.#member(id)];
    for (const { clock } of members) clock.aheadMs = aheadMs;
  }

  shardOf(key: string | Uint8Array): number {
    const [first] = this.#parts();
    if (first === undefined) throw new RangeError("no node is running");
    const bytes = typeof key === "string" ? Buffer.from(key) : key;
    return new ShardTable({ map: first.cluster.map.current }).shardOf(bytes);
  }

  /** The id of the node that leads a shard, or the shard of a key; waits until there is one. */
  async leaderOf(shard: number | string | Uint8Array): Promise<string> {
    const number = typeof shard === "number" ? shard : this.shardOf(shard);
    await this.until(`shard ${number} has a leader`, () => leaderOf(this.#parts(), number));
    const leader = leaderOf(this.#parts(), number)?.self.id;
    // The leader may have gone since the wait ended.
    return leader ?? this.leaderOf(shard);
  }

  /** Waits until every shard has a leader which all its running replicas know. */
  led(): Promise<void> {
    return this.until("every shard has a leader", () => isLed(this.#parts()));
  }

  /** Waits until every running replica has applied what its leader has committed. */
  caughtUp(): Promise<void> {
    return this.until("every replica has caught up", () => isCaughtUp(this.#parts()));
  }

  /** Waits until no replica is moving, and every shard has all its replicas, caught up. */
  settled(): Promise<void> {
    return this.until("the cluster has settled", () => isSettled(this.#parts()));
  }

  /**
   * Waits until `condition` gives something that is not `undefined`, `false`, `null`, 0 or "".
   * @throws Error that names `what` when that takes longer than `waitTimeoutMs`
   */
  async until(what: string, condition: () => unknown): Promise<void> {
    const { waitTimeoutMs = DEFAULT_WAIT_MS } = this.#options;
    const endMs = performance.now() + waitTimeoutMs;
    // eslint-disable-next-line typescript/strict-boolean-expressions -- any kind of yes
    while (!(await condition())) {
      if (performance.now() > endMs) {
        throw new Error(`timed out after ${waitTimeoutMs} ms waiting until ${what}`);
      }
      await pause(LOOK_MS);
    }
  }

  /** Ends clients and nodes, and removes what they kept. Idempotent. */
  async shutdown(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    const members = this.#members.splice(0);
    // The data is thrown away, so there is no point in a graceful end.
    await Promise.all(members.map(async ({ running }) => running && abandon(running)));
    await this.#addresses.close();
    await Promise.all(members.map(({ disk }) => disk.wipe()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutdown();
  }

  async #addMember(join: readonly string[] | undefined): Promise<Member> {
    const [grpcAddr = "", raftAddr = ""] = await this.#addresses.take(2);
    const id = `n${this.#members.length + 1}`;
    const { storage = "memory" } = this.#options;
    const member: Member = {
      id,
      join,
      grpcAddr,
      raftAddr,
      running: undefined,
      clock: new SettableClock(),
      disk: storage === "memory" ? new MemoryDisk() : await temporaryDisk(id),
    };
    this.#members.push(member);
    return member;
  }

  async #run(member: Member): Promise<void> {
    const { nodes: _nodes, storage: _storage, waitTimeoutMs: _wait, ...settings } = this.#options;
    const { id, grpcAddr, raftAddr, disk, clock, join } = member;
    const founders = this.#members.filter((one) => one.join === undefined);
    const peers = founders.map(({ id, grpcAddr, raftAddr }) => ({ id, grpcAddr, raftAddr }));
    const isAlone = peers.length === 1;
    const entry =
      join !== undefined ? { join: [...join] } : isAlone ? { bootstrap: true } : { peers };
    member.running = await startNode({
      shards: 4,
      shutdownTimeout: 2_000,
      ...settings,
      ...entry,
      nodeId: id,
      grpcAddr,
      raftAddr,
      dataDir: disk.dataDir,
      ports: { ...disk.ports(), clock, machineTime: systemMachineTime() },
    });
  }

  #member(id: string): Member {
    const member = this.#members.find((one) => one.id === id);
    if (member === undefined) throw new RangeError(`there is no node ${id}`);
    return member;
  }

  #parts(): readonly RunningNodeParts[] {
    return this.#members.flatMap(({ running }) => (running === undefined ? [] : partsOf(running)));
  }
}

/** The clock of a node of a test cluster: its wall clock can be put ahead or back. */
class SettableClock extends SystemClock {
  aheadMs = 0;

  override wallMs(): number {
    return super.wallMs() + this.aheadMs;
  }
}
