import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { type BackupProgress, backup, type RestoreOptions, restore } from "@titan/client/backup";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { openRestorer } from "./open-restorer.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const HOUR_MS = 3_600_000;
const directory = mkdtempSync(join(tmpdir(), "titan-live-restore-"));
let cluster: TestCluster;
let client: TitanClient;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: 120_000 });
  client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
});
afterAll(async () => {
  await client.close();
  await cluster.shutdown();
  rmSync(directory, { recursive: true });
});

async function contents(keyspace: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for await (const { key, value } of client.view({ keyspace }).entries()) found[key] = value;
  return found;
}

/** Backs up a new keyspace. Then `o/1` is deleted, `o/2` and `u/1` change, and `o/4` is added. */
async function damaged(keyspace: string, settings = {}) {
  await client.admin.createKeyspace(keyspace, settings);
  const view = client.view({ keyspace });
  for (const key of ["o/1", "o/2", "o/3", "u/1"]) await view.put(key, "old");
  const path = join(directory, keyspace);
  await backup(client, path);
  await view.delete("o/1");
  for (const key of ["o/2", "o/4", "u/1"]) await view.put(key, "new");
  const run = (options: RestoreOptions) =>
    restore(client, path, { keyspaces: [keyspace], prefix: "o/", ...options });
  return { view, path, run };
}

const DAMAGED = { "o/2": "new", "o/3": "old", "o/4": "new", "u/1": "new" };
const REPLACED = { "o/1": "old", "o/2": "old", "o/3": "old", "u/1": "new" };
const NONE = { created: 0, overwritten: 0, deleted: 0, unchanged: 0, kept: 0, locks: 0 };
const KINDS = [
  ["raft", {}],
  ["quorum", { quorum: {} }],
] as const;

test.each(KINDS)(
  "%s: missing keys are restored, and all others are kept",
  async (kind, settings) => {
    const { run } = await damaged(`keep-${kind}`, settings);
    await expect(run({})).rejects.toThrow(/^[^-]*-\w+"[^-]*--only-missing.*--into.*--replace/);
    expect((await run({ existing: "keep" })).changes).toEqual({ ...NONE, created: 1, kept: 2 });
    expect(await contents(`keep-${kind}`)).toEqual({ ...DAMAGED, "o/1": "old" });
  },
);

test.each(KINDS)(
  "%s: a restore in replace mode does what its dry run predicted",
  async (kind, settings) => {
    const name = `replace-${kind}`;
    const { run, view } = await damaged(name, settings);
    const before = await view.getEntry("o/3");
    const changes = { ...NONE, created: 1, overwritten: 1, deleted: 1, unchanged: 1 };
    const seen: string[] = [];
    const planned = await run({
      existing: "replace",
      dryRun: true,
      onChange: ({ action, key }) => seen.push(`${action} ${Buffer.from(key).toString()}`),
    });
    expect(planned).toMatchObject({ changes, dryRun: true, keys: 2 });
    expect(seen.sort()).toEqual(["created o/1", "deleted o/4", "overwritten o/2"]);
    expect(await contents(name)).toEqual(DAMAGED);
    expect((await run({ existing: "replace" })).changes).toEqual(changes);
    expect(await contents(name)).toEqual(REPLACED);
    expect((await view.getEntry("o/3"))?.revision).toBe(before?.revision);
    expect((await run({ existing: "replace" })).changes).toEqual({ ...NONE, unchanged: 3 });
  },
);

test.each(KINDS)("%s: a key that is written during the restore is kept", async (kind, settings) => {
  const { path, view } = await damaged(`race-${kind}`, settings);
  await view.delete("o/3");
  const kept = new Set<string>();
  // The first batch has been sent, and the keys of the other shard are already listed as missing.
  const onProgress = async ({ phase }: BackupProgress) => {
    if (phase !== "restore" || kept.size > 0) return;
    for (let at = 0; at < 20; at += 1) {
      if (cluster.shardOf(`r/${at}`) === 0) continue;
      await view.put(`r/${at}`, "new");
      kept.add(`r/${at}`);
    }
  };
  for (let at = 0; at < 20; at += 1) await view.put(`r/${at}`, "old");
  await backup(client, `${path}-2`, { keyspaces: [`race-${kind}`], prefix: "r/" });
  for (let at = 0; at < 20; at += 1) await view.delete(`r/${at}`);
  const { changes } = await restore(client, `${path}-2`, { existing: "keep", onProgress });
  expect(kept.size).toBeGreaterThan(0);
  expect(changes).toEqual({ ...NONE, created: 20 - kept.size, kept: kept.size });
  for (const key of kept) expect(await view.get(key)).toBe("new");
});

test.each(KINDS)(
  "%s: a keyspace is restored under another name in the same cluster",
  async (kind, settings) => {
    const { run } = await damaged(`beside-${kind}`, settings);
    const into = `copy-${kind}`;
    await run({ into, dryRun: true });
    expect((await client.admin.listKeyspaces()).map(({ name }) => name)).not.toContain(into);
    await run({ into });
    expect(await contents(into)).toEqual({ "o/1": "old", "o/2": "old", "o/3": "old" });
    expect(await contents(`beside-${kind}`)).toEqual(DAMAGED);
    await expect(run({ into })).rejects.toMatchObject({ code: "BACKUP_NOT_EMPTY" });
    expect((await run({ into, resume: true })).changes).toEqual({ ...NONE, kept: 3 });
  },
);

test("ambiguous options are refused, and change nothing", async () => {
  const { run } = await damaged("unclear");
  const refusals: [RestoreOptions, string][] = [
    [{ existing: "replace", keyspaces: undefined }, "choose with --keyspace"],
    [{ into: "x", keyspaces: undefined }, "--into takes one keyspace"],
    [{ into: "Not Valid" }, "--into takes a name"],
    [{ existing: "keep", agoMs: 1_000 }, "--at needs a continuous backup"],
    [{ existing: "replace", prefix: "o/4" }, 'would only delete keys of "unclear" (1)'],
    [{ existing: "keep", force: true }, "force needs"],
  ];
  for (const [options, message] of refusals) await expect(run(options)).rejects.toThrow(message);
  const { warnings } = await run({ existing: "replace", prefix: "o/4", force: true, dryRun: true });
  expect(warnings).toEqual([expect.stringContaining("the backup has no keys there")]);
  expect(await contents("unclear")).toEqual(DAMAGED);
});

test("a restore in replace mode changes only the prefix that the backup covers, and reports that", async () => {
  const { view, path } = await damaged("narrow");
  await backup(client, `${path}-u`, { keyspaces: ["narrow"], prefix: "u/" });
  await view.put("u/1", "newer");
  const options = { existing: "replace", keyspaces: ["narrow"] } as const;
  await expect(restore(client, `${path}-u`, { ...options, prefix: "o/" })).rejects.toThrow(
    "a different prefix",
  );
  const { warnings } = await restore(client, `${path}-u`, options);
  expect(warnings).toEqual([expect.stringContaining('covers only the prefix "u/"')]);
  expect(await contents("narrow")).toEqual(DAMAGED);
});

test("restoring a prefix recreates only the dropped keyspaces that had keys under it", async () => {
  const names = ["gone-with", "gone-without"];
  for (const name of names) await client.admin.createKeyspace(name);
  await client.view({ keyspace: "gone-with" }).put("g/1", "v");
  await backup(client, join(directory, "gone"), { keyspaces: names });
  for (const name of names) await client.admin.dropKeyspace(name);
  const options = { existing: "keep", prefix: "g/" } as const;
  const { warnings } = await restore(client, join(directory, "gone"), options);
  expect(warnings).toEqual(['keyspace "gone-with" does not exist, so it is created']);
  const present = (await client.admin.listKeyspaces()).map(({ name }) => name);
  expect(present.filter((name) => names.includes(name))).toEqual(["gone-with"]);
});

test("a stalled restore of a quorum keyspace cannot undo the one that took over", async () => {
  const { view, run, path } = await damaged("fenced", { quorum: {} });
  await backup(client, `${path}-2`, { keyspaces: ["fenced"] });
  await view.put("o/5", "new");
  let hasStalled = false;
  // The deletes of the stalled run come after its first batch.
  const onProgress = async ({ phase }: BackupProgress) => {
    if (phase !== "restore" || hasStalled) return;
    hasStalled = true;
    await restore(client, `${path}-2`, { existing: "replace", prefix: "o/" });
  };
  await expect(run({ existing: "replace", onProgress })).rejects.toMatchObject({
    metadata: { restore: "superseded" },
  });
  expect(await view.get("o/4")).toBe("new");
});

test("a restore of a quorum keyspace sets a quorum fence when it begins and when it ends", async () => {
  const { run } = await damaged("epochs", { quorum: {} });
  const { map } = partsOf(cluster.node("n1")).cluster;
  const before = map.current.epoch;
  let during = 0;
  const onProgress = midway(async () => {
    expect(map.current.quorumFence).toBeGreaterThan(before);
    during = map.current.epoch;
  });
  await run({ existing: "replace", onProgress });
  expect(during).toBeGreaterThan(before);
  expect(map.current.quorumFence).toBeGreaterThan(during);
});

test("a restore in replace mode preserves held locks and expiry times, and watches see its changes", async () => {
  await client.admin.createKeyspace("held", { defaultTtlMs: 9 * HOUR_MS });
  const view = client.view({ keyspace: "held" });
  await view.put("session", "a".repeat(32), { ttlMs: HOUR_MS });
  await view.put("forever", "v");
  await view.persist("forever");
  await backup(client, join(directory, "held"), { keyspaces: ["held"] });
  await view.delete("forever");
  await view.put("session", "b".repeat(32), { ttlMs: 5 * HOUR_MS });
  const lock = await view.lock("lock", { ttlMs: HOUR_MS });
  const watch = view.watch({ key: "forever" });
  expect((await watch.next()).value).toMatchObject({ type: "progress" });
  const options = { existing: "replace", keyspaces: ["held"] } as const;
  const { changes } = await restore(client, join(directory, "held"), options);
  expect(changes).toEqual({ ...NONE, created: 1, overwritten: 1, locks: 1 });
  for await (const event of watch) {
    if (event.type === "progress") continue;
    expect(event).toMatchObject({ type: "put", value: "v" });
    break;
  }
  expect((await view.getEntry("session"))?.ttlMs).toBeLessThanOrEqual(HOUR_MS);
  expect((await view.getEntry("forever"))?.ttlMs).toBeUndefined();
  expect(await view.tryLock("lock")).toBeUndefined();
  await lock.release();
});

test("a restore in replace mode deletes first to stay within a quota, and is refused if it cannot fit", async () => {
  const { run } = await damaged("limited");
  await client.quotas.set("limited", { maxKeys: 4 });
  await cluster.until("the keys are counted", async () =>
    (await client.quotas.list()).some((one) => one.keyspace === "limited" && one.usedKeys === 4),
  );
  await expect(run({ existing: "keep" })).rejects.toThrow("would have 5 keys");
  expect((await run({ existing: "replace" })).changes).toMatchObject({ created: 1, deleted: 1 });
  expect(await contents("limited")).toEqual(REPLACED);
});

test("a dropped keyspace is restored with its settings", async () => {
  await client.admin.createKeyspace("dropped", { defaultTtlMs: HOUR_MS });
  await client.quotas.set("dropped", { maxKeys: 7 });
  await client.view({ keyspace: "dropped" }).put("k", "v");
  await backup(client, join(directory, "dropped"));
  await client.admin.dropKeyspace("dropped");
  await restore(client, join(directory, "dropped"), { existing: "keep", keyspaces: ["dropped"] });
  expect(await contents("dropped")).toEqual({ k: "v" });
  expect(await client.admin.listKeyspaces()).toContainEqual(
    expect.objectContaining({ name: "dropped", defaultTtlMs: HOUR_MS }),
  );
  expect(await client.quotas.list()).toContainEqual(
    expect.objectContaining({ keyspace: "dropped", maxKeys: 7 }),
  );
});

test("a resumed restore starts over if its keyspace was dropped meanwhile", async () => {
  await client.admin.createKeyspace("redone");
  const value = "v".repeat(300_000);
  for (let at = 0; at < 17; at += 1) await client.view({ keyspace: "redone" }).put(`${at}`, value);
  const path = join(directory, "redone");
  await backup(client, path, { keyspaces: ["redone"] });
  // Each key is a batch, and the progress is saved after 16 of them.
  const stopAt = (count: number) => (progress: BackupProgress) => {
    if (progress.phase === "restore" && progress.keys >= count) throw new Error("interrupted");
  };
  for (const count of [16, 1]) {
    await client.admin.dropKeyspace("redone");
    const run = restore(client, path, { resume: true, onProgress: stopAt(count) });
    await expect(run).rejects.toThrow("interrupted");
  }
  await restore(client, path, { resume: true });
  expect(Object.keys(await contents("redone"))).toHaveLength(17);
});

/** Runs `work` once, when a restore has sent its first batch. */
function midway(work: () => Promise<unknown>) {
  let done: Promise<unknown> | undefined;
  return ({ phase }: BackupProgress) => (phase === "restore" ? (done ??= work()) : undefined);
}

async function recreate(keyspace: string): Promise<void> {
  await client.admin.dropKeyspace(keyspace);
  await client.admin.createKeyspace(keyspace);
}

test("a restore notices that its keyspace was dropped and created again", async () => {
  const path = join(directory, "redone");
  const interrupt = ({ phase, keys }: BackupProgress) => {
    if (phase === "restore" && keys >= 16) throw new Error("interrupted");
  };
  await recreate("redone");
  await expect(restore(client, path, { onProgress: interrupt })).rejects.toThrow("interrupted");
  await recreate("redone");
  await expect(client.view({ keyspace: "redone" }).put("new", "v")).rejects.toThrow("--resume");
  await restore(client, path, { resume: true });
  expect(Object.keys(await contents("redone"))).toHaveLength(17);

  await using open = openRestorer(cluster);
  const part = { prefix: "1", resume: true };
  await recreate("redone");
  const onBatch = midway(() => Promise.reject(new Error("interrupted")));
  await expect(restore(open, path, { ...part, onProgress: onBatch })).rejects.toThrow(
    "interrupted",
  );
  await recreate("redone");
  await client.view({ keyspace: "redone" }).put("1-new", "v");
  await expect(restore(client, path, part)).rejects.toThrow("drop it, then resume");
  await recreate("redone");
  await restore(client, path, part);
  expect(Object.keys(await contents("redone"))).toHaveLength(8);

  const { run } = await damaged("renewed");
  const onProgress = midway(() => recreate("renewed"));
  await expect(run({ existing: "keep", onProgress })).rejects.toThrow(
    'keyspace "renewed" was dropped during the restore',
  );
});

test.each(KINDS)(
  "%s: restores of one keyspace are ordered, whatever else they cover",
  async (kind, settings) => {
    const [name, other] = [`overlap-${kind}`, `apart-${kind}`];
    const [{ run, path }, apart] = [await damaged(name, settings), await damaged(other)];
    await backup(client, `${path}-2`, { keyspaces: [name, "default"] });
    const later = () =>
      restore(client, `${path}-2`, { existing: "replace", keyspaces: [name, "default"] });
    await expect(run({ existing: "replace", onProgress: midway(later) })).rejects.toThrow(
      "has taken over",
    );
    expect((await contents(name))["o/4"]).toBe("new");
    await run({
      existing: "replace",
      onProgress: midway(() => apart.run({ existing: "replace" })),
    });
    expect([await contents(name), await contents(other)]).toEqual([REPLACED, REPLACED]);
  },
);

test("a later restore takes over from a stalled one, also on shards that split meanwhile", async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `s/${at}`);
  for (const value of ["1", "2"]) {
    await client.putMany(keys.map((key) => ({ key, value })));
    await backup(client, join(directory, `split-${value}`), { keyspaces: ["default"] });
  }
  await client.putMany(keys.map((key) => ({ key, value: "3" })));
  const options = { existing: "replace", prefix: "s/" } as const;
  // The stalled run sends these after the split, to their shard and to its child.
  const upper = keys.filter((key) => cluster.shardOf(key) === 1);
  let hasStalled = false;
  const onProgress = async ({ phase }: BackupProgress) => {
    if (phase !== "restore" || hasStalled) return;
    hasStalled = true;
    await restore(client, join(directory, "split-2"), options);
    await client.alter.growShards(4);
    await cluster.until(
      "four shards",
      async () => (await client.status()).cluster?.shards.length === 4,
    );
  };
  await expect(
    restore(client, join(directory, "split-1"), { ...options, onProgress }),
  ).rejects.toMatchObject({ outcome: "unknown", metadata: { restore: "superseded" } });
  expect(new Set(await client.getMany(upper))).toEqual(new Set(["2"]));
  await restore(client, join(directory, "split-1"), options);
  expect(new Set(await client.getMany(keys))).toEqual(new Set(["1"]));
});

test.each(KINDS)(
  "%s: a restore into an empty keyspace that stays open is superseded by a later restore",
  async (kind, settings) => {
    const keyspace = `yields-${kind}`;
    await client.admin.createKeyspace(keyspace, settings);
    const [view, path, keyspaces] = [
      client.view({ keyspace }),
      join(directory, keyspace),
      [keyspace],
    ];
    await view.put("k0", "later");
    await backup(client, `${path}-later`, { keyspaces });
    // Each key is a batch, and four are sent at once.
    for (let at = 0; at < 6; at += 1) await view.put(`k${at}`, "v".repeat(300_000));
    await backup(client, path, { keyspaces });
    await client.admin.dropKeyspace(keyspace);
    const onProgress = midway(() =>
      restore(client, `${path}-later`, { keyspaces, existing: "replace" }),
    );
    await using open = openRestorer(cluster);
    await expect(restore(open, path, { prefix: "k", onProgress })).rejects.toThrow(
      "has taken over",
    );
    const error = await restore(client, path, { prefix: "k", resume: true }).catch(
      (cause: unknown) => cause,
    );
    expect(error).toMatchObject({ code: "BACKUP_MISMATCH", reason: "RESTORE_SUPERSEDED" });
    const refusal = String(error);
    expect(refusal).toContain("cannot be resumed");
    await client.admin.dropKeyspace(/titan-restore-\w+/.exec(refusal)![0]);
    expect(await contents(keyspace)).toEqual({ k0: "later" });
  },
);

test("a token with a time to live is restored and deleted like any other key", async () => {
  const { view, path } = await damaged("tokens");
  const token = "a".repeat(32);
  await view.put("saved", token, { ttlMs: 60_000 });
  await backup(client, `${path}-2`, { keyspaces: ["tokens"] });
  await view.delete("saved");
  await view.put("later", token, { ttlMs: 60_000 });
  const options = { keyspaces: ["tokens"], existing: "replace" } as const;
  expect(await restore(client, `${path}-2`, options)).toMatchObject({
    changes: { created: 1, deleted: 1, locks: 0 },
    warnings: [],
  });
  expect(await view.getMany(["saved", "later"])).toEqual([token, undefined]);
});

test("every kind of restore names the grants that its keyspace lacks", async () => {
  const [keyspace, path] = ["granted", join(directory, "granted")];
  const grants = [{ permission: "read", keyspace, prefix: "o/" }] as const;
  await client.admin.createKeyspace(keyspace);
  await client.view({ keyspace }).put("o/1", "v");
  await client.access.setMode("permissive");
  await client.access.grantRole("clerk", grants);
  await backup(client, path, { keyspaces: [keyspace], access: true });
  await client.admin.dropKeyspace(keyspace);
  const reported = async (options: RestoreOptions) =>
    (await restore(client, path, options)).warnings?.join();
  for (const options of [{}, { existing: "keep" }] as const)
    expect(await reported(options)).toContain(
      "titan role grant clerk read --keyspace granted --prefix=o/",
    );
  expect(await reported({ into: "ungranted" })).toContain("clerk read --keyspace ungranted");
  await client.access.grantRole("clerk", grants);
  expect(await reported({ existing: "keep" })).toBe("");
  await client.access.setMode("off");
});

test("protected keys are restored into an unprotected cluster only on request, and its users are kept", async () => {
  const { token } = await client.access
    .createUser("admin", { roles: ["admin"] })
    .then(() => client.access.createToken("admin"));
  await using admin = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    token,
    timeoutMs: 60_000,
  });
  await client.access.setMode("on", { adminToken: token });
  const path = join(directory, "protected");
  await backup(admin, path);
  await admin.access.setMode("off");
  await client.access.deleteUser("admin");
  const options = { keyspaces: ["default"], existing: "keep" } as const;
  await expect(restore(client, path, options)).rejects.toThrow("run titan access enable first");
  await restore(client, path, { ...options, access: false });
  expect(await client.access.list()).toMatchObject({ mode: "off", users: [] });
});

test("with a node down, a quorum keyspace gets its missing keys, but is not replaced", async () => {
  await using three = await TestCluster.start({ nodes: 3, shards: 1, waitTimeoutMs: 120_000 });
  await using own = new TitanClient({ endpoints: [three.endpoint("n1")], timeoutMs: 60_000 });
  await own.admin.createKeyspace("carts", { quorum: {} });
  const [carts, path] = [own.view({ keyspace: "carts" }), join(directory, "degraded")];
  await carts.put("k", "v");
  await backup(own, path);
  await carts.delete("k");
  await three.stop("n3");
  await expect(restore(own, path, { existing: "replace", keyspaces: ["carts"] })).rejects.toThrow(
    "node n3 is not responding",
  );
  await restore(own, path, { existing: "keep" });
  expect(await carts.get("k")).toBe("v");
});
