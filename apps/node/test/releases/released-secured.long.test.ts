/** The encrypted nodes and the backups of `recorders/secured.mjs`. */
import { chmodSync, readFileSync } from "node:fs";
import { TitanClient, type Versions } from "@titan/client";
import { backup, restore } from "@titan/client/backup";
import { describe, expect, test } from "vitest";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import { ports, unpackAtItsTime } from "./recorded-time.js";
import { isFrom, type Recording, releasesWith } from "./recording.mjs";

interface SecuredNode {
  readonly index: "memory" | "disk";
  readonly token: string;
  /** From the first release with quorum keyspaces and transactions. */
  readonly context?: Versions<string>["context"];
  readonly isNineGreater: boolean;
  readonly fencingToken: number;
  readonly access: object;
}

interface Secured extends Recording {
  readonly backupKey: string;
  readonly stopped: SecuredNode;
  readonly killed: SecuredNode;
}

const HOUR_MS = 3_600_000;
const KEYS = ["a", "b", "c", "d", "e", "f"];

const connect = (address: string, options = {}) =>
  new TitanClient({ endpoints: [address], timeoutMs: 60_000, ...options });

function startRecorded(nodes: TestNodes, nodeId: string, { index }: SecuredNode) {
  const encryptionKeyFile = nodes.dataDir("key");
  chmodSync(encryptionKeyFile, 0o600);
  return nodes.start({ nodeId, encryptionKeyFile, index, ports });
}

function expectSealedMap(nodes: TestNodes, nodeId: string): void {
  const read = (name: string) =>
    JSON.parse(readFileSync(nodes.dataDir(`${nodeId}/${name}`), "utf8"));
  expect(read("node.json")).toMatchObject({ format: 4 });
  expect(read("cluster-map.json")).toHaveProperty("sealed");
  expect(read("cluster-map.json")).not.toHaveProperty("keyspaces");
}

async function expectData(address: string, recorded: SecuredNode): Promise<void> {
  await using stranger = connect(address);
  await expect(stranger.get("n")).rejects.toMatchObject({ reason: "UNAUTHENTICATED" });
  await using client = connect(address, { token: recorded.token });
  expect(await client.getMany(["n", "job/1", "job/2", "gone/1"])).toEqual([
    recorded.isNineGreater ? "1" : "9",
    "9",
    "9",
    undefined,
  ]);
  expect((await client.getEntry("job/2"))?.ttlMs).toBeGreaterThan(HOUR_MS / 2);
  expect(await client.keyspace("shop").get("order")).toBe("1");
  const shop = (await client.admin.listKeyspaces()).find(({ name }) => name === "shop");
  expect(shop?.defaultTtlMs).toBe(100 * 365 * 24 * HOUR_MS);
  const quota = (await client.quotas.list()).find(({ keyspace }) => keyspace === "shop");
  expect(quota?.maxKeys).toBe(7);
  expect(JSON.parse(JSON.stringify(await client.access.list()))).toMatchObject(recorded.access);
  await using lock = await client.lock("lock");
  expect(lock.token).toBeGreaterThan(recorded.fencingToken);
  if (recorded.context === undefined) return;
  expect(await client.getMany(KEYS, { consistent: true })).toEqual(KEYS);
  expect((await client.getEntry("a"))?.ttlMs).toBeGreaterThan(HOUR_MS / 2);
  expect((await client.quorum("carts").get("cart")).values.toSorted()).toEqual(["milk", "tea"]);
  expect(await client.keyspace("carts").get("gone")).toBeUndefined();
}

describe.each(releasesWith("secured"))("of release $version", ({ commit, version }) => {
  const unpack = (nodes: TestNodes) =>
    unpackAtItsTime<Secured>(`${commit}-secured`, nodes.dataDir("."));

  test.each(["stopped", "killed"] as const)(
    "an encrypted node that was %s keeps its users, quotas, holds and siblings",
    (end) =>
      withNodes(async (nodes) => {
        const recorded = unpack(nodes)[end];
        if (isFrom(version, "0.9.0")) expectSealedMap(nodes, end);
        const { address } = await startRecorded(nodes, end, recorded);
        await expectData(address, recorded);
        const { token, context } = recorded;
        await using client = connect(address, { token });
        expect(await client.take({ prefix: "job/", limit: 5 })).toMatchObject([{ key: "job/2" }]);
        if (context === undefined) return;
        // A context that the release handed out still replaces what it has seen.
        await client.quorum("carts").put("cart", "both", { context });
        expect((await client.quorum("carts").get("cart")).values).toEqual(["both"]);
      }),
  );

  test("an encrypted backup restores with its incremental one", () =>
    withNodes(async (nodes) => {
      const { stopped, backupKey } = unpack(nodes);
      const { address } = await nodes.start({ nodeId: "restored" });
      await using client = connect(address, { token: stopped.token });
      const chain = ["sealed", "sealed-incremental"].map((name) => nodes.dataDir(name));
      await restore(client, chain, { encryptionKey: backupKey, encryption: false });
      await expectData(address, stopped);
      expect(await client.get("incremental")).toBe("sealed");
    }));

  test("a chain of backups is continued by this build, and restores", () =>
    withNodes(async (nodes) => {
      const { stopped } = unpack(nodes);
      const chain = ["plain", "plain-incremental", "today"].map((name) => nodes.dataDir(name));
      const source = await startRecorded(nodes, "stopped", stopped);
      await using from = connect(source.address, { token: stopped.token });
      await from.put("today", "added");
      await backup(from, chain[2]!, { base: chain[1]!, encryption: false });
      const { address } = await nodes.start({ nodeId: "restored" });
      await using client = connect(address, { token: stopped.token });
      await restore(client, chain, { encryption: false });
      await expectData(address, stopped);
      expect(await client.getMany(["incremental", "today"])).toEqual(["sealed", "added"]);
    }));
});
