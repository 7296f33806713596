/**
 * Backs up three nodes under load, fully and then incrementally, and destroys them. The backups are
 * restored to five nodes with a different number of shards. Every key must match the writers' own
 * record at the revisions in the manifest.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { TitanClient } from "@titan/client";
import { backup, readBackup, restore } from "@titan/client/backup";
import { waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { phase } from "../harness/load.js";
import { readFlags, runSuite, say } from "../harness/suite.js";
import { withTrial } from "../harness/trial.js";
import { BatchWriter } from "./batch-writer.js";

// The rate is in batches per second, or Infinity.
const flags = readFlags({ megabytes: 1024, "value-bytes": 4096, writers: 16, rate: 100 });

// With a small heap and many large buffers, V8 would run a full collection every few pages.
setFlagsFromString("--heap-growing-percent=300");

const MIB = 1024 * 1024;
const timeoutMs = 120_000;
const encryptionKey = randomBytes(32);

/**
 * Runs `work` with a client of a new cluster, then kills the nodes and removes their directories.
 */
function withClient<Result>(
  shape: { readonly nodes: number; readonly shards: number },
  work: (client: TitanClient<Uint8Array>) => Promise<Result>,
): Promise<Result> {
  return withTrial({ ...flags, ...shape }, (trial) =>
    work(trial.connect({ exactlyOnce: true, timeoutMs }).view({ values: "bytes" })),
  );
}

async function takeBackups(client: TitanClient<Uint8Array>, paths: readonly [string, string]) {
  const writer = new BatchWriter(client, flags.megabytes * MIB, flags["value-bytes"], flags.seed);
  await phase(`fill 3 nodes, 8 shards with ${flags.megabytes} MiB`, () => writer.fill());
  // Backups use a separate connection, as an operator's would, so that the load does not saturate
  // it.
  await using operator = new TitanClient({ endpoints: [(await client.status()).endpoint] });
  const take = async (name: string, path: string, base?: string) => {
    const enough = writer.writes.length + 50;
    await waitUntil(() => writer.writes.length >= enough, { what: "the load" });
    const before = writer.writes.length;
    const options = { encryptionKey, base, timeoutMs };
    const manifest = await phase(name, () => backup(operator, path, options));
    const { keys, changed, moment } = manifest;
    const { size } = await stat(join(path, "data.titan"));
    say(
      `  ${keys} keys, ${changed} values, ${(size / MIB).toFixed(1)} MiB; shards pinned within ` +
        `${Date.parse(moment.to) - Date.parse(moment.from)} ms; ` +
        `${writer.writes.length - before} batches written meanwhile`,
    );
    return manifest;
  };
  const takeBoth = async () => ({
    writer,
    full: await take("full backup", paths[0]),
    incremental: await take("incremental backup", paths[1], paths[0]),
  });
  return await writer.underLoad(flags.writers, takeBoth, flags.rate);
}

async function run(directory: string): Promise<void> {
  const paths = [join(directory, "full"), join(directory, "incremental")] as const;
  const { writer, full, incremental } = await withClient({ nodes: 3, shards: 8 }, (client) =>
    takeBackups(client, paths),
  );
  await phase("compare the full backup with the record of writes", () =>
    writer.compare(full, readBackup(paths[0], { encryptionKey })),
  );
  await withClient({ nodes: 5, shards: 5 }, async (client) => {
    const { keys } = await phase("verify and restore to 5 nodes, 5 shards", () =>
      restore(client, paths, { encryptionKey, timeoutMs }),
    );
    assert.equal(keys, incremental.keys);
    await phase("compare the cluster with the manifest and the record of writes", () =>
      writer.compare(incremental, client.entries()),
    );
    const peakMib = Math.round(process.resourceUsage().maxRSS / 1024);
    say(`all ${keys} keys are equal; this process used ${peakMib} MiB at most`);
  });
}

await runSuite({ success: "Everything was restored.", seed: flags.seed }, () =>
  withTemporaryDirectory("titan-backups", run),
);
