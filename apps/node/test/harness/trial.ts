/** A cluster of real processes with its clients, on which workloads run under faults. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type ClientOptions, TitanClient } from "@titan/client";
import {
  type ClusterNode,
  ProcessCluster,
  waitUntil,
  withTemporaryDirectory,
} from "@titan/testkit";
import { TestRandom } from "@titan/testkit/world";
import { Faults } from "./faults.js";
import { type Step, underLoad } from "./load.js";
import { fail, runSuite, SERVER, say } from "./suite.js";

const OUTPUT_TAIL = 4_000;
const REPLICAS = 3;

interface Topology {
  readonly nodes: number;
  readonly shards: number;
  /** Network faults need proxies between the nodes. */
  readonly isProxied?: boolean;
  /**
   * If set, runs with an odd seed spread the leaders evenly, so that a fault on any node hits one.
   */
  readonly variesPlacement?: boolean;
  /** Other programs for the first nodes, such as an earlier release. */
  readonly firstScripts?: readonly string[];
  /** Further flags of every node. */
  readonly args?: readonly string[];
  /** @default "warn", or "info" with `verbose` */
  readonly logLevel?: string;
  readonly seed?: number;
  readonly verbose?: boolean;
}

export interface Workload {
  /** Each is repeated in a loop of its own while the faults last. */
  readonly steps: readonly Step[];
  /** The longest of the random pauses after a step. @default no pauses */
  readonly maxPauseMs?: number;
  /** Runs when the faults and all steps have ended. It throws or calls `fail`. */
  verify(): Promise<void>;
}

type Options = Omit<ClientOptions<"string", "string">, "endpoints">;

export class Trial {
  readonly cluster: ProcessCluster;
  /**
   * The random source for workloads. Faults have their own, so that timing does not change them.
   */
  readonly random: TestRandom;
  readonly faults: Faults;
  /** Nodes that were told to leave, and so may exit by themselves. */
  readonly leavers = new Set<ClusterNode>();
  readonly #clients: TitanClient[] = [];

  constructor(cluster: ProcessCluster, seed: number) {
    this.cluster = cluster;
    this.random = new TestRandom(seed);
    this.faults = new Faults(cluster, this.random.fork());
  }

  /** A client of all current nodes, which is closed with the trial. */
  connect(options: Options = {}, nodes = this.cluster.nodes, Client = TitanClient): TitanClient {
    const client = new Client({ ...options, endpoints: nodes.map(({ address }) => address) });
    this.#clients.push(client);
    return client;
  }

  /** A client for each node that talks to no other, and so stays on its side of a partition. */
  connectToEach(options: Options = { timeoutMs: 30_000 }): TitanClient[] {
    return this.cluster.nodes.map((node) => this.connect({ ...options, discovery: false }, [node]));
  }

  /** Ends all faults, and waits until every shard answers every client. */
  async recover(): Promise<void> {
    await this.faults.heal();
    const scans = this.#clients.map((client) => {
      const scan = () => client.keys({ prefix: "none" })[Symbol.asyncIterator]().next();
      return waitUntil(scan, { what: "every shard to answer every client" });
    });
    await Promise.all(scans);
  }

  /** Runs the workloads for as long as `faults` does, and then verifies them. */
  async run(workloads: readonly Workload[], faults: () => Promise<void>): Promise<void> {
    const loops = workloads.flatMap(({ steps, maxPauseMs }) =>
      steps.map((step) => async (round: number) => {
        await step(round);
        if (maxPauseMs !== undefined) await sleep(this.random.nextInt(maxPauseMs));
      }),
    );
    await underLoad(loops, faults);
    await Promise.all(workloads.map((workload) => workload.verify().catch(fail)));
  }

  /** Reports the nodes that have crashed, and ends all clients and nodes. */
  async close(): Promise<void> {
    for (const node of this.cluster.nodes) {
      const { unexpectedEnding: end, output } = node.process;
      if (end === undefined || this.leavers.has(node)) continue;
      fail(`${node.id} exited with ${end.signal ?? end.code}\n${output.slice(-OUTPUT_TAIL)}`);
    }
    await Promise.all(this.#clients.map((client) => client.close()));
    await this.cluster.close();
  }
}

/** Runs `work` on a new cluster, and then destroys it. An exception prints the end of each log. */
export function withTrial<T>(topology: Topology, work: (trial: Trial) => Promise<T>): Promise<T> {
  const { shards, seed = 0, verbose = false, logLevel = verbose ? "info" : "warn" } = topology;
  const placement = topology.variesPlacement === true && seed % 2 === 1 ? "even" : "load";
  const args = [`--shards=${shards}`, `--log-level=${logLevel}`, `--leader-placement=${placement}`];
  args.push(...(topology.args ?? []));
  return withTemporaryDirectory("titan-suite", async (directory) => {
    const cluster = await ProcessCluster.start({ ...topology, script: SERVER, directory, args });
    const trial = new Trial(cluster, seed);
    try {
      await trial.faults.untilStarted();
      return await work(trial);
    } catch (error) {
      for (const { id, process } of cluster.nodes)
        say(`${id}: ${process.output.slice(-OUTPUT_TAIL)}`);
      throw error;
    } finally {
      if (verbose) for (const node of cluster.nodes) say(node.process.output);
      await trial.close();
    }
  });
}

/** A suite that needs one cluster. */
export function runTrial(
  success: string,
  topology: Topology,
  work: (trial: Trial) => Promise<readonly string[] | void>,
): Promise<never> {
  return runSuite({ ...topology, success }, () => withTrial(topology, work));
}

/** Waits until the client's node knows a quorum keyspace, and is connected to all other nodes. */
export async function untilKeyspace(client: TitanClient, keyspace: string): Promise<void> {
  const isReady = async () => {
    await client.keyspace(keyspace).get("ready", { consistency: "all" });
    return (await client.status()).cluster?.nodes.every(({ reachable }) => reachable);
  };
  await waitUntil(isReady, { what: `the keyspace ${keyspace}` });
}

export async function statusOf(client: TitanClient) {
  return (await client.status()).cluster ?? assert.fail("the node is in no cluster");
}

/** Waits until `size` nodes are active, and every shard has its replicas and a leader. */
export async function untilSettled(
  client: TitanClient,
  size: number,
  { timeoutMs, isBalanced = false }: { readonly timeoutMs: number; readonly isBalanced?: boolean },
): Promise<void> {
  const isSettled = async (): Promise<true> => {
    const { nodes, shards, balancer } = await statusOf(client);
    assert.equal(nodes.length, size, `there are ${nodes.length} nodes`);
    for (const { nodeId, state, reachable, replicas } of nodes) {
      assert.ok(state === "active" && reachable, `${nodeId} is ${state}, reachable: ${reachable}`);
      assert.ok(replicas > 0 || (!isBalanced && shards.length < size), `${nodeId} has no replica`);
    }
    for (const { shard, replicas, move, leader } of shards) {
      const isPlaced = replicas.length === Math.min(REPLICAS, size) && move === undefined;
      assert.ok(isPlaced && leader !== undefined, `shard ${shard} is moving or has no leader`);
    }
    if (isBalanced) assert.equal(balancer.activity, "everything is in its place");
    return true;
  };
  await waitUntil(isSettled, { what: `${size} nodes to settle`, timeoutMs });
}
