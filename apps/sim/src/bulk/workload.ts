/**
 * A workload of `putMany` calls that are large enough for the server's fast path, which handles
 * consecutive puts together as a *run*.
 */
import { Ledger } from "@titan/testkit/history";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { scanAll, type Workload } from "../workloads/workload.js";

const PUTS = 10;

export const bulk: Workload = (cluster) => {
  const ledger = new Ledger();
  const runs = new RunCounter(cluster);
  for (const client of cluster.clients) {
    let keys = newKeys(client, "bulk");
    client.repeat(async () => {
      runs.observe();
      const [own, value] = [keys, client.unique()];
      keys = newKeys(client, "bulk");
      const { outcome } = await client.call(`putMany ${own[0]} = ${value}`, (sdk, options) =>
        sdk.putMany(entriesOf(own, value), options),
      );
      for (const key of own) ledger.record(key, value, outcome);
      // If keys are written again, a put that is applied late or twice brings an old value back.
      if (outcome === "ok" && client.random.chance(0.5)) keys = own;
    });
  }
  return async (checker) => {
    const entries = await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "bulk/"));
    for (const violation of ledger.violations(entries)) checker.fail(...violation);
    if (runs.puts > 0) cluster.count("seeds with runs among the faults");
    runs.observe();
    for (const { address } of cluster.nodes) {
      checker.chooseAddress = () => address;
      await checkOrder(checker);
    }
    if (runs.puts === 0) checker.fail("runs", "no put was proposed in a run");
  };
};

/** Half of the calls use keys of a single shard, so that all their puts can have the same outcome. */
function newKeys(client: SimClient, prefix: string): string[] {
  const name = client.random.chance(0.5) ? `{${client.unique()}}` : client.unique();
  return Array.from({ length: PUTS }, (_, at) => `${prefix}/${name}/${at}`);
}

function entriesOf(keys: readonly string[], value: string): [string, string][] {
  return keys.map((key) => [key, value]);
}

/** A healed cluster retries nothing, so calls take effect in order, also if they are forwarded. */
async function checkOrder(client: SimClient): Promise<void> {
  const keys = newKeys(client, "order");
  const [first, second] = keys as [string, string];
  await client.retryUntilOk("connect", (sdk) => sdk.putMany(entriesOf(keys, "initial")));
  const values = await client.retryUntilOk("put, putMany and put", async (sdk) => {
    // A different timeout keeps the single puts from being merged into the run.
    const alone = { timeoutMs: 4_321 };
    await Promise.all([
      sdk.put(first, "earlier", alone),
      sdk.putMany(entriesOf(keys, "run")),
      sdk.put(second, "later", alone),
    ]);
    return sdk.getMany([first, second], { consistent: false });
  });
  if (values.join() !== "run,later")
    client.fail("puts in order", `${first} and ${second} are ${values.join(" and ")}`);
}

/** Counts the puts that are proposed in runs, to prove that the workload reaches the fast path. */
class RunCounter {
  puts = 0;
  readonly #cluster: SimCluster;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Begins to count in the groups that have been opened since the last call. */
  observe(): void {
    for (const group of this.#cluster.nodes.flatMap(({ raft }) => raft?.groups() ?? [])) {
      if (Object.hasOwn(group, "proposeAll")) continue;
      const proposeAll = group.proposeAll.bind(group);
      group.proposeAll = (commands, options) => {
        const proposed = proposeAll(commands, options);
        void Promise.allSettled(proposed).then((results) => {
          this.puts += results.length;
          for (const { status } of results) this.#cluster.count(`proposals of runs ${status}`);
        });
        return proposed;
      };
    }
  }
}
