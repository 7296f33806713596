/**
 * A scripted scenario in which keys expire around the time that a partitioned node reboots. It covers
 * both Raft and quorum keyspaces.
 */
import type { SimClient } from "../cluster/sim-client.js";
import type { SimNode } from "../cluster/sim-node.js";
import { HOUR_MS, KEYSPACE } from "./guarantees.js";
import type { Stage } from "./stage.js";

const TTL_MS = 4_000;
/** Raft keyspaces are read from one replica too. */
const READS = {
  default: { consistency: "stale" },
  [KEYSPACE]: { consistency: "one" },
} as const;

/** @returns for each get and scan that was answered, whether it found the key */
async function look(client: SimClient, keyspace: string, key: string): Promise<boolean[]> {
  const options = READS[keyspace as keyof typeof READS];
  const results = [
    await client.call(`has ${key} in ${keyspace}`, (sdk) =>
      sdk.keyspace(keyspace).has(key, options),
    ),
    await client.call(`scan ${key} in ${keyspace}`, async (sdk) => {
      const found = [];
      for await (const entry of sdk.keyspace(keyspace).entries({ ...options, prefix: key }))
        found.push(entry);
      return found.length > 0;
    }),
  ];
  return results.flatMap((result) => (result.outcome === "ok" ? [result.answer] : []));
}

/** @param mustAnswer whether the node knows that the key has expired */
function expectExpired(
  stage: Stage,
  node: SimNode,
  keyspace: string,
  key: string,
  mustAnswer: boolean,
) {
  return stage.at(node, async (client) => {
    const answers = await look(client, keyspace, key);
    if (answers.includes(true)) client.fail("stays expired", `${key} is present in ${keyspace}`);
    if (mustAnswer && answers.length < 2) client.fail("serves", `${key} could not be read`);
  });
}

async function rebootAlone(stage: Stage, keyspace: string, wallOffsetMs: number): Promise<void> {
  const { time, world } = stage.cluster;
  const [other, node] = [stage.holder(0), stage.holder(-1)];
  const [seen, unseen] = [`seen ${wallOffsetMs}`, `unseen ${wallOffsetMs}`];
  await stage.at(node, (client) =>
    client.retryUntilOk("put", async (sdk) => {
      await sdk.keyspace(keyspace).put(seen, "", { ttlMs: TTL_MS });
      await sdk.keyspace(keyspace).put(unseen, "", { ttlMs: 3 * TTL_MS });
    }),
  );
  // A Raft replica stores its changes a second late.
  await world.sleep(TTL_MS / 2);
  await stage.isolated(node, async () => {
    await world.sleep(TTL_MS);
    await expectExpired(stage, node, keyspace, seen, true);
    await node.restart("power cut", async () => {
      await world.sleep(2 * TTL_MS);
      await expectExpired(stage, other, keyspace, unseen, true);
      time.setWallClock(node.machine, wallOffsetMs);
    });
    await stage.until("the node serves", () => node.running !== undefined);
    await expectExpired(stage, node, keyspace, seen, true);
    // With a clock that was set back, nothing tells the node how long it was off.
    if (wallOffsetMs >= 0) await expectExpired(stage, node, keyspace, unseen, false);
  });
  time.setWallClock(node.machine, 0);
  await world.sleep(12_000);
}

export async function expiryAcrossReboots(stage: Stage): Promise<void> {
  for (const keyspace of Object.keys(READS).toReversed())
    for (const hours of [0, -5]) await rebootAlone(stage, keyspace, hours * HOUR_MS);
}
