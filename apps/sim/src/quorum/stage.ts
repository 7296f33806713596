/** Helpers for the scripted scenarios in `scripts.ts`. */
import type { TitanClient } from "@titan/client";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import type { Level } from "./causal-history.js";
import { isolate } from "./faults.js";
import { KEYSPACE } from "./guarantees.js";
import { runClient } from "./phases.js";

const STEP_WITHIN_MS = 120_000;

export class Stage {
  readonly cluster: SimCluster;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  /** Returns the node that has the replica at index `at` of the cluster's only shard. */
  holder(at: number): SimNode {
    const { nodes, replicas } = this.cluster;
    const number = replicas.map?.shards[0]?.replicas.at(at);
    return nodes.find(({ raft }) => raft?.nodeId === number) as SimNode;
  }

  /** Runs a client that talks only to `node`. */
  at(node: SimNode, task: (client: SimClient) => Promise<unknown>): Promise<void> {
    const client = SimClient.at(node);
    return runClient(client, () => task(client));
  }

  /** Writes the test key through `node`, or deletes it if `value` is undefined. */
  write(node: SimNode, value: string | undefined, consistency: Level): Promise<void> {
    const write = (sdk: TitanClient): Promise<unknown> =>
      value === undefined
        ? sdk.keyspace(KEYSPACE).delete("k", { consistency })
        : sdk.keyspace(KEYSPACE).put("k", value, { consistency });
    return this.at(node, (client) => client.retryUntilOk(`write ${value ?? "a delete"}`, write));
  }

  expect(node: SimNode, value: string | undefined): Promise<void> {
    return this.at(node, async (client) => {
      const found = await client.retryUntilOk("get", (sdk) =>
        sdk.keyspace(KEYSPACE).get("k", { consistency: "all" }),
      );
      if (found === value) return;
      if (value === undefined) client.fail("nothing revived", `${found} was deleted`);
      else client.fail("nothing lost", `${value} was acknowledged, but a read found ${found}`);
    });
  }

  /** Fails the run on timeout, since a script that misses its situation would check nothing. */
  async until(what: string, isDone: () => boolean): Promise<void> {
    if (isDone() || (await this.cluster.until(isDone, STEP_WITHIN_MS))) return;
    this.cluster.world.fail("script", `it never happened that ${what}`);
  }

  isolated(node: SimNode, last: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    const report = (what: string): void => cluster.world.note("FAULT", what);
    return isolate({ cluster, random: cluster.world.random, node, last, report });
  }
}
