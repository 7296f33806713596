import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { toyNode } from "../../test/balancer/support/toy-cluster.js";
import { genesisMap } from "../model/map/genesis.js";
import { DataKeys } from "../security/encryption/data-keys.js";
import { nodeDirectory } from "./sealed-directory.js";

const SECRET = "5ec2e7".repeat(8);
const [KEY, NEXT_KEY] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
const MAP = genesisMap("c1", { shards: 1, replicationFactor: 1, virtualNodes: 1 }, [toyNode(1)]);

async function saved(writtenWith: DataKeys | undefined) {
  const files = new MemoryFileSystem();
  const map = { ...MAP, quorumSecret: SECRET };
  await nodeDirectory(files, "/data", writtenWith).writeMap(map);
  const read = (keys: DataKeys) => nodeDirectory(files, "/data", keys).readMap();
  return { read, text: Buffer.from(files.contents("/data/cluster-map.json")).toString() };
}

test("the cluster secret is saved encrypted", async () => {
  const { read, text } = await saved(new DataKeys(KEY));
  expect(text).not.toContain(SECRET);
  expect(await read(new DataKeys(NEXT_KEY, [KEY]))).toMatchObject({ quorumSecret: SECRET });
});

test("a secret that was saved in plaintext is read", async () => {
  const { read, text } = await saved(undefined);
  expect(text).toContain(SECRET);
  expect(await read(new DataKeys(KEY))).toMatchObject({ quorumSecret: SECRET });
});

test("a secret that does not decrypt is not used", async () => {
  const { read } = await saved(new DataKeys(KEY));
  await expect(read(new DataKeys(NEXT_KEY))).rejects.toMatchObject({ code: "NODE_DATA_DAMAGED" });
});
