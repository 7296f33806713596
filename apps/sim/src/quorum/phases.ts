/** The steps that a quorum run adds before and after the faults. */
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { isolate } from "./faults.js";
import { HOUR_MS, KEYSPACE } from "./guarantees.js";

const REPAIR_WITHIN_MS = 60_000;

export async function runClient(client: SimClient, task: () => Promise<unknown>): Promise<void> {
  client.run(() => task().then(() => client.close()));
  await client.cluster.until(() => !client.isBusy);
}

export function createKeyspace(cluster: SimCluster, sloppy: boolean): Promise<void> {
  const operator = new SimClient(cluster, "operator");
  return runClient(operator, () =>
    operator.retryUntilOk("create the keyspace", (sdk) =>
      sdk.admin.createKeyspace(KEYSPACE, { quorum: { sloppy } }),
    ),
  );
}

/**
 * Waits for background repair. No client reads meanwhile, so read repair cannot hide its failure.
 */
export async function awaitRepair(cluster: SimCluster): Promise<void> {
  await cluster.until(() => cluster.quorum.unrepaired() === undefined, REPAIR_WITHIN_MS);
  const problem = cluster.quorum.unrepaired();
  if (problem === undefined) return;
  cluster.world.fail(problem[0], `${REPAIR_WITHIN_MS / 1_000} s after healing, ${problem[1]}`);
}

/** A replica that reboots without reaching any other node must serve at `one`, and not trust its clock. */
export async function checkLoneNode(cluster: SimCluster): Promise<void> {
  const { nodes, replicas, time, world } = cluster;
  if (nodes.length > (replicas.map?.replicationFactor ?? 0)) return;
  // A store that the reboot finds damaged refuses reads until the others have refilled it.
  const node = world.random.pick(nodes.filter((one) => one !== cluster.victim));
  const client = SimClient.at(node);
  const options = { consistency: "one" } as const;
  const writer = new SimClient(cluster, "writer");
  await runClient(writer, () =>
    writer.retryUntilOk("put for an hour and for a day", async (sdk) => {
      await sdk.keyspace(KEYSPACE).put("hour", "", { consistency: "all", ttlMs: HOUR_MS });
      await sdk.keyspace(KEYSPACE).put("day", "", { consistency: "all", ttlMs: 24 * HOUR_MS });
    }),
  );
  const last = async (): Promise<void> => {
    await node.restart("power cut", async () => time.setWallClock(node.machine, 5 * HOUR_MS));
    await runClient(client, async () => {
      await client.retryUntilOk("put alone", (sdk) =>
        sdk.keyspace(KEYSPACE).put("alone", "yes", options),
      );
      const value = await client.retryUntilOk("get alone", (sdk) =>
        sdk.keyspace(KEYSPACE).get("alone", options),
      );
      if (value !== "yes") client.fail("nothing lost", "a lone node does not return its own write");
      const isKept = await client.retryUntilOk("has day", (sdk) =>
        sdk.keyspace(KEYSPACE).has("day", options),
      );
      // The node cannot tell a wrong clock from five hours without power, so it may refuse this.
      const hour = await client.call("has hour", (sdk) =>
        sdk.keyspace(KEYSPACE).has("hour", options),
      );
      const isEarly = !isKept || (hour.outcome === "ok" && !hour.answer);
      if (isEarly && time.toleranceMs < Infinity)
        client.fail("not early", "a lone node expired a value by its wall clock");
    });
  };
  const report = (): void => cluster.count("quorum: lone nodes checked");
  await isolate({ cluster, random: world.random, node, last, report });
}
