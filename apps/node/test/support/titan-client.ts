/** @titan/client against a node in this process. */

import { type ClientOptions, isClientError, TitanClient } from "@titan/client";
import { freeAddress } from "@titan/testkit";
import { type NodeOptions, startNode } from "../../src/index.js";
import { withDirectory } from "./test-node.js";

type MoreOptions = Omit<ClientOptions, "endpoints" | "values" | "keys">;

/** A node that can be stopped in an orderly way and started again at the same address, and its client. */
export interface TitanRig {
  readonly client: TitanClient;
  readonly address: string;
  /** Creates another client of the node with other options. It is closed with the rig. */
  readonly connect: (options: MoreOptions) => TitanClient;
  readonly restart: () => Promise<void>;
}

/** Runs `body` with a node that by default does not sync, and a client with a long timeout. */
export async function withTitan(
  body: (rig: TitanRig) => Promise<void>,
  options: NodeOptions = {},
): Promise<void> {
  await withDirectory(async (dataDir) => {
    const settings = {
      dataDir,
      shards: 16,
      sync: "never" as const,
      shutdownTimeout: "5s",
      raftAddr: await freeAddress(),
      ...options,
      grpcAddr: await freeAddress(),
    };
    let node = await startNode(settings);
    const { address } = node;
    const clients: TitanClient[] = [];
    const connect = (more: MoreOptions): TitanClient => {
      const client = new TitanClient({ endpoints: [address], timeoutMs: 25_000, ...more });
      clients.push(client);
      return client;
    };
    const restart = async (): Promise<void> => {
      await node.close();
      node = await startNode(settings);
    };
    try {
      await body({ client: connect({}), address, connect, restart });
    } finally {
      await Promise.all(clients.map((client) => client.close()));
      await node.close();
    }
  });
}

/** What is known about whether a write took effect. */
export type Outcome = "applied" | "not-applied" | "unknown";

/** Awaits a write and returns its outcome. Errors other than client errors are rethrown. */
export async function outcomeOf(write: Promise<unknown>): Promise<Outcome> {
  try {
    await write;
    return "applied";
  } catch (error) {
    if (isClientError(error)) return error.outcome;
    throw error;
  }
}
