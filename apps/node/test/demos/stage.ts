/** What the demos share: three server processes, a client for each, and checked output. */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { ClientError, type TitanClient } from "@titan/client";
import { type ClusterNode, type ProcessCluster, waitUntil } from "@titan/testkit";
import { ORSet } from "@titan/versions";
import { say } from "../harness/suite.js";
import { untilKeyspace, withTrial } from "../harness/trial.js";

export const KEYSPACE = "shop";
const WAIT_MS = 60_000;

export interface DemoNode extends ClusterNode {
  /** A client that talks only to this node. */
  readonly client: TitanClient;
}

interface Stage {
  readonly nodes: readonly [DemoNode, DemoNode, DemoNode];
  /** Controls the network between the nodes, which it numbers from 0. */
  readonly network: ProcessCluster["network"];
}

export interface Demo {
  readonly title: string;
  run(stage: Stage): Promise<void>;
}

/** Prints a result. @throws AssertionError unless it is the expected one */
export function show(label: string, actual: unknown, expected: unknown): void {
  say(`  ${label}: ${inspect(actual)}`);
  assert.deepEqual(actual, expected);
}

/** As `show`, for a result that takes time to appear. */
export async function showEventually(
  label: string,
  read: () => Promise<unknown>,
  expected: unknown,
): Promise<void> {
  const check = async () => {
    assert.deepEqual(await read(), expected);
    return true;
  };
  await waitUntil(check, { what: label, timeoutMs: WAIT_MS });
  say(`  ${label}: ${inspect(expected)}`);
}

/** "ok", or the code with which a call failed. */
export async function resultOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (error) {
    if (error instanceof ClientError) return error.reason ?? error.code;
    throw error;
  }
}

/** Waits until `titan members` on `observer` would show these states, in the order of the nodes. */
export function showMembers(observer: DemoNode, ...expected: readonly string[]): Promise<void> {
  const read = async () => {
    const { cluster } = await observer.client.status();
    return cluster?.nodes.map(({ nodeId, health }) => `${nodeId} ${health}`);
  };
  const lines = expected.map((health, index) => `node${index + 1} ${health}`);
  return showEventually(`members, as ${observer.id} sees them`, read, lines);
}

/** Runs the demos in order on one cluster. */
export function runDemos(demos: readonly Demo[]): Promise<void> {
  say(`Starting three nodes with the quorum keyspace '${KEYSPACE}' (N = 3, R = 2, W = 2).`);
  // Anti-entropy is postponed, or it might repair the stale replica before a read does.
  const args = ["--probe-interval", "200ms", "--repair-interval", "1h"];
  return withTrial({ nodes: 3, shards: 1, isProxied: true, args }, async (trial) => {
    const { cluster, faults } = trial;
    const clients = trial.connectToEach();
    const [first, second, third] = cluster.nodes.map((node, at) => ({
      ...node,
      client: clients[at]!,
    }));
    assert.ok(first && second && third);
    await first.client.admin.createKeyspace(KEYSPACE, { quorum: true });
    for (const demo of demos) {
      await faults.heal();
      for (const client of clients) await untilKeyspace(client, KEYSPACE);
      say(`\n== ${demo.title} ==`);
      await demo.run({ nodes: [first, second, third], network: cluster.network });
    }
  });
}

export function cartsOf({ client }: DemoNode) {
  return client.quorum<ORSet<string>>(KEYSPACE, { values: "json", merge: ORSet.merge });
}

export function itemsOf(cart: ORSet<string> | undefined): string[] {
  return ORSet.values(cart).toSorted();
}
