import { expect, test } from "vitest";
import { failure, newWorld, putCommand } from "../support/shard-calls.js";
import { MachineFixture } from "../support/shard-machine.js";
import { LIMITS } from "../support/shard-world.js";

const FILLS_THE_BUFFER = "x".repeat(70_000);

function settledBy(promise: Promise<unknown>): () => boolean {
  let isDone = false;
  const end = (): void => {
    isDone = true;
  };
  promise.then(end, end);
  return () => isDone;
}

async function flush(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) {
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
  }
}

test("a full disk blocks a shard, and waiting commands are applied once there is space", async () => {
  const fixture = await MachineFixture.open();
  fixture.fileSystem.capacityBytes = 0;
  await fixture.put("a", FILLS_THE_BUFFER);
  const waiting = fixture.put("b", "x".repeat(20_000));
  const isDone = settledBy(waiting);
  for (let turn = 0; turn < 3; turn += 1) {
    await flush();
    fixture.clock.advance(1000);
  }
  expect(isDone()).toBe(false);
  expect(fixture.machine.appliedIndex).toBe(1);
  expect(fixture.records()).toHaveLength(1);
  fixture.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  fixture.clock.advance(1000);
  await waiting;
  expect(fixture.machine.appliedIndex).toBe(2);
  await fixture.machine.close();
});

test("closing does not wait for a full disk", async () => {
  const fixture = await MachineFixture.open();
  fixture.fileSystem.capacityBytes = 0;
  await fixture.put("a", FILLS_THE_BUFFER);
  const waiting = fixture.put("b", "x".repeat(20_000));
  await flush();
  const refused = expect(waiting).rejects.toThrow();
  await fixture.machine.close();
  await refused;
});

test("a node with a full disk can still stop, and its shard reports each change once", async () => {
  const world = newWorld({ shard: { bufferMs: 5 } });
  const [replica] = await world.found(1);
  await world.put("a", "1");
  await world.run(10);
  const before = replica!.status().appliedIndex;
  const { fileSystem, log, host } = world.node(1);
  fileSystem.capacityBytes = 0;
  await world.put("b", "x".repeat(20_000));
  await world.run(10);
  // Room for what a stop writes, but not for the value.
  const used = fileSystem.paths().map((path) => fileSystem.contents(path).length);
  fileSystem.capacityBytes = used.reduce((sum, bytes) => sum + bytes, 10_000);
  await world.settled(replica!.close());
  await world.settled(host.close());
  world.nodes.delete(1);

  fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  const again = await world.start(1, undefined, { log, fileSystem });
  expect(await world.get(again, "b")).toHaveLength(20_000);
  const history = await world.settled(again.changes(before, 0, LIMITS));
  const keys = history.type === "changes" ? history.changes.map(({ key }) => String(key)) : [];
  expect(keys).toEqual(["b"]);
});

test("a replica whose disk fails stops and reports it, and the others continue", async () => {
  const world = newWorld();
  await world.found(3);
  await world.put("a", "1");
  const leader = await world.leader();
  const id = [...world.nodes.values()].find(({ replica }) => replica === leader)?.id ?? 0;
  const fault = { type: "error", code: "EIO" } as const;
  world.node(id).fileSystem.faults.add({ fault, kind: "write", path: /shards/u, times: 1000 });
  await world.settled(leader.propose(putCommand("a", "2"), LIMITS));
  await world.until(() => !leader.isLeader);
  expect(leader.status()).toMatchObject({ shard: 0, role: "follower" });
  const again = await failure(
    world,
    leader.read(1, [Buffer.from("a")], { type: "linearizable" }, LIMITS),
  );
  expect(again.code).toBe("STORE_FAILED");
  // Whoever watches is to ask another replica.
  const news = await failure(world, leader.changes(leader.status().appliedIndex, 0, LIMITS));
  expect(news.code).toBe("STORE_FAILED");
  expect(await world.get(await world.leader(), "a")).toBe("2");
  await world.put("a", "3");
  expect(await world.get(await world.leader(), "a")).toBe("3");
});

test("a checksum that finds damage reports it, and the next checksum is still computed", async () => {
  const fixture = await MachineFixture.open();
  await fixture.put("a", "the value of a");
  await fixture.machine.sync();
  const path = fixture.fileSystem.paths().find((one) => one.endsWith(".data")) ?? "";
  const at = Buffer.from(fixture.fileSystem.contents(path)).indexOf("the value of a");
  fixture.fileSystem.flipBit(path, at, 0);
  await fixture.run({ type: "checksum" });
  const first = fixture.index;
  await expect(fixture.machine.checksum(first)).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
  fixture.fileSystem.flipBit(path, at, 0);
  await fixture.run({ type: "checksum" });
  expect(await fixture.machine.checksum(fixture.index)).toMatchObject({ index: fixture.index });
  await fixture.machine.close();
});

test("overwriting a damaged value clears the damage, once all other values have been read", async () => {
  const world = newWorld({ shard: { bufferMs: 5 } });
  const [replica] = await world.found(1);
  await world.put("a", "the value of a");
  await world.run(10);
  const { fileSystem } = world.node(1);
  const holds = (path: string): number =>
    Buffer.from(fileSystem.contents(path)).indexOf("the value of a");
  const path = fileSystem.paths().find((one) => one.endsWith(".data") && holds(one) >= 0) ?? "";
  fileSystem.flipBit(path, holds(path), 0);
  await expect(world.get(replica!, "a")).rejects.toMatchObject({ code: "CORRUPT" });
  expect(replica!.damage).toBeDefined();
  await world.put("a", "another one");
  const answer = await world.run1({ type: "checksum" });
  const revision = answer.type === "checksum" ? answer.revision : 0;
  expect(await world.settled(replica!.checksum(revision, LIMITS))).toBeDefined();
  expect(replica!.damage).toBeUndefined();
});
