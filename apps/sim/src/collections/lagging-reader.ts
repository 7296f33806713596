/**
 * Makes a client read from a node that has missed entire transactions, by blocking the link from one
 * shard leader to that node. Random faults rarely test this case, because a node that has received
 * even a transaction's lock repeats its read.
 */
import { FIRST_SHARD_GROUP } from "../cluster/replica-checker.js";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimNode } from "../cluster/sim-node.js";

const WRITES = 3;

/**
 * Reads after the writes. Often a second read starts before them, and is paused at a *read barrier*,
 * where a replica catches up with its leader. `write` and `read` must choose their node before their
 * first `await`.
 */
export async function readWhileLagging(
  client: SimClient,
  write: () => Promise<void>,
  read: () => Promise<void>,
): Promise<void> {
  const { cluster, random } = client;
  const { world, members, shardTags, scenario } = cluster;
  const group = FIRST_SHARD_GROUP + random.nextInt(shardTags.length);
  const leader = members.find(({ raft }) => raft?.group(group)?.role === "leader");
  const others = members.filter((node) => node !== leader);
  if (leader === undefined || others.length < 2) return;
  const reader = random.pick(others);
  const writer = random.pick(others.filter((node) => node !== reader));
  const at = (node: SimNode, call: () => Promise<void>): Promise<void> => {
    client.chooseAddress = () => node.address;
    return call();
  };
  const pause = (): Promise<void> => client.sleep(6 * scenario.latencyMs + 2);

  // This opens the collection, and brings the reader up to date.
  await at(reader, read);
  const held: (() => void)[] = [];
  let early: Promise<void> | undefined;
  if (random.chance(0.6)) {
    let skipped = random.nextInt(2);
    cluster.onBarrier = (node, pass) => node === reader && skipped-- === 0 && held.push(pass) > 0;
    early = at(reader, read);
    await pause();
    cluster.onBarrier = undefined;
  }
  const link = world.network.link(leader.machine, reader.machine);
  link.cuts += 1;
  for (let count = 0; count < WRITES; count++) await at(writer, write);
  for (const pass of held) pass();
  const late = at(reader, read);
  await pause();
  link.cuts -= 1;
  world.network.retransmit();
  await Promise.all([early, late]);
  client.chooseAddress = () => undefined;
  cluster.count("collections: reads at a lagging node");
}
