/** Nodes of Titan as processes on this machine, with their defaults. */
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import type { ClientOptions, TitanClient } from "@titan/client";
import { ClusterServiceDefinition, KvServiceDefinition } from "@titan/proto";
import { type ClusterNode, ProcessCluster, waitUntil } from "@titan/testkit";
import { type Client, createChannel, createClient } from "nice-grpc";
import { importFrom } from "../../checkout.js";
import { KEYS, pick, repeat, VALUE } from "../../load.js";
import type { Stage } from "../stage.js";

/** A node with clients for unary calls. */
export interface TitanNode extends ClusterNode {
  readonly kv: Client<typeof KvServiceDefinition>;
  readonly administration: Client<typeof ClusterServiceDefinition>;
}

function scriptOf(checkout: string): string {
  return join(checkout, "apps", "node", "bin", "titan-node.js");
}

export class Titan {
  readonly cluster: ProcessCluster;
  readonly nodes: TitanNode[];
  /** Contains the data directories of all nodes. */
  readonly directory: string;
  readonly #stage: Stage;

  /** Resolves when all nodes listen. */
  static async start(
    stage: Stage,
    args: readonly string[] = [],
    nodes = 3,
    isProxied = false,
  ): Promise<Titan> {
    const script = scriptOf(stage.settings.checkout);
    const directory = await mkdtemp(join(stage.settings.directory, "titan-"));
    const cluster = stage.use(
      await ProcessCluster.start({ script, directory, nodes, args, isProxied }),
    );
    await cluster.listening();
    return new Titan(stage, cluster, directory);
  }

  private constructor(stage: Stage, cluster: ProcessCluster, directory: string) {
    this.directory = directory;
    this.#stage = stage;
    this.cluster = cluster;
    this.nodes = cluster.nodes.map((node) => this.#withClients(node));
  }

  get first(): TitanNode {
    return pick(this.nodes, 0);
  }

  get pids(): readonly number[] {
    return this.nodes.flatMap(({ process }) => process.pid ?? []);
  }

  /** The SDK of the same checkout as the nodes. */
  async connect(
    options: Omit<ClientOptions, "values" | "keys"> = {},
  ): Promise<TitanClient<Uint8Array>> {
    const { checkout } = this.#stage.settings;
    const { TitanClient } = await importFrom(checkout, "packages/client/dist/index.js");
    const endpoints = this.nodes.map(({ address }) => address);
    return this.#stage.use(
      new TitanClient({ endpoints, ...options, values: "bytes", timeoutMs: 120_000 }),
    );
  }

  async join(): Promise<void> {
    this.nodes.push(this.#withClients(await this.cluster.join()));
    await this.cluster.listening();
  }

  /** Writes each of {@link KEYS}, and returns their shards. */
  async loadKeys(): Promise<number[]> {
    const shards: number[] = [];
    await this.leaders();
    const put = async (at: number): Promise<void> => {
      shards[at] = (await this.first.kv.put({ key: pick(KEYS, at), value: VALUE })).shard;
    };
    await repeat(put, 200, KEYS.length);
    return shards;
  }

  /** Writes each of {@link KEYS}, and returns one key of each shard. */
  async keyOfEachShard(): Promise<Buffer[]> {
    const shards = await this.loadKeys();
    return [...new Set(shards)].map((shard) => pick(KEYS, shards.indexOf(shard)));
  }

  /** Waits until all nodes agree on the leader of every shard, and returns these. */
  leaders(): Promise<TitanNode[]> {
    const ask = async ({ administration }: TitanNode) => {
      const signal = AbortSignal.timeout(2_000);
      const { nodes, shards } = await administration.getClusterMap({}, { signal });
      return shards.map(({ leader }) => nodes.find(({ number }) => number === leader)?.nodeId);
    };
    const agreed = async () => {
      const [ids = [], ...others] = await Promise.all(this.nodes.map(ask));
      const leaders = ids.flatMap((id) => this.nodes.find((node) => node.id === id) ?? []);
      const isAgreed = others.every((other) => other.join() === ids.join());
      return isAgreed && leaders.length === ids.length && leaders;
    };
    return waitUntil(agreed, { what: "a leader of each shard" });
  }

  /** The node that leads the most shards. */
  async busiestNode(): Promise<TitanNode> {
    const leaders = await this.leaders();
    const counts = this.nodes.map((node) => leaders.filter((leader) => leader === node).length);
    return pick(this.nodes, counts.indexOf(Math.max(...counts)));
  }

  #withClients(node: ClusterNode): TitanNode {
    const options = { "grpc.use_local_subchannel_pool": 1 };
    const channel = this.#stage.use(createChannel(node.address, undefined, options));
    return {
      ...node,
      kv: createClient(KvServiceDefinition, channel),
      administration: createClient(ClusterServiceDefinition, channel),
    };
  }
}
