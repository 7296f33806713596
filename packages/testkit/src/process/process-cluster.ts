/**
 * Runs the nodes of a cluster as processes of this machine. It sets only the flags for names,
 * directories and addresses; the caller gives all others.
 */
import { join } from "node:path";
import { freeAddresses } from "@titan/platform";
import { ProxyNetwork } from "../proxy/proxy-network.js";
import { ManagedProcess } from "./managed-process.js";

export interface ProcessClusterOptions {
  /** The program of a node. */
  readonly script: string;
  /** Other programs for the first nodes, such as an earlier release. */
  readonly firstScripts?: readonly string[];
  /** Holds one directory per node. */
  readonly directory: string;
  /** The number of founding nodes. */
  readonly nodes: number;
  /** A loopback address for each founding node, to stand for its machine. @default "127.0.0.1" */
  readonly hosts?: readonly string[] | undefined;
  /** Further flags of every node. */
  readonly args?: readonly string[];
  /** Whether peers reach each other through proxies. @default false */
  readonly isProxied?: boolean;
}

export interface ClusterNode {
  readonly id: string;
  /** Where clients connect. */
  readonly address: string;
  readonly process: ManagedProcess;
}

export class ProcessCluster {
  readonly #options: ProcessClusterOptions;
  readonly #nodes: ClusterNode[] = [];
  readonly #network: ProxyNetwork | undefined;

  /** Starts the founding nodes; they may not serve yet. */
  static async start(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const grpc = (await freeAddresses(options.nodes * 2)).map((address, at) =>
      address.replace(/^[^:]+/, (host) => options.hosts?.[at % options.nodes] ?? host),
    );
    const raft = grpc.slice(options.nodes);
    const network = options.isProxied === true ? await ProxyNetwork.create(raft) : undefined;
    const cluster = new ProcessCluster(options, network);
    const places = Array.from({ length: options.nodes }, (_, place) => place);
    const advertised = places.map((place) => network?.addressOf(place) ?? raft[place]);
    const peers = places.map((place) => `${idOf(place)}@${grpc[place]}@${advertised[place]}`);
    for (const place of places) {
      const addresses = { grpc: grpc[place] ?? "", raft: raft[place] ?? "" };
      cluster.#add(addresses, advertised[place], ["--peers", peers.join(",")]);
    }
    for (const { process } of cluster.nodes) process.start();
    return cluster;
  }

  private constructor(options: ProcessClusterOptions, network: ProxyNetwork | undefined) {
    this.#options = options;
    this.#network = network;
  }

  get nodes(): readonly ClusterNode[] {
    return this.#nodes;
  }

  /** The network between the nodes. It requires `isProxied`. */
  get network(): ProxyNetwork {
    if (this.#network === undefined) throw new Error("this cluster has no proxies");
    return this.#network;
  }

  /** Starts one more node, which joins the others. */
  async join(): Promise<ClusterNode> {
    const [grpc = "", raft = ""] = await freeAddresses(2);
    const place = await this.#network?.add(raft);
    const advertised = place === undefined ? raft : this.#network?.addressOf(place);
    const seeds = this.#nodes.map(({ address }) => address).join(",");
    const node = this.#add({ grpc, raft }, advertised, ["--join", seeds]);
    node.process.start();
    return node;
  }

  /**
   * Resolves when all running nodes are serving.
   * @throws Error with the output of a node that ended before it was serving
   */
  async listening(): Promise<void> {
    const running = this.#nodes.filter(({ process }) => process.isRunning);
    await Promise.all(running.map(({ process }) => process.listening()));
  }

  /** Kills all nodes and closes the proxies. */
  async close(): Promise<void> {
    await Promise.all(this.#nodes.map(({ process }) => process.kill()));
    await this.#network?.close();
  }

  #add(
    addresses: { readonly grpc: string; readonly raft: string },
    advertised: string | undefined,
    membership: readonly string[],
  ): ClusterNode {
    const { script, firstScripts = [], directory, args = [] } = this.#options;
    const id = idOf(this.#nodes.length);
    const process = new ManagedProcess({
      name: id,
      script: firstScripts[this.#nodes.length] ?? script,
      args: [
        "--node-id",
        id,
        "--data-dir",
        join(directory, id),
        "--grpc-addr",
        addresses.grpc,
        "--raft-addr",
        addresses.raft,
        ...(advertised === undefined ? [] : ["--advertise-raft-addr", advertised]),
        ...membership,
        ...args,
      ],
    });
    const node = { id, address: addresses.grpc, process };
    this.#nodes.push(node);
    return node;
  }
}

function idOf(place: number): string {
  return `node${place + 1}`;
}
