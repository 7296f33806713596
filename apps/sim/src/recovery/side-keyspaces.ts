/**
 * A workload for recovery simulations that writes to two *side keyspaces*: `cache`, with keys that
 * expire quickly, and the quorum keyspace `carts`. At the end, the recovered cluster must have the same
 * keys in them as the original (primary) cluster.
 */
import { isDeepStrictEqual } from "node:util";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Workload } from "../workloads/workload.js";
import type { SideKeyspace } from "./plan.js";

/** A TTL that never runs out, because it exceeds every simulated clock error. */
const LONG_TTL_MS = 1e12;
const BRIEF = "brief";
/** A write that has timed out may still be on its way for this long after the faults. */
const IN_FLIGHT_MS = 3_000;
const lastFailureMs = new WeakMap<SimCluster, number>();
const finalKeys = new WeakMap<SimCluster, readonly string[]>();

async function readAll(client: SimClient, primary: SimCluster): Promise<string[]> {
  const lines: string[] = [];
  for (const name of primary.scenario.recovery?.keyspaces ?? []) {
    const options = name === "carts" ? ({ consistency: "all" } as const) : {};
    for await (const { key, value, ttlMs } of client.sdk.keyspace(name).entries(options))
      lines.push(`${name}/${key}=${value}${ttlMs === undefined ? "" : " with a TTL"}`);
  }
  return lines.sort();
}

async function write(client: SimClient, name: SideKeyspace): Promise<void> {
  const { random } = client;
  const key = random.pick(["a", "b", "c", name === "cache" ? BRIEF : "d"]);
  const ttlMs = key === BRIEF ? random.pick([200, 1_500]) : random.pick([undefined, LONG_TTL_MS]);
  const value = random.chance(0.8) && client.unique();
  await client.call<unknown>(`set ${name}/${key} to ${value} for ${ttlMs} ms`, (sdk, options) => {
    const keyspace = sdk.keyspace(name);
    const sent = value
      ? keyspace.put(key, value, { ...options, ttlMs })
      : keyspace.delete(key, options);
    sent.catch(() => lastFailureMs.set(client.cluster, client.nowMs));
    return sent;
  });
}

export const keyspaces: Workload = (cluster) => {
  const { scenario, clients, world } = cluster;
  for (const name of scenario.recovery?.keyspaces ?? []) {
    const client = world.random.pick(clients);
    for (const atMs of scenario.burstsMs)
      client.run(() => client.burst(atMs, 2, () => write(client, name)));
  }
  return async (checker) => {
    const waitMs = (lastFailureMs.get(cluster) ?? -Infinity) + IN_FLIGHT_MS - checker.nowMs;
    if (waitMs > 0) await checker.sleep(waitMs);
    const lines = await checker.retryUntilOk("read the keyspaces", () => readAll(checker, cluster));
    const lasting = lines.filter((line) => !line.includes(BRIEF));
    finalKeys.set(cluster, lasting);
  };
};

/** Checks that the cluster of `reader` reaches the primary's final keys, without the expired ones. */
export async function checkSideKeys(
  primary: SimCluster,
  reader: SimClient,
  withinMs: number,
): Promise<void> {
  const expected = finalKeys.get(primary);
  if (expected === undefined) return;
  for (const endMs = reader.nowMs + withinMs; ; await reader.sleep(3_000)) {
    const found = await reader.retryUntilOk("read the keyspaces", () => readAll(reader, primary));
    if (isDeepStrictEqual(found, expected)) break;
    if (reader.nowMs > endMs)
      reader.fail("all keyspaces", `[${found.join()}] is not [${expected.join()}]`);
  }
  for (const name of primary.scenario.recovery?.keyspaces ?? [])
    primary.count(`checked: copies of ${name}`);
}
