/**
 * Overloads real nodes with new keys, large values and reads, and checks that their peak resident
 * memory stays below `--max-memory`, also while they recover from a kill. Needs Linux.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { isClientError, type TitanClient } from "@titan/client";
import type { ProcessCluster } from "@titan/testkit";
import { clientOf, crashesOf, runSuite, say, withCluster } from "../support/process-suite.js";

const { values: flags } = parseArgs({
  options: {
    mebibytes: { type: "string", default: "384" },
    index: { type: "string", default: "disk" },
    nodes: { type: "string", default: "1" },
    // Of each of the two loads.
    seconds: { type: "string", default: "15" },
    quorum: { type: "boolean", default: false },
  },
});

const MIB = 1024 * 1024;
const LOADS = [
  { name: "small", writers: 32, keys: 200, value: "v".repeat(100) },
  { name: "large", writers: 128, keys: 1, value: "v".repeat(256 * 1024) },
];

/** @returns the last key of each acknowledged batch */
async function overload(client: TitanClient, load: (typeof LOADS)[number]): Promise<string[]> {
  const { name, writers, keys, value } = load;
  const space = client.keyspace("load");
  const endMs = performance.now() + 1000 * Number(flags.seconds);
  const written: string[] = [];
  let next = 0;
  let failed = 0;
  const write = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const tag = `{${name}${Math.imul(next++, 0x9e3779b1) >>> 0}}`;
      const puts = Array.from({ length: keys }, (_, at) => ({
        type: "put" as const,
        key: tag + at,
        value,
      }));
      try {
        await space.batch(puts, { allowNonAtomic: true });
        written.push(tag + (keys - 1));
        assert.ok((await space.get(written[written.length >> 1] ?? "")) === value);
      } catch (error) {
        if (!isClientError(error)) throw error;
        if (failed++ === 0) say(error.message);
      }
    }
  };
  const report = async (): Promise<void> => {
    while (performance.now() < endMs) {
      await sleep(2_000);
      const { residentBytes = 0, memory } = (await client.status()).activity ?? {};
      const rate = Math.round((memory?.writeBytesPerSecond ?? 0) / MIB) || "unlimited";
      say(
        `${name}: ${written.length * keys} keys, ${failed} calls failed, ${Math.round(residentBytes / MIB)} MiB, caches ${memory?.cachePercent}%, ${rate} MiB/s`,
      );
    }
  };
  await Promise.all([report(), ...Array.from({ length: writers }, write)]);
  const seconds = Number(flags.seconds) + (performance.now() - endMs) / 1000;
  say(`${name}: ${written.length * keys} keys in ${seconds.toFixed(1)} s, ${failed} calls failed`);
  return written;
}

function checkPeaks({ nodes }: ProcessCluster, when: string): string[] {
  return nodes.flatMap(({ id, process: { pid } }) => {
    const kibibytes = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    const peak = Math.ceil(Number(kibibytes) / 1024);
    say(`${id} ${when}: peak ${peak} of ${flags.mebibytes} MiB`);
    return peak <= Number(flags.mebibytes) ? [] : `${id} exceeded its limit ${when}`;
  });
}

const args = ["--max-memory", `${flags.mebibytes}MiB`, "--index", flags.index];
await runSuite({ success: "every node stayed within its limit" }, () =>
  withCluster({ nodes: Number(flags.nodes), shards: 16, args }, async (cluster) => {
    assert.ok(cluster.nodes[0]);
    await using client = clientOf(cluster.nodes[0]);
    await client.admin.createKeyspace("load", flags.quorum ? { quorum: {} } : {});
    const samples = new Map<string, string>();
    // One of three nodes misses the first load, and catches up during the second.
    const absent = cluster.nodes[2]?.process;
    await absent?.kill();
    for (const load of LOADS) {
      for (const key of (await overload(client, load)).slice(-100)) samples.set(key, load.value);
      if (load === LOADS[0]) absent?.start();
    }
    const problems = checkPeaks(cluster, "under load");
    for (const { process } of cluster.nodes) await process.kill().then(() => process.start());
    await cluster.listening();
    for (const [key, value] of samples)
      assert.ok((await client.keyspace("load").get(key)) === value, `${key} was lost`);
    return [...problems, ...checkPeaks(cluster, "after a kill"), ...crashesOf(cluster)];
  }),
);
