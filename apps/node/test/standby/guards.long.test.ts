/** What keeps a standby from being promoted too early, or from missing changes. */
import { once } from "node:events";
import { cp, rm } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { promote, restore } from "@titan/client/backup";
import { expect, test } from "vitest";
import { partsOf } from "../../src/wiring/running-node.js";
import { contents, Sites } from "./sites.js";

test.concurrent("a promotion detects that the primary is still running, even if its continuous backup has stopped", async () => {
  await using sites = await Sites.start();
  const { primary, standby, storage } = sites;
  await sites.from.access.createUser("owner", { roles: ["admin"] });
  const { token } = await sites.from.access.createToken("owner");
  const [from, to] = [sites.connect(primary, { token }), sites.connect(standby, { token })];
  await from.access.setMode("on");
  const follower = sites.follow({}, from);
  await sites.saved();
  sites.restore({}, to);
  await sites.shipped(to);
  await follower.stop();

  const running = `the primary is running at ${primary.endpoint("n1")}`;
  await Promise.all(
    [storage, undefined].map((location) => expect(promote(to, location)).rejects.toThrow(running)),
  );
  await expect(promote(to, undefined, { primaryIsStopped: true })).rejects.toThrow(running);
  expect((await to.status()).cluster?.standby).toBeDefined();

  await primary.stop("n1");
  const { warnings } = await promote(to, undefined);
  expect(warnings).toEqual([expect.stringContaining("no backup was given")]);
  await to.put("a", "1");
});

test.concurrent.each([
  ["is silent", (socket: Socket) => void socket.resume()],
  ["breaks the handshake", (socket: Socket) => void socket.destroy()],
])("a promotion needs the operator's statement if the primary's address %s", async (_, accept) => {
  await using sites = await Sites.start({ shards: 1 });
  const { primary, to, storage } = sites;
  const follower = sites.follow();
  await sites.saved();
  await follower.stop();
  const address = primary.endpoint("n1");
  await primary.stop("n1");
  const server = createServer((socket) => accept(socket.on("error", () => {})));
  await once(server.listen(Number(address.split(":")[1]), "127.0.0.1"), "listening");
  try {
    await expect(promote(to, storage)).rejects.toMatchObject({
      code: "BACKUP_MISMATCH",
      outcome: "not-applied",
      message: expect.stringMatching(new RegExp(`cut off.*${address}: .*--primary-is-stopped`)),
    });
    expect((await to.status()).cluster?.standby).toMatchObject({ state: "empty" });
    expect(await promote(to, storage, { primaryIsStopped: true })).toMatchObject({ warnings: [] });
  } finally {
    server.close();
  }
});

test.concurrent("a standby's restore stops before a delta that exceeds the lowest limit of any node", async () => {
  await using sites = await Sites.start({ nodes: 2, shards: 1 });
  const { from, standby } = sites;
  await standby.stop("n2");
  Object.assign(sites.standbyOptions, { maxValueBytes: 1_000 });
  await standby.start("n2");
  await from.put("large", "x".repeat(2_000));
  sites.follow();
  await sites.saved();
  const atFirst = sites.connect(standby, { endpoints: [standby.endpoint("n1")], discovery: false });
  await standby.until("n2 is heard", async () =>
    (await atFirst.status()).cluster?.nodes.every(({ reachable }) => reachable),
  );
  const ended = await sites.restore({}, atFirst).ended;
  expect(String(ended)).toMatch(/2000 bytes.*--max-value-bytes from 1000/);
});

test.concurrent("a running restore reapplies the changes that the standby lost in a rollback", async ({
  onTestFinished,
}) => {
  await using sites = await Sites.start({ storage: "temporary", shards: 1 });
  const { from, to, standby } = sites;
  const [directory, saved] = [standby.dataDir("n1"), `${standby.dataDir("n1")}.saved`];
  onTestFinished(() => rm(saved, { recursive: true, force: true }));
  sites.follow();
  await sites.saved();
  sites.restore();
  await sites.shipped();
  await standby.stop("n1");
  await cp(directory, saved, { recursive: true });
  await standby.start("n1");
  await from.put("lost", "1");
  await sites.shipped();

  await standby.stop("n1");
  await rm(directory, { recursive: true });
  await cp(saved, directory, { recursive: true });
  await standby.start("n1");
  await from.put("later", "1");
  await sites.shipped();
  expect(await contents(to)).toEqual({ later: "1", lost: "1" });
  expect(sites.warnings).toContainEqual(expect.stringContaining("gone back"));
});

test.concurrent("a standby reports a backup that covers only some keyspaces, and points out a missing --follow", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { to, storage } = sites;
  sites.follow({ keyspaces: ["default"] });
  await sites.saved();
  await expect(restore(to, storage)).rejects.toThrow("titan restore --follow");
  sites.restore();
  await sites.shipped();
  const omission = expect.stringContaining("the backup covers only default");
  expect(sites.warnings).toContainEqual(omission);
  expect((await promote(to, storage, { force: true })).warnings).toContainEqual(omission);
});

test.concurrent("a standby's restore switches to a new backup that was started in the same location", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, objects } = sites;
  const follower = sites.follow();
  await sites.saved();
  sites.restore();
  // The new backup must not reach the number of the next delta.
  for (let cuts = 0; cuts < 4; cuts += 1) await from.put("old", "1").then(() => sites.saved());
  await sites.shipped();
  await follower.stop();
  objects.clear();
  await Promise.all([from.delete("old"), from.put("new", "1")]);
  const next = sites.follow();
  await sites.saved();
  await next.stop();
  await sites.standby.until("the reload", async () => {
    return (await to.get("new").catch(() => undefined)) === "1";
  });
  expect(await contents(to)).toEqual({ new: "1" });
});

test.concurrent("a standby reloads fully when its backup is rolled back and reuses sequence numbers", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, objects } = sites;
  const cuts = () => [...objects.keys()].filter((name) => name.startsWith("deltas/")).length;
  const follower = sites.follow();
  await sites.saved();
  const image = new Map(objects);
  const restorer = sites.restore();
  await from.put("a", "1");
  await sites.shipped();
  await Promise.all([restorer.stop(), follower.stop()]);
  const reached = cuts();
  objects.clear();
  for (const [name, bytes] of image) objects.set(name, bytes);

  await from.put("skipped", "1");
  sites.follow();
  while (cuts() <= reached) await from.put("a", "2").then(() => sites.saved());
  sites.restore();
  await sites.shipped();
  expect(await contents(to)).toEqual({ a: "2", skipped: "1" });
});

test.concurrent("a quorum write that was accepted before the promotion does not land after it", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, standby, storage } = sites;
  await from.admin.createKeyspace("carts", { quorum: {} });
  await from.view({ keyspace: "carts" }).put("cart", "old");
  sites.follow();
  await sites.saved();
  const { quorum } = partsOf(standby.node("n1")).front.router;
  const write = quorum.restore.bind(quorum);
  const delayed = new Promise<Parameters<typeof write>>((resolve) => {
    quorum.restore = async (...call) => {
      quorum.restore = write;
      resolve(call);
    };
  });
  const restorer = sites.restore();
  const [keyspace, key, values, , how] = await delayed;
  await promote(to, storage, { force: true });
  await restorer.ended;
  const carts = to.view({ keyspace: "carts" });
  await carts.put("cart", "new");
  await write(keyspace, key, values, { timeoutMs: 30_000 }, how).catch(() => {});
  expect(await carts.get("cart")).toBe("new");
});
