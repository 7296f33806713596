/** Clients add and remove unique elements of shared sets with `update`, some with retries. */
import type { TitanClient } from "@titan/client";
import { ORSet } from "@titan/versions";
import type { SimClient } from "../cluster/sim-client.js";
import type { Workload } from "../workloads/workload.js";
import { checkRead, UNANSWERED, type Write } from "./causal-history.js";
import { isDurable, KEYSPACE, LEVELS } from "./guarantees.js";

function setsOf(sdk: TitanClient) {
  return sdk.quorum<ORSet<string>>(KEYSPACE, { values: "json", merge: ORSet.merge });
}

/** An addition is recorded as a put that replaces nothing, and a removal as a delete of one value. */
async function change(client: SimClient, key: string, writes: Write[]): Promise<void> {
  const { random, process, nowMs: startMs } = client;
  const value = random.chance(0.3) ? undefined : client.unique();
  const level = random.pick(LEVELS);
  const seen: string[] = [];
  const write: Write = { value, seen, level, ttlMs: undefined, startMs, ...UNANSWERED };
  writes.push(write);
  const ports = { now: () => process.machine.wallMs(), random: () => random.between(0, 1) };
  const apply = (set: ORSet<string> | undefined): ORSet<string> => {
    if (value !== undefined) return ORSet.add(set, value, ports);
    seen.splice(0, 1, ...ORSet.values(set).slice(0, 1));
    return ORSet.remove(set, seen[0] ?? "", ports);
  };
  const options = { consistency: level, retryUnknown: random.chance(0.5) };
  const what = `update ${key} at ${level}: ${value === undefined ? "remove" : `add ${value}`}`;
  const { outcome } = await client.call(what, async (sdk, limits) => {
    await setsOf(sdk).update(key, apply, { ...limits, ...options });
    return seen;
  });
  write.isRefused = outcome === "not-applied";
  if (outcome === "ok") write.ackMs = client.nowMs;
}

export const sets: Workload = (cluster) => {
  const keys = ["set/a", "set/b", "set/c"].map((key) => ({ key, writes: [] as Write[] }));
  for (const client of cluster.clients) {
    client.repeat(() => {
      const { key, writes } = client.random.pick(keys);
      return change(client, key, writes);
    });
  }
  return async (checker) => {
    for (const { key, writes } of keys) {
      const { value } = await checker.retryUntilOk(`get ${key}`, (sdk) =>
        setsOf(sdk).get(key, { consistency: "one" }),
      );
      const [problem] = checkRead(writes, {
        values: ORSet.values(value),
        reflects: (write) => isDurable(cluster, write),
        hadToFind: () => false,
        mayHaveExpired: () => false,
      });
      if (problem !== undefined) checker.fail(problem[0], `${key}: ${problem[1]}`);
    }
  };
};
