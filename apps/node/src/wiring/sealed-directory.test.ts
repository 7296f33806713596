import { MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { toyNode } from "../../test/balancer/support/toy-cluster.js";
import { genesisMap } from "../model/map/genesis.js";
import { DataKeys } from "../security/encryption/data-keys.js";
import { nodeDirectory } from "./sealed-directory.js";

const SECRET = "5ec2e7".repeat(8);
const [KEY, NEXT_KEY] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
const MAP = genesisMap("c1", { shards: 1, replicationFactor: 1, virtualNodes: 1 }, [toyNode(1)]);

async function saved(featureLevel: number) {
  const files = new MemoryFileSystem();
  const map = { ...MAP, featureLevel, quorumSecret: SECRET };
  await nodeDirectory(files, "/data", new DataKeys(KEY)).writeMap(map);
  const read = (keys: DataKeys) => nodeDirectory(files, "/data", keys).readMap();
  return { read, text: Buffer.from(files.contents("/data/cluster-map.json")).toString() };
}

test.each([
  [6, true],
  [7, false],
])(
  "at feature level %i, the cluster secret is saved in plaintext: %s",
  async (level, isReadable) => {
    const { read, text } = await saved(level);
    expect(text.includes(SECRET)).toBe(isReadable);
    expect(await read(new DataKeys(NEXT_KEY, [KEY]))).toMatchObject({ quorumSecret: SECRET });
  },
);

test("a secret that does not decrypt is not used", async () => {
  const { read } = await saved(7);
  await expect(read(new DataKeys(NEXT_KEY))).rejects.toMatchObject({ code: "NODE_DATA_DAMAGED" });
});
