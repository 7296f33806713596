/** Node processes, each of which can be started with this release or with the last one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { ManagedProcess, waitUntil } from "@titan/testkit";
import { expect } from "vitest";
import { featureLevelOf } from "../../src/model/map/feature-level.js";
import type { StaticPeer } from "../../src/model/settings/value-types.js";
import type { TestNodes } from "../cluster/support/nodes.js";
import { installRelease, lastRelease } from "../releases/install-release.mjs";
import { type RecordedCluster, withRecordedCluster } from "../releases/recorded-cluster.js";

export type Release = "this" | "last";

const THIS_SERVER = join(import.meta.dirname, "..", "..", "bin", "titan-node.js");
const WAIT_MS = 120_000;

export class NodeProcesses implements AsyncDisposable {
  readonly peers: readonly StaticPeer[];
  readonly #nodes: TestNodes;
  readonly #lastServer: string;
  readonly #processes = new Map<string, ManagedProcess>();
  readonly #clients: TitanClient[] = [];

  constructor(nodes: TestNodes, peers: readonly StaticPeer[]) {
    this.peers = peers;
    this.#nodes = nodes;
    this.#lastServer = installRelease(lastRelease(), nodes.dataDir("last-release")).server;
  }

  /** Starts nodes of `peers`. @throws Error with the output of one that ends before it serves */
  async start(release: Release, ...ids: readonly string[]): Promise<void> {
    const list = this.peers.map(({ id, grpcAddr, raftAddr }) => `${id}@${grpcAddr}@${raftAddr}`);
    const flags = ["--peers", list.join(",")];
    await Promise.all(ids.map((id) => this.#run(release, this.peer(id), flags)));
  }

  /** Starts a further node, which joins through `seed`. @throws as `start` */
  async join(release: Release, id: string, seed: string): Promise<void> {
    const [self] = (await this.#nodes.peers([id])) as [StaticPeer];
    await this.#run(release, self, ["--join", this.peer(seed).grpcAddr]);
  }

  async stop(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map(async (id) => this.#processes.get(id)?.terminate()));
  }

  peer(id: string): StaticPeer {
    const peer = this.peers.find((one) => one.id === id);
    if (peer === undefined) throw new Error(`there is no node ${id}`);
    return peer;
  }

  outputOf(id: string): string {
    return this.#processes.get(id)?.output ?? "";
  }

  client(...ids: readonly string[]): TitanClient {
    const endpoints = ids.map((id) => this.peer(id).grpcAddr);
    const options = { endpoints, discovery: false, timeoutMs: WAIT_MS };
    const client = new TitanClient(options);
    this.#clients.push(client);
    return client;
  }

  fileOf(id: string, name: string): string {
    return readFileSync(join(this.#nodes.dataDir(id), name), "utf8");
  }

  /** The feature level in a node's saved map. */
  levelOf(id: string): number {
    return featureLevelOf(JSON.parse(this.fileOf(id, "cluster-map.json")));
  }

  async untilLevel(level: number, ...ids: readonly string[]): Promise<void> {
    await this.until(`level ${level}`, () => ids.every((id) => this.levelOf(id) === level));
  }

  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await waitUntil(holds, { what, timeoutMs: WAIT_MS });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(Array.from(this.#processes.values(), (process) => process.kill()));
  }

  async #run(release: Release, { id, grpcAddr, raftAddr }: StaticPeer, flags: readonly string[]) {
    const script = release === "this" ? THIS_SERVER : this.#lastServer;
    const addresses = ["--grpc-addr", grpcAddr, "--raft-addr", raftAddr];
    const args = ["--node-id", id, "--data-dir", this.#nodes.dataDir(id), ...addresses, ...flags];
    const process = new ManagedProcess({ name: id, script, args, env: { TITAN_SHARDS: "2" } });
    this.#processes.set(id, process);
    process.start();
    await process.listening();
  }
}

/** Runs `body` on the stopped nodes `n1` to `n3` of a release, whose balancer is paused. */
export function withProcessesOf(
  commit: string,
  body: (cluster: NodeProcesses, recorded: RecordedCluster) => Promise<void>,
): Promise<void> {
  return withRecordedCluster(commit, async (nodes, recorded) => {
    await using cluster = new NodeProcesses(nodes, recorded.peers);
    await body(cluster, recorded);
  });
}

export async function expectValues(
  client: TitanClient,
  values: Readonly<Record<string, string>> = {},
  options: { readonly consistency?: "stale" } = {},
): Promise<void> {
  const keys = Object.keys(values);
  expect(keys).not.toEqual([]);
  expect(await client.getMany(keys, { ...options, consistent: false })).toEqual(
    Object.values(values),
  );
}

/** @returns the keys and values that it has put */
export async function putKeys(client: TitanClient, prefix: string, count: number) {
  const entries = Array.from({ length: count }, (_, at) => [`${prefix}-${at}`, `${at}`] as const);
  await Promise.all(entries.map(([key, value]) => client.put(key, value)));
  return Object.fromEntries(entries);
}
