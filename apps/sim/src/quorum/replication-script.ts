/** The script in which the replication factor is lowered. */
import type { SimNode } from "../cluster/sim-node.js";
import { hasReplicas, setFactor } from "../replication.js";
import { KEYSPACE } from "./guarantees.js";
import type { Stage } from "./stage.js";

/**
 * Writes one key to each possible majority of five replicas. After the replication factor returns
 * to 3, every majority must find all keys, without anti-entropy, hints, read repair or handovers.
 */
export async function lowerFactor(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const { nodes, quorum } = cluster;
  const holders = () => [0, 1, 2, 3, 4].map((at) => stage.holder(at)).filter(Boolean);
  await setFactor(cluster, 5);
  await stage.until("the shard had five replicas", () => hasReplicas(cluster, 5));

  let storing: readonly SimNode[] = [];
  let silent: SimNode | undefined;
  quorum.intercept = ({ from, to, method, body, send }) => {
    const isStore = method === "quorumStore" && !storing.includes(to as SimNode);
    const isRepair = body.includes('"hashes"') || !holders().includes(from);
    const isTransfer = method === "quorumRepair" && body.includes('"task"');
    return send({ isLost: to === silent || isStore || (isRepair && !isTransfer) });
  };
  const keys: string[] = [];
  for (const [at, first] of nodes.entries()) {
    for (const second of nodes.slice(at + 1)) {
      const key = `without ${first.id} and ${second.id}`;
      storing = nodes.filter((node) => node !== first && node !== second);
      await stage.at(storing[0] as SimNode, (client) =>
        client.retryUntilOk(`put ${key}`, (sdk) => sdk.keyspace(KEYSPACE).put(key, "v")),
      );
      keys.push(key);
    }
  }
  storing = [];

  await setFactor(cluster, 3);
  await stage.until("the shard had three replicas", () => hasReplicas(cluster, 3));
  for (const at of [0, 1, 2]) {
    silent = stage.holder(at);
    await stage.at(stage.holder((at + 1) % 3), async (client) => {
      for (const key of keys) {
        const isFound = await client.retryUntilOk(`has ${key}`, (sdk) =>
          sdk.keyspace(KEYSPACE).has(key),
        );
        if (!isFound) client.fail("nothing lost", `a majority lacks the key "${key}"`);
      }
    });
  }
  quorum.intercept = ({ send }) => send();
}
