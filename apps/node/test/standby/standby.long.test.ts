/** A standby that follows a primary with another shard count, through crashes, until its promotion. */
import { type Interceptor, isClientError, type TitanClient } from "@titan/client";
import { backup, followRestore, memoryStorage, promote, restore } from "@titan/client/backup";
import { expect, test } from "vitest";
import { ACCOUNTS, duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { contents, Sites } from "./sites.js";

const FORCE = { force: true };

function refusal(standby: string) {
  return { reason: "CLUSTER_STATE", metadata: { standby } };
}

async function stateOf(client: TitanClient): Promise<string | undefined> {
  return (await client.status()).cluster?.standby?.state;
}

/** On a loaded machine, a delta may take longer than a call. */
async function withRetries<Result>(read: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await read();
    } catch (error) {
      const isLate =
        isClientError(error) &&
        (error.metadata["standby"] === "applying" || error.code === "CLIENT_TIMEOUT");
      if (!isLate || tries === 5) throw error;
    }
  }
}

/** Lets `count` matching calls pass, and then fails every call, as if the process had died. */
function dyingAfter(count: number, isCounted: (method: string) => boolean): Interceptor {
  let left = count;
  return async ({ method }, next) => {
    if (left <= 0) throw new Error("died");
    if (isCounted(method)) left -= 1;
    await next();
  };
}

/** Leaves the standby with the first keyspace's half of a delta that sets `a` in two keyspaces. */
async function crashWithinDelta(sites: Sites): Promise<void> {
  const { from } = sites;
  await from.admin.createKeyspace("other");
  const write = (value: string) =>
    Promise.all([from.put("a", value), from.view({ keyspace: "other" }).put("a", value)]);
  await write("1");
  sites.follow();
  await sites.saved();
  const first = sites.restore();
  await sites.shipped();
  await first.stop();
  await write("2");
  await sites.saved();
  const interceptors = [dyingAfter(1, (method) => method === "writeStep")];
  const dying = sites.restore({}, sites.connect(sites.standby, { interceptors }));
  expect(await dying.ended).toBeInstanceOf(Error);
  expect(await stateOf(sites.to)).toBe("applying");
}

test("consistent reads on a standby see a constant total balance while restore processes replace each other", async () => {
  await using sites = await Sites.start({ nodes: 3 });
  const { from, to } = sites;
  await openAccounts(from);
  sites.follow();
  await sites.saved();
  let restorer = sites.restore();
  await sites.shipped();
  const seen = new Set<string>();
  await duringTransfers(from, async () => {
    while (seen.size < 4) {
      await using snapshot = await withRetries(() => to.snapshot());
      expect(await totalOf(snapshot.entries())).toBe(TOTAL);
      const values = await withRetries(() => to.getMany(ACCOUNTS, { consistent: true }));
      expect(values.reduce((sum, value) => sum + Number(value), 0)).toBe(TOTAL);
      if (seen.has(values.join())) continue;
      if (seen.add(values.join()).size % 2 === 0) continue;
      const replaced = restorer;
      restorer = sites.restore();
      expect(await replaced.ended).toMatchObject({ message: expect.stringMatching(/taken over/) });
    }
  });
  await sites.shipped();
  expect(await contents(to)).toEqual(await contents(from));
});

// The others mostly wait, so they run side by side.
test.concurrent("a standby refuses all client writes, but still accepts administrative operations", async () => {
  await using sites = await Sites.start({ apiAddr: "127.0.0.1:0", httpAddr: "127.0.0.1:0" });
  const { from, to } = sites;
  await from.admin.createKeyspace("carts", { quorum: {} });
  await from.put("a", "1");
  sites.follow();
  await sites.saved();
  sites.restore();
  await sites.shipped();
  const saved = memoryStorage();
  await backup(from, saved);
  const put = { type: "put", key: "a", value: "2" } as const;
  const writes = [
    to,
    sites.connect(sites.standby, { pipelining: false, exactlyOnce: false }),
  ].flatMap((client) => [
    () => client.put("a", "2"),
    () => client.delete("a"),
    () => client.increment("n"),
    () => client.expire("a", 1_000),
    () => client.cas("a", { expected: { value: "1" }, value: "2" }),
    () => client.batch([put]),
    () => client.txn({ if: [], then: [put] }),
    () => client.transaction((tx) => tx.put("a", "2")),
    () => client.take({ prefix: "a" }),
    () => client.deleteRange({ prefix: "a" }),
    () => client.lock("lock"),
    () => client.view({ keyspace: "carts" }).put("a", "2"),
    () => client.admin.createKeyspace("new"),
    () => client.admin.createKeyspace("new", { quorum: {} }),
    () => client.admin.dropKeyspace("carts"),
    () => client.alter.keyspace("default", { defaultTtlMs: 1_000 }),
    () => client.quotas.set("default", { maxKeys: 1 }),
    () => restore(client, saved),
    () => restore(client, saved, { keyspaces: ["default"], existing: "replace" }),
  ]);
  for (const write of writes) {
    await expect(write(), String(write)).rejects.toMatchObject({
      ...refusal("write"),
      outcome: "not-applied",
    });
  }
  await expect(backup(to, memoryStorage())).rejects.toMatchObject(refusal("backup"));
  const url = `http://${sites.standby.node("n1").apiAddress}/v1/kv/a`;
  const refused = await fetch(url, { method: "PUT", body: "2" });
  expect([refused.ok, await refused.text()]).toEqual([false, expect.stringContaining("standby")]);
  expect(await (await fetch(url)).text()).toBe("1");

  await using watch = to.watch({ prefix: "w" });
  expect((await watch.next()).value).toMatchObject({ type: "progress" });
  await to.alter.growShards(4);
  await sites.standby.until("the split", async () => {
    return (await to.status()).cluster?.shards.length === 4;
  });
  await from.put("w", "seen");
  for await (const event of watch) {
    if (event.type === "progress") continue;
    expect(event).toMatchObject({ key: "w", value: "seen" });
    break;
  }
  const { httpAddress } = sites.standby.node("n1");
  const metrics = await (await fetch(`http://${httpAddress}/metrics`)).text();
  expect(metrics).toMatch(/^titan_standby_lag_seconds \d/m);
  expect(await contents(to)).toEqual({ a: "1", w: "seen" });
});

test.concurrent("after a crash partway through a delta, a standby serves only plain reads until the restore resumes", async () => {
  await using sites = await Sites.start();
  const { to } = sites;
  await crashWithinDelta(sites);
  expect(await to.get("a")).toMatch(/^[12]$/);
  const brief = sites.connect(sites.standby, { timeoutMs: 1_500 });
  const reads = [
    brief.snapshot(),
    brief.getMany(["a", "b"], { consistent: true }),
    brief.transaction((tx) => tx.get("a"), { readOnly: true }),
    brief.transaction(async (tx) => [await tx.get("a"), await tx.get("b")]),
  ];
  // On a loaded machine, the deadline may come before the refusal.
  const ends = await Promise.all(reads.map((read) => read.then(String, (error) => error.code)));
  for (const end of ends) expect(end).toMatch(/^CLIENT_(FAILED_PRECONDITION|TIMEOUT|UNAVAILABLE)$/);
  sites.restore();
  await using snapshot = await withRetries(() => to.snapshot());
  expect([await snapshot.get("a"), await snapshot.view({ keyspace: "other" }).get("a")]).toEqual([
    "2",
    "2",
  ]);
});

test.concurrent("without the backup, promoting a standby with a half-applied delta needs consent, and is recorded", async () => {
  await using sites = await Sites.start();
  const { to } = sites;
  await crashWithinDelta(sites);
  await sites.primary.stop("n1");
  await expect(promote(to, memoryStorage())).rejects.toThrow(/without a location/);
  await expect(promote(to, undefined)).rejects.toThrow(/part of the changes after.*accept-partial/);
  expect(await promote(to, undefined, { acceptPartial: true })).toMatchObject({ isPartial: true });
  expect((await to.status()).cluster?.promotion).toMatchObject({ isPartial: true });
  await to.put("a", "3");
});

test.concurrent("a promotion that crashes after any of its calls is completed by the next attempt", async () => {
  await using sites = await Sites.start();
  const { from, to, standby, storage } = sites;
  await from.admin.createKeyspace("carts", { quorum: {} });
  await from.view({ keyspace: "carts" }).put("cart", "full");
  await from.quotas.set("default", { maxKeys: 1_000 });
  await from.put("a", "1");
  const follower = sites.follow();
  await sites.saved();
  const first = sites.restore();
  await sites.shipped();
  // However slow the machine is, the follower gets its turn between two looks at the backup.
  const watched = memoryStorage({
    objects: sites.objects,
    intercept: async (_operation, name, run) => {
      if (name === "idle") await sites.saved();
      return run();
    },
  });
  await expect(promote(to, watched)).rejects.toThrow(/primary is running/);
  await first.stop();
  await from.put("a", "2");
  const savedMs = await sites.saved();
  await follower.stop();
  const { token: unshipped } = await from.lock("lock");

  let deaths = 0;
  for (; (await stateOf(to)) !== undefined; deaths += 1) {
    await expect(to.put("a", "early")).rejects.toMatchObject(refusal("write"));
    const client = sites.connect(standby, { interceptors: [dyingAfter(deaths, () => true)] });
    await promote(client, storage, FORCE).catch((error) => expect(String(error)).toMatch(/died/));
  }
  expect(deaths).toBeGreaterThan(5);
  const result = await promote(to, storage);
  expect(result).toMatchObject({ wasPromoted: true, isPartial: false });
  expect(Date.parse(result.moment ?? "")).toBeGreaterThanOrEqual(savedMs);
  expect(await followRestore(to, storage)).toBe("promoted");

  await standby.crash("n1");
  await standby.start("n1");
  expect(await contents(to)).toEqual({ a: "2" });
  expect(await to.view({ keyspace: "carts" }).get("cart")).toBe("full");
  expect(await to.quotas.list()).toMatchObject([{ keyspace: "default", maxKeys: 1_000 }]);
  expect((await to.lock("lock")).token).toBeGreaterThan(unshipped);
  await expect(promote(from, storage)).rejects.toThrow(/not a standby/);
});

test.concurrent("a key whose TTL was extended does not expire on a lagging standby, but does expire after promotion", async () => {
  await using sites = await Sites.start();
  const { from, to, primary, standby } = sites;
  const follower = sites.follow();
  await sites.saved();
  await from.put("due", "1", { ttlMs: 1_500 });
  await from.put("renewed", "1", { ttlMs: 1_500 });
  await sites.saved();
  // The backup ends here, and the standby gets it only after both deadlines.
  const early = memoryStorage({ objects: new Map(sites.objects) });
  const isRenewed = await from.expire("renewed", 3_600_000);
  await primary.until("the expiry", async () => (await from.get("due")) === undefined);
  const stop = new AbortController();
  const onProgress = ({ phase }: { phase: string }) => phase === "following" && stop.abort();
  await followRestore(to, early, { signal: stop.signal, onProgress });
  // On a very slow machine, the primary has expired the key first.
  if (isRenewed) expect(await to.get("renewed")).toBe("1");
  const restorer = sites.restore();
  await sites.shipped();
  expect(await contents(to)).toEqual(await contents(from));

  await from.put("last", "1", { ttlMs: 500 });
  await sites.shipped();
  await follower.stop();
  await promote(to, sites.storage, FORCE);
  expect(await restorer.ended).toBe("promoted");
  await standby.until("the expiry", async () => (await to.get("last")) === undefined);
  await to.put("new", "1", { ttlMs: 3_600_000 });
  expect((await to.getEntry("new"))?.ttlMs).toBeGreaterThan(3_000_000);
});

test.concurrent("a standby replicates keyspaces and quorum data, and reloads fully when deltas are missing", async () => {
  await using sites = await Sites.start();
  const { from, to, standby, objects } = sites;
  const [shop, carts] = [from.view({ keyspace: "shop" }), from.view({ keyspace: "carts" })];
  await from.admin.createKeyspace("shop");
  await from.admin.createKeyspace("carts", { quorum: {} });
  await Promise.all([from.put("gone", "1"), shop.put("old", "1"), carts.put("old", "1")]);
  let follower = sites.follow();
  await sites.saved();
  const restorer = sites.restore();
  await sites.shipped();
  await from.admin.dropKeyspace("shop");
  await from.admin.createKeyspace("shop", { defaultTtlMs: 3_600_000 });
  await shop.put("new", "1");
  await sites.shipped();
  expect(await to.admin.listKeyspaces()).toEqual(await from.admin.listKeyspaces());
  expect(await contents(to.view({ keyspace: "shop" }))).toEqual({ new: "1" });
  await restorer.stop();

  await from.delete("gone");
  await sites.saved();
  await follower.stop();
  const overtaken = [...objects.keys()].filter((name) => name.startsWith("deltas/"));
  await from.put("kept", "1");
  const bases = () => [...objects.keys()].filter((name) => name.endsWith("manifest.json")).length;
  const takeBases = async (): Promise<void> => {
    const before = bases();
    follower = sites.follow({ baseIntervalMs: 100, fullIntervalMs: 100 });
    await standby.until("new bases", () => bases() >= before + 3);
    await sites.saved();
    await follower.stop();
  };
  await takeBases();
  for (const name of overtaken) objects.delete(name);
  const reads: unknown[] = [];
  const probe: Interceptor = async ({ method }, next) => {
    if (method === "writeStep") reads.push(await to.get("gone").catch((error: unknown) => error));
    await next();
  };
  const reloader = sites.restore({}, sites.connect(standby, { interceptors: [probe] }));
  await standby.until(
    "the reload",
    async () => reads.length > 0 && (await stateOf(to)) === "following",
  );
  expect(reads[0]).toBe("1");
  expect(await contents(to)).toEqual({ kept: "1" });
  await reloader.stop();

  await Promise.all([carts.delete("old"), carts.put("new", "1")]);
  await takeBases();
  await promote(to, sites.storage, FORCE);
  expect(await contents(to.view({ keyspace: "carts" }))).toEqual({ new: "1" });
});

test.concurrent("a standby replicates added and deleted users, but keeps its own users and the one that restores", async () => {
  await using sites = await Sites.start();
  const { primary, standby } = sites;
  const tokenOf = async (client: TitanClient, name: string, role: string) => {
    await client.access.createUser(name, { roles: [role] });
    return (await client.access.createToken(name)).token;
  };
  const owner = await tokenOf(sites.from, "owner", "admin");
  const shipper = await tokenOf(sites.from, "shipper", "admin");
  const app = await tokenOf(sites.from, "app", "read-write");
  const local = await tokenOf(sites.to, "monitor", "read-only");
  const from = sites.connect(primary, { token: owner });
  await from.access.setMode("on");
  await from.put("a", "1");
  sites.follow({}, from);
  await sites.saved();
  await expect(followRestore(sites.to, sites.storage)).rejects.toThrow(/access control was on/);

  const as = (token: string) => sites.connect(standby, { token });
  sites.restore({}, as(shipper));
  await sites.shipped(as(local));
  await expect(sites.to.get("a")).rejects.toMatchObject({ reason: "UNAUTHENTICATED" });
  expect(await as(app).get("a")).toBe("1");
  await from.access.deleteUser("app");
  await from.access.deleteUser("shipper");
  await from.put("a", "2");
  await sites.shipped(as(local));
  await expect(as(app).get("a")).rejects.toMatchObject({ reason: "UNAUTHENTICATED" });
  expect(await as(local).get("a")).toBe("2");
  expect(sites.warnings).toContainEqual(expect.stringMatching(/restorer's access as user shipper/));
});

test.concurrent("a standby refuses the backup of another cluster, and stays unchanged", async () => {
  await using sites = await Sites.start();
  await using other = await Sites.start();
  await sites.from.put("a", "1");
  for (const one of [sites, other]) one.follow();
  await sites.saved();
  sites.restore();
  await Promise.all([sites.shipped(), other.saved()]);
  await expect(followRestore(sites.to, other.storage)).rejects.toThrow(/follows cluster/);
  await expect(promote(sites.to, other.storage, FORCE)).rejects.toThrow(/follows cluster/);
  await sites.from.put("b", "2");
  await sites.shipped();
  expect(await contents(sites.to)).toEqual({ a: "1", b: "2" });
});
