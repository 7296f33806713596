/** What the suites of scripts/suite.mjs share: a cluster of processes, reporting and the exit code. */
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import {
  type ClusterNode,
  ProcessCluster,
  waitUntil,
  withTemporaryDirectory,
} from "@titan/testkit";

/** Suites run in the package's directory. */
export const SERVER = resolve("bin", "titan-node.js");
export const SEED_FLAG = {
  type: "string",
  default: process.env["TITAN_SEED"] ?? String(Date.now() % 2 ** 31),
} as const;

const START_TIMEOUT_MS = 120_000;
const OUTPUT_TAIL = 4_000;

interface ClusterShape {
  readonly nodes: number;
  readonly shards: number | string;
  readonly isProxied?: boolean;
  /** With `even`, a fault on any node strikes a leader. @default "load" */
  readonly placement?: string;
  /** Further flags of every node. */
  readonly args?: readonly string[];
  /** @default "warn", or "info" with `verbose` */
  readonly logLevel?: string;
  /** Prints the nodes' logs at the end. */
  readonly verbose?: boolean;
}

/** Odd seeds spread the leaders evenly. */
export function placementOf(seed: string): string {
  return Number(seed) % 2 === 1 ? "even" : "load";
}

export function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

export function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} (${describe(error.cause)})`;
}

export function within<T>(promise: Promise<T>, ms: number, what: string): Promise<T> {
  const late = sleep(ms, undefined, { ref: false }).then(() => {
    throw new Error(`timed out after ${ms} ms waiting for ${what}`);
  });
  return Promise.race([promise, late]);
}

/** Runs `work` on a new cluster, and then destroys it. A failure prints the end of each log. */
export function withCluster<T>(
  {
    shards,
    verbose = false,
    logLevel = verbose ? "info" : "warn",
    placement = "load",
    ...shape
  }: ClusterShape,
  work: (cluster: ProcessCluster) => Promise<T>,
): Promise<T> {
  return withTemporaryDirectory("titan-suite", async (directory) => {
    const args = ["--shards", String(shards), "--log-level", logLevel];
    args.push(...(shape.args ?? []));
    args.push("--leader-placement", placement);
    const cluster = await ProcessCluster.start({ ...shape, script: SERVER, directory, args });
    try {
      await within(cluster.listening(), START_TIMEOUT_MS, "the nodes to serve");
      return await work(cluster);
    } catch (error) {
      for (const node of cluster.nodes)
        say(`${node.id}: ${node.process.output.slice(-OUTPUT_TAIL)}`);
      throw error;
    } finally {
      if (verbose) for (const node of cluster.nodes) say(node.process.output);
      await cluster.close();
    }
  });
}

/** A client that talks to one node only, and so stays on its side of a partition. */
export function clientOf({ address }: ClusterNode): TitanClient {
  return new TitanClient({ endpoints: [address], discovery: false, timeoutMs: 30_000 });
}

/** Waits until the client's node knows a quorum keyspace, and is connected to all other nodes. */
export async function untilKeyspace(client: TitanClient, keyspace: string): Promise<void> {
  const isReady = async () => {
    await client.keyspace(keyspace).get("ready", { consistency: "all" });
    return (await client.status()).cluster?.nodes.every(({ reachable }) => reachable);
  };
  await waitUntil(isReady, { what: `the keyspace ${keyspace}` });
}

/** Removes all network faults, and resumes or restarts every node. */
export function heal(cluster: ProcessCluster): void {
  cluster.network.heal();
  for (const { process } of cluster.nodes) {
    if (process.isStopped) process.resume();
    if (!process.isRunning) process.start();
  }
}

export function crashesOf(cluster: ProcessCluster): string[] {
  return cluster.nodes.flatMap(({ id, process: { unexpectedEnding: end, output } }) =>
    end ? [`${id} exited with ${end.signal ?? end.code}\n${output.slice(-OUTPUT_TAIL)}`] : [],
  );
}

/** Exits with 0 and prints `success` if `run` finds no problem. */
export async function runSuite(
  { success, seed }: { readonly success: string; readonly seed?: string },
  run: () => Promise<readonly string[]>,
): Promise<never> {
  // Exiting also ends the nodes.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
  if (seed !== undefined) say(`seed ${seed}`);
  const problems = await run().catch((error: unknown) => [describe(error)]);
  for (const problem of problems) say(problem);
  const failure = seed === undefined ? "FAILED" : `FAILED with --seed ${seed}`;
  say(problems.length === 0 ? success : failure);
  process.exit(problems.length === 0 ? 0 : 1);
}
