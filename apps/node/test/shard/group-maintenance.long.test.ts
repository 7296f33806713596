import { expect, test } from "vitest";
import { newWorld } from "../support/shard-calls.js";
import { LIMITS } from "../support/shard-world.js";

test("a key expires at the same log index on all replicas, and is reported as a change", async () => {
  const world = newWorld();
  const replicas = await world.found(3);
  const { revision } = (await world.put("a", "1", 500)) as { revision: number };
  await world.put("b", "2");
  await world.run(400);
  for (const replica of replicas) expect(await world.get(replica, "a")).toBe("1");
  await world.run(1500);
  const reported = new Set<string>();
  for (const replica of replicas) {
    expect(await world.get(replica, "a")).toBeUndefined();
    expect(await world.get(replica, "b")).toBe("2");
    const history = await world.settled(replica.changes(revision + 1, 0, LIMITS));
    if (history.type !== "changes") throw new Error("not compacted");
    expect(history.changes.map(({ kind }) => kind)).toEqual(["expire"]);
    reported.add(JSON.stringify(history.changes));
    expect(replica.status().keys).toBe(1);
  }
  expect(reported.size).toBe(1);
});

test("expired keys beyond one command's limit are removed by further commands", async () => {
  const world = newWorld();
  const [replica] = await world.found(1);
  const operations = Array.from({ length: 2500 }, (_, at) => ({
    type: "put" as const,
    key: Buffer.from(`k${at}`),
    value: Buffer.from("v"),
    ttlMs: 100,
  }));
  await world.run1({ type: "batch", keyspace: 1, operations });
  expect(replica?.status().keys).toBe(2500);
  await world.until(() => replica?.status().keys === 0, 5000);
});

test("keys of a dropped keyspace are removed, and no others", async () => {
  const dropped: number[] = [];
  const world = newWorld({ droppedKeyspaces: () => dropped });
  const replicas = await world.found(3);
  await world.put("a", "1");
  for (let at = 0; at < 1500; at += 500) {
    const operations = Array.from({ length: 500 }, (_, more) => ({
      type: "put" as const,
      key: Buffer.from(`k${at + more}`),
      value: Buffer.from("v"),
      ttlMs: 0,
    }));
    await world.run1({ type: "batch", keyspace: 9, operations });
  }
  expect((await world.leader()).hasKeyspace(9)).toBe(true);
  dropped.push(9);
  await world.until(() => replicas.every((replica) => !replica.hasKeyspace(9)), 10_000);
  for (const replica of replicas) expect(await world.get(replica, "a")).toBe("1");
});

test("replicas compute the same digest at the same log index", async () => {
  const world = newWorld();
  const replicas = await world.found(3);
  for (let at = 0; at < 50; at += 1) await world.put(`k${at}`, `${at}`, at % 3 === 0 ? 10_000 : 0);
  const checksum = await world.run1({ type: "checksum" });
  if (checksum.type !== "checksum") throw new Error("a checksum");
  await world.put("later", "1");
  const digests = [];
  for (const replica of replicas) {
    digests.push(await world.settled(replica.checksum(checksum.revision, LIMITS)));
  }
  expect(digests[0]).toMatchObject({ index: checksum.revision });
  expect(digests[1]).toEqual(digests[0]);
  expect(digests[2]).toEqual(digests[0]);
  const next = await world.run1({ type: "checksum" });
  if (next.type !== "checksum") throw new Error("a checksum");
  const changed = await world.settled((await world.leader()).checksum(next.revision, LIMITS));
  expect(changed?.sha256).not.toBe(digests[0]?.sha256);
});
