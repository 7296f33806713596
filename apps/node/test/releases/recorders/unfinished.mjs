/**
 * Interrupted work: the backups `current` and `stale` of the node `source`, and a restore of its
 * complete backup `whole` into the node `target`. From 0.9.0, `target` also has copies of that
 * state: the backup `during`, the continuous backup `feed`, and a `standby`.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { writeStandbyOf } from "./standby.mjs";

const ENTRIES = Array.from({ length: 64 }, (_, at) => ({ key: `key/${at}`, value: `value ${at}` }));

function interrupt({ phase }) {
  if (phase !== "verify") throw new Error("interrupted");
}

/** @param {import("./release.mjs").Release} release */
export async function recordUnfinished(release, folder) {
  const { backup, restore } = await release.load("client/dist/backup");
  const onNode = async (id, shards, work) => {
    const { node, endpoints } = await release.startAlone(folder, id, [`--shards=${shards}`]);
    const client = await release.connect(endpoints);
    await work(client);
    await client.close();
    await node.terminate();
  };
  const [whole, options] = [join(folder, "whole"), { onProgress: interrupt }];
  // Each shard becomes one batch, and a restore sends only four batches at once.
  await onNode("source", 8, async (client) => {
    await Promise.all(ENTRIES.map(({ key, value }) => client.put(key, value)));
    await backup(client, whole);
    await assert.rejects(backup(client, join(folder, "current"), options), /interrupted/);
    const stale = { ...options, stale: true };
    await assert.rejects(backup(client, join(folder, "stale"), stale), /interrupted/);
  });
  await onNode("target", 2, async (client) => {
    await assert.rejects(restore(client, whole, options), /interrupted/);
    if (!release.isFrom("0.9.0")) return;
    await backup(client, join(folder, "during"));
    await writeStandbyOf(release, client, folder);
  });
  return { entries: ENTRIES };
}
