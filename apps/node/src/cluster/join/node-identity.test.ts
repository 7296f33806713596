import assert from "node:assert/strict";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { test } from "vitest";
import { genesisMap } from "../../model/map/genesis.js";
import { NodeDirectory } from "./node-identity.js";

test("a flipped low bit in any byte never yields a different identity, map or time", async () => {
  const files = new MemoryFileSystem();
  const directory = new NodeDirectory(files, "/data");
  const founders = [1, 2, 3].map((n) => {
    const addresses = { grpcAddr: `h:${n}`, raftAddr: `h:1${n}` };
    return { id: `n${n}`, joinToken: String(n).repeat(16), zone: "", weight: 1, ...addresses };
  });
  const shape = { shards: 2, replicationFactor: 3, virtualNodes: 1 };
  await files.makeDirectory(directory.logPath);
  const member = { clusterId: "c1", number: 2 };
  await directory.write({ nodeId: "n2", joinToken: "2".repeat(16), member });
  await directory.writeMap({ ...genesisMap("c1", shape, founders), featureLevel: 3 });
  const reading = { clusterMs: 1_234, wallMs: 2_345, bootId: "b", awakeMs: 5, uptimeMs: 6 };
  await directory.writeClock(reading);
  const read = async () => {
    const [identity, map] = [(await directory.read())!, (await directory.readMap())!];
    directory.assertMemberOf(map, identity);
    const time = (await directory.readClock()) ?? reading;
    return [identity, map.epoch, map.nodes, map.shards, map.keyspaces, time];
  };
  const sound = await read();
  for (const path of files.paths()) {
    for (const offset of files.contents(path).keys()) {
      files.flipBit(path, offset, 0);
      await read().then(
        (found) => assert.deepEqual(found, sound),
        (error: { code: string }) => assert.equal(error.code, "NODE_DATA_DAMAGED"),
      );
      files.flipBit(path, offset, 0);
    }
  }
});

test("closing waits for the writes in progress, and refuses later ones", async () => {
  const files = new MemoryFileSystem();
  const directory = new NodeDirectory(files, "/data");
  void directory.writeLeft();
  await directory.close();
  assert.deepEqual(files.paths(), ["/data/left-cluster"]);
  await assert.rejects(directory.writeLeft(), /closed/);
});
