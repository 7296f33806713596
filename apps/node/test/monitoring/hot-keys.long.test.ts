import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import type { CallTrace } from "../../src/model/call-trace.js";
import { TestCluster } from "../../src/testing/index.js";
import { bytes, text } from "../support/routed-shard.js";
import { withDirectory } from "../support/test-node.js";
import { put, TransactionRig } from "../support/transaction-rig.js";

const LONG_TIMEOUT = { timeout: 60_000 };

test("any node shows administrators the contended keys, and shows other users only the shard", async () => {
  await withDirectory(async (directory) => {
    const rootTokenFile = join(directory, "root");
    await writeFile(rootTokenFile, "r".repeat(32));
    await using cluster = await TestCluster.start({ nodes: 2, shards: 1, rootTokenFile });
    const options = { endpoints: [cluster.endpoint("n2")], discovery: false, timeoutMs: 60_000 };
    await using root = new TitanClient({ ...options, tokenFile: rootTokenFile });
    await root.put("stock#definition", '{"format":1,"indexes":[]}');
    await root.put("secret#definition", "a plain value");
    const rig = new TransactionRig(cluster);
    for (const key of ["stock#r#s:pot", "stock#r#s:pot", "secret#r#s:1"].map((one) => bytes(one))) {
      const commit = { reads: [{ key, revision: 1 }], ranges: [], operations: [put(key, "")] };
      await rig.router.commit(commit, rig.call());
    }
    const seenBy = async (client: TitanClient, contention?: "collections" | "keys") =>
      (await client.status(undefined, { contention })).contention;
    const place = { shard: 0, keyspace: "default", collection: "", waits: 0 };
    const spots = [
      { ...place, collection: "stock", conflicts: 2 },
      { ...place, conflicts: 1 },
    ];
    await expect
      .poll(() => seenBy(root, "collections"), LONG_TIMEOUT)
      .toEqual({ spots, keys: [], missingNodes: [] });
    const hotKeys = async () => (await seenBy(root, "keys"))?.keys.map(({ key }) => text(key));
    await expect.poll(hotKeys, LONG_TIMEOUT).toEqual(["stock#r#s:pot", "secret#r#s:1"]);
    expect(await seenBy(root)).toBeUndefined();

    await root.access.createUser("guest", { roles: [] });
    const { token } = await root.access.createToken("guest");
    await using guest = new TitanClient({ ...options, token });
    await expect
      .poll(() => seenBy(guest, "collections"), LONG_TIMEOUT)
      .toMatchObject({ spots: [{ ...place, keyspace: "", conflicts: 3 }], keys: [] });
    await expect(seenBy(guest, "keys")).rejects.toMatchObject({ reason: "PERMISSION_DENIED" });
  });
});

test("reads and writes that wait for a lock are traced, and count for the locked key", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 4 });
  const rig = new TransactionRig(cluster);
  const [locked, home] = rig.keys();
  const [free] = rig.keys();
  await rig.write([locked, home], "old");
  rig.setRecovery(false);
  await rig.dieAfter(1, (router) => rig.write([locked, home], "new", router));
  const steps: string[] = [];
  const trace: CallTrace = {
    begin: (name) => ({ traceparent: undefined, end: () => void steps.push(name) }),
  };
  const { keyspace, limits } = rig.call();
  const waiting = Promise.all([
    rig.router.getMany(keyspace, { keys: [free, locked], ranges: [] }, { ...limits, trace }),
    rig.write([free, locked], "last"),
  ]);
  await expect
    .poll(() => rig.router.contention.recent("keys"), LONG_TIMEOUT)
    .toMatchObject([{ shard: 0, key: text(locked), waits: 2 }]);
  rig.setRecovery(true);
  await waiting;
  expect(steps.slice(0, 3)).toEqual(["raft.read", "key.wait", "store.read"]);
});
