import { open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";

/** Files that are tried: all of them in `test:thorough`. */
const FILES = Number(process.env["TITAN_RUNS"] ?? 1);
const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);

async function filesBelow(directory: string): Promise<readonly string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  return entries.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
}

async function turnBit(path: string): Promise<void> {
  const { size } = await stat(path);
  if (size === 0) return;
  const file = await open(path, "r+");
  const byte = Buffer.alloc(1);
  const at = Math.min(size - 1, 13);
  await file.read(byte, 0, 1, at);
  byte[0] = (byte[0] ?? 0) ^ 1;
  await file.write(byte, 0, 1, at);
  await file.close();
}

test("a node starts and repairs its replica, whichever file was damaged while it was down", async () => {
  await using cluster = await TestCluster.start({ nodes: 3, shards: 1, storage: "temporary" });
  const client = cluster.client();
  for (const key of KEYS) await client.put(key, `value of ${key}`);
  await cluster.caughtUp();
  const [id = ""] = cluster.nodes;
  await cluster.stop(id);
  const names = new Set(
    (await filesBelow(join(cluster.dataDir(id), "shards"))).map((path) => path.split("/").at(-1)),
  );
  await cluster.start(id);
  for (const name of [...names].slice(0, FILES)) {
    await cluster.settled();
    await cluster.stop(id);
    const files = await filesBelow(join(cluster.dataDir(id), "shards"));
    const path = files.find((one) => one.endsWith(`/${name}`));
    if (path !== undefined) await turnBit(path);
    await cluster.start(id);
    const own = cluster.client(id);
    const found = await Promise.all(KEYS.map((key) => own.get(key)));
    expect(found, name).toEqual(KEYS.map((key) => `value of ${key}`));
    await own.put("last", name ?? "");
    const troubles = async (): Promise<number> =>
      (await client.status()).cluster?.nodes.flatMap((node) => node.troubles).length ?? 1;
    await cluster.until(`${name} is mended`, async () => (await troubles()) === 0);
  }
});
