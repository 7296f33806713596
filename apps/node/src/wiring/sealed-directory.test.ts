import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { toyNode } from "../../test/balancer/support/toy-cluster.js";
import { genesisMap } from "../model/map/genesis.js";
import { DataKeys } from "../security/encryption/data-keys.js";
import { nodeDirectory } from "./sealed-directory.js";

const SECRET = "5ec2e7".repeat(8);
const [KEY, NEXT_KEY] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
const MAP = genesisMap("c1", { shards: 1, replicationFactor: 1, virtualNodes: 1 }, [toyNode(1)]);

async function saved(writtenWith: DataKeys | undefined, quorumSecret = SECRET) {
  const files = new MemoryFileSystem();
  const map = { ...MAP, featureLevel: 11, quorumSecret };
  const directory = nodeDirectory(files, "/data", writtenWith);
  await directory.write({ nodeId: "n1", joinToken: "0123456789abcdef" });
  await directory.writeMap(map);
  const read = (keys: DataKeys) => nodeDirectory(files, "/data", keys).readMap();
  const textOf = (name: string) => Buffer.from(files.contents(`/data/${name}`)).toString();
  const { format } = JSON.parse(textOf("node.json"));
  return { map, read, format, text: textOf("cluster-map.json") };
}

test("all of the map is encrypted, and earlier releases are locked out", async () => {
  const { map, read, text, format } = await saved(new DataKeys(KEY));
  expect(Object.keys(JSON.parse(text))).toEqual(["crc32", "sealed"]);
  expect(text).not.toContain(SECRET);
  expect(format).toBe(4);
  expect(await read(new DataKeys(NEXT_KEY, [KEY]))).toEqual(map);
});

test("a map that was saved in plaintext is read", async () => {
  const { map, read, text, format } = await saved(undefined);
  expect(text).toContain(SECRET);
  expect(format).toBe(3);
  expect(await read(new DataKeys(KEY))).toEqual(map);
});

test("a map in which only the secret is encrypted is read", async () => {
  const sealed = new DataKeys(KEY).seal(Buffer.from(SECRET), "quorum secret").toString("base64");
  const { map, read } = await saved(undefined, `sealed:${sealed}`);
  expect(await read(new DataKeys(NEXT_KEY, [KEY]))).toEqual({ ...map, quorumSecret: SECRET });
  await expect(read(new DataKeys(NEXT_KEY))).rejects.toMatchObject({ code: "NODE_DATA_DAMAGED" });
});

test("a map that does not decrypt is not used", async () => {
  const { read } = await saved(new DataKeys(KEY));
  await expect(read(new DataKeys(NEXT_KEY))).rejects.toMatchObject({ code: "NODE_DATA_DAMAGED" });
});
