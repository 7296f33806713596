/**
 * Three nodes, of which `n3` has kept two replicas that the audit has replaced. While `n3` was down,
 * the continuous backup `feed` got an incomplete base, which a `standby` has loaded.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type * as Store from "@titan/bitcask";
import { waitUntil } from "@titan/testkit";
import { foundCluster } from "./cluster.mjs";
import type { Release } from "./release.mjs";
import { writeStandbyOf } from "./standby.mjs";

/** The directory of each kept replica, and its value in place of `right`. */
const KEPT = { "0.divergent": "wrong", "0.divergent.2": "worse" };

async function falsify(release: Release, shard: string, text: string): Promise<void> {
  const { Bitcask } = await release.load<typeof Store>("bitcask/dist");
  const name = readdirSync(shard).find((one) => one.startsWith("store-"))!;
  await using store = await Bitcask.open(join(shard, name));
  const entries = await Array.fromAsync(store.entries());
  const entry = entries.find(({ value }) => Buffer.from(value).includes("right"));
  assert(entry, "the replica lacks the value");
  const value = Buffer.from(entry.value);
  value.write(text, value.indexOf("right"));
  await store.put(entry.key, value);
}

export async function recordDegraded(release: Release, folder: string): Promise<object> {
  const { nodes, facts } = await foundCluster(release, folder, {
    hosts: Array(3).fill("127.0.0.1"),
    shards: 1,
    lockPort: 11_600 + 10 * release.position,
    moreFlags: ["--audit-interval=500ms"],
  });
  const endpoints = facts.peers.map(({ grpcAddr }) => grpcAddr);
  await using client = await release.connect(endpoints.slice(0, 2), { discovery: false });
  await using third = await release.connect(endpoints.slice(2), { discovery: false });
  const [victim, shards] = [nodes[2]!, join(folder, "n3/shards")];
  const isSound = async () => {
    const { shards, balancer } = (await client.status()).cluster!;
    if (shards[0]?.replicas.length !== 3 || !balancer.activity.includes("in its place"))
      return false;
    return (await third.get("key", { consistency: "stale" })) === "right";
  };
  await client.put("key", "right");
  await waitUntil(isSound, { what: "the replica" });
  for (const [name, text] of Object.entries(KEPT)) {
    await victim.terminate();
    await falsify(release, join(shards, "0"), text);
    victim.start();
    await victim.listening();
    const isReplaced = () => [name, "0"].every((one) => existsSync(join(shards, one)));
    await waitUntil(() => isReplaced() && isSound(), { what: name, timeoutMs: 120_000 });
  }

  await client.admin.createKeyspace("carts", { quorum: { r: 3, w: 1 } });
  await client.quorum("carts").put("cart", "tea", { consistency: "all" });
  await victim.terminate();
  await writeStandbyOf(release, client, folder);
  await Promise.all(nodes.slice(0, 2).map((node) => node.terminate()));
  return { ...facts, kept: KEPT };
}
