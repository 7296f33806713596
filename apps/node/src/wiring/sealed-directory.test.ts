import { MemoryFileSystem } from "@titan/bitcask/testing";
import { describe, expect, test } from "vitest";
import { toyNode } from "../../test/balancer/support/toy-cluster.js";
import { genesisMap } from "../model/map/genesis.js";
import { DataKeys } from "../security/encryption/data-keys.js";
import { nodeDirectory } from "./sealed-directory.js";

const SECRET = "5ec2e7".repeat(8);
const [KEY, NEXT_KEY] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
const MAP = genesisMap("c1", { shards: 1, replicationFactor: 1, virtualNodes: 1 }, [toyNode(1)]);

async function saved(featureLevel: number, writtenWith: DataKeys | undefined) {
  const files = new MemoryFileSystem();
  const map = { ...MAP, featureLevel, quorumSecret: SECRET };
  const directory = nodeDirectory(files, "/data", writtenWith);
  await directory.write({ nodeId: "n1", joinToken: "0123456789abcdef" });
  await directory.writeMap(map);
  const read = (keys: DataKeys) => nodeDirectory(files, "/data", keys).readMap();
  const textOf = (name: string) => Buffer.from(files.contents(`/data/${name}`)).toString();
  const stored = () => ({
    format: JSON.parse(textOf("node.json")).format,
    text: textOf("cluster-map.json"),
  });
  return { map, read, directory, stored, ...stored() };
}

describe.each([11, 12])("at feature level %i", (level) => {
  test("the cluster secret is saved encrypted", async () => {
    const { map, read, text } = await saved(level, new DataKeys(KEY));
    expect(text).not.toContain(SECRET);
    expect(await read(new DataKeys(NEXT_KEY, [KEY]))).toEqual(map);
  });

  test("a map that was saved in plaintext is read", async () => {
    const { map, read, text, format } = await saved(level, undefined);
    expect(text).toContain(SECRET);
    expect(format).toBe(3);
    expect(await read(new DataKeys(KEY))).toEqual(map);
  });

  test("a map that does not decrypt is not used", async () => {
    const { read } = await saved(level, new DataKeys(KEY));
    await expect(read(new DataKeys(NEXT_KEY))).rejects.toMatchObject({ code: "NODE_DATA_DAMAGED" });
  });
});

test("during an upgrade, the directory keeps the last release's form", async () => {
  const { text, format } = await saved(11, new DataKeys(KEY));
  expect(JSON.parse(text)).toMatchObject({ clusterId: "c1", featureLevel: 11 });
  expect(format).toBe(3);
});

test("after the upgrade, all of the map is encrypted and earlier releases are locked out", async () => {
  const { map, directory, stored } = await saved(11, new DataKeys(KEY));
  await directory.writeMap({ ...map, featureLevel: 12 });
  const { text, format } = stored();
  expect(Object.keys(JSON.parse(text))).toEqual(["crc32", "sealed"]);
  expect(format).toBe(4);
});
