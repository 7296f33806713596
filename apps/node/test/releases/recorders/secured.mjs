/**
 * Two encrypted single nodes with access control, `stopped` and `killed`, and the backups of the
 * first: `plain` and `sealed`, each with an incremental one.
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FOR_EVER_MS } from "./release.mjs";

const HOUR_MS = 3_600_000;
const BACKUP_KEY = "a secret of enough length";

/** @returns a context that has seen both siblings */
async function writeSiblings(client) {
  await client.admin.createKeyspace("carts", { quorum: true });
  const carts = client.quorum("carts");
  const { context } = await carts.get("cart");
  for (const value of ["tea", "milk"]) await carts.put("cart", value, { context });
  await carts.put("gone", "soon");
  await carts.delete("gone");
  return (await carts.get("cart")).context;
}

async function writeKeys(release, client) {
  await client.putMany(["job/1", "job/2", "gone/1", "n"].map((key) => ({ key, value: "9" })));
  await client.take({ prefix: "job/1", holdMs: HOUR_MS });
  await client.deleteRange({ prefix: "gone/" });
  await client.expire("job/2", HOUR_MS);
  await client.admin.createKeyspace("shop", { defaultTtlMs: FOR_EVER_MS });
  await client.keyspace("shop").put("order", "1");
  await client.quotas.set("shop", { maxKeys: 7 });
  if (!release.isFrom("0.1.0")) return undefined;
  await client.transaction((tx) => {
    for (const key of ["a", "b", "c", "d", "e", "f"]) tx.put(key, key, { ttlMs: HOUR_MS });
  });
  return writeSiblings(client);
}

async function writeBackups(release, client, folder) {
  const { backup } = await release.load("client/dist/backup");
  for (const [name, encryptionKey] of [["plain"], ["sealed", BACKUP_KEY]]) {
    const options = encryptionKey === undefined ? { encryption: false } : { encryptionKey };
    const base = await backup(client, join(folder, name), options);
    await client.put("incremental", name);
    await backup(client, join(folder, `${name}-incremental`), { ...options, base });
  }
}

async function writeNode(release, folder, id) {
  const flags = ["--shards=2", `--encryption-key-file=${join(folder, "key")}`];
  const index = id === "killed" && release.isFrom("0.1.0") ? "disk" : "memory";
  if (index === "disk") flags.push("--index=disk");
  const { node, endpoints } = await release.startAlone(folder, id, flags);
  const first = await release.connect(endpoints);
  await first.access.createUser("ada", { roles: ["admin"] });
  const { token } = await first.access.createToken("ada");
  await first.close();

  const client = await release.connect(endpoints, { token });
  await client.access.setMode("on");
  await client.access.grantRole("reader", [{ permission: "read", keyspace: "default" }]);
  await client.access.createUser("bob", { roles: ["reader"] });
  const context = await writeKeys(release, client);
  // Release 0.0.2 compared bytes, so 9 > 30. Replaying its log must give the same result.
  const json = await release.connect(endpoints, { token, values: "json" });
  const { succeeded: isNineGreater } = await json.txn({
    if: [{ key: "n", value: 30, is: "greater" }],
    then: [{ type: "put", key: "n", value: 1 }],
  });
  const lock = await client.lock("lock");
  await lock.release();
  const access = await client.access.list();
  if (id === "stopped") await writeBackups(release, client, folder);
  await Promise.all([client.close(), json.close()]);
  await (id === "stopped" ? node.terminate() : node.kill());
  // Index images are only a cache, and encrypted ones would make the recording large.
  for (const path of readdirSync(join(folder, id), { recursive: true }))
    if (path.endsWith("keydir.image")) rmSync(join(folder, id, path));
  return { index, token, context, isNineGreater, fencingToken: lock.token, access };
}

/** @param {import("./release.mjs").Release} release */
export async function recordSecured(release, folder) {
  writeFileSync(join(folder, "key"), "ab".repeat(32), { mode: 0o600 });
  const stopped = await writeNode(release, folder, "stopped");
  return { backupKey: BACKUP_KEY, stopped, killed: await writeNode(release, folder, "killed") };
}
