import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { diagnose } from "@titan/client/doctor";
import { Consistency } from "@titan/proto";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { bytes, connect } from "../support/test-node.js";
import { firstStoreOf } from "./support/first-store.js";

/** @returns how many values of shard 0 it has changed from "right" to "wrong" */
async function falsify(dataDir: string): Promise<number> {
  const store = await Bitcask.open(await firstStoreOf(dataDir, 0), {
    sync: "always",
  });
  let changed = 0;
  for await (const { key, value } of store.entries({})) {
    const at = Buffer.from(value).indexOf("right");
    if (at < 0) continue;
    const wrong = Buffer.from(value);
    wrong.write("wrong", at);
    await store.put(key, wrong);
    changed += 1;
  }
  await store.close();
  expect(changed).toBeGreaterThan(0);
  return changed;
}

test("the audit finds a modified replica, and replaces it with the majority's data", async () => {
  const found: string[] = [];
  await using cluster = await TestCluster.start({
    shards: 1,
    storage: "temporary",
    auditInterval: "200ms",
    logger: {
      debug: () => undefined,
      info: () => undefined,
      warn: () => undefined,
      error: (_fields, message) => void found.push(message),
    },
  });
  await cluster.client().put("k", "right");
  await cluster.caughtUp();
  const leader = await cluster.leaderOf("k");
  const victim = cluster.nodes.find((id) => id !== leader) ?? "";
  await cluster.stop(victim);

  const changed = await falsify(cluster.dataDir(victim));

  await cluster.start(victim);
  const { kv, channel } = connect(cluster.endpoint(victim));
  const read = { consistency: Consistency.STALE, maxStalenessMs: 0, atLeast: [] };
  const staleValue = async (): Promise<string> => {
    const { value } = await kv.get({ key: bytes("k"), keyspace: "", read });
    return Buffer.from(value).toString();
  };
  try {
    await cluster.until("the audit says so", () =>
      found.some((message) => message.includes("different data from the majority")),
    );
    await cluster.until("it is repaired", () =>
      staleValue().then(
        (value) => value === "right",
        () => false,
      ),
    );
    await cluster.settled();
    expect(await staleValue()).toBe("right");
    await using kept = await Bitcask.open(
      await firstStoreOf(cluster.dataDir(victim), "0.divergent"),
    );
    let keptValues = 0;
    for await (const { value } of kept.entries({})) {
      if (Buffer.from(value).includes("wrong")) keptValues += 1;
    }
    expect(keptValues).toBe(changed);
    await kept.close();

    const client = cluster.client(leader);
    const mentions = async () => {
      const { findings } = diagnose([{ kind: "status", status: await client.status() }]);
      return findings.filter(({ meaning }) => meaning.includes("shards/0.divergent"));
    };
    await cluster.until(
      "doctor mentions it",
      async () => (await mentions())[0]?.severity === "warning",
    );
    // A kept replica does not impair its node.
    expect((await client.status()).cluster?.nodes.flatMap(({ troubles }) => troubles)).toEqual([]);
    await rm(join(cluster.dataDir(victim), "shards", "0.divergent"), { recursive: true });
    await cluster.until("doctor forgets it", async () => (await mentions()).length === 0);
  } finally {
    channel.close();
  }
});

test("a divergent replica replaces none that the node has kept", async () => {
  await using cluster = await TestCluster.start({
    shards: 1,
    storage: "temporary",
    auditInterval: "200ms",
  });
  await cluster.client().put("k", "right");
  await cluster.caughtUp();
  const leader = await cluster.leaderOf("k");
  const victim = cluster.nodes.find((id) => id !== leader) ?? "";
  const shards = join(cluster.dataDir(victim), "shards");
  await cluster.stop(victim);
  await falsify(cluster.dataDir(victim));
  for (const name of ["0.divergent", "0.divergent.2"]) {
    await mkdir(join(shards, name));
    await writeFile(join(shards, name, "earlier"), "");
  }

  await cluster.start(victim);
  const client = cluster.client(leader);
  await cluster.until("doctor names all three", async () => {
    const { findings } = diagnose([{ kind: "status", status: await client.status() }]);
    const all = "shards/0.divergent, shards/0.divergent.2, shards/0.divergent.3";
    return findings.some(({ meaning }) => meaning.includes(all));
  });
  expect(await readdir(join(shards, "0.divergent"))).toEqual(["earlier"]);
  expect(await readdir(join(shards, "0.divergent.2"))).toEqual(["earlier"]);
  expect(await readdir(join(shards, "0.divergent.3"))).toContain("current");
}, 60_000);
