/** Nodes in this process, each with a data directory of its own, on free ports. */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { freeAddress, freeAddresses } from "@titan/testkit";
import type { StaticPeer } from "../../../src/model/settings/value-types.js";
import { type NodeOptions, startNode } from "../../../src/wiring/node.js";
import type { RunningNode } from "../../../src/wiring/running-node.js";
import { withDirectory } from "../../support/test-node.js";

export class TestNodes {
  readonly #directory: string;
  readonly #started = new Set<RunningNode>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Where a node keeps its data: the same for the same id. */
  dataDir(id: string): string {
    return join(this.#directory, id);
  }

  /** Deletes a node's data directory. */
  wipe(id: string): Promise<void> {
    return rm(this.dataDir(id), { recursive: true });
  }

  /** Entries of `--peers` for nodes of these ids. */
  async peers(ids: readonly string[]): Promise<readonly StaticPeer[]> {
    const addresses = await freeAddresses(2 * ids.length);
    return ids.map((id, at) => ({
      id,
      grpcAddr: addresses[2 * at] ?? "",
      raftAddr: addresses[2 * at + 1] ?? "",
    }));
  }

  /** Starts a node that does not sync. */
  async start(options: NodeOptions): Promise<RunningNode> {
    const listed = asPeers(options.peers).find(({ id }) => id === options.nodeId);
    const node = await startNode({
      grpcAddr: listed?.grpcAddr ?? (await freeAddress()),
      raftAddr: listed?.raftAddr ?? (await freeAddress()),
      dataDir: this.dataDir(options.nodeId ?? "alone"),
      shards: 16,
      sync: "never",
      shutdownTimeout: "2s",
      ...options,
    });
    this.#started.add(node);
    return node;
  }

  startAll(peers: readonly StaticPeer[], options: NodeOptions = {}): Promise<RunningNode[]> {
    const list = [...peers];
    return Promise.all(peers.map(({ id }) => this.start({ ...options, nodeId: id, peers: list })));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#started].map((node) => node.close()));
  }
}

function asPeers(peers: NodeOptions["peers"]): readonly StaticPeer[] {
  return Array.isArray(peers) ? peers.filter((peer) => typeof peer !== "string") : [];
}

/** Runs `body`, then closes the nodes that it started and removes their data. */
export function withNodes(body: (nodes: TestNodes) => Promise<void>): Promise<void> {
  return withDirectory(async (directory) => {
    const nodes = new TestNodes(directory);
    try {
      await body(nodes);
    } finally {
      await nodes.close();
    }
  });
}
