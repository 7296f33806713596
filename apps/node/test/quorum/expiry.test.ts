import { expect, test } from "vitest";
import { QuorumNodes, SCOPE, text } from "../support/quorum-nodes.js";

const HOUR_MS = 3_600_000;
const NONE = new Uint8Array(0);
const REFUSED = { code: "QUORUM_UNAVAILABLE", message: expect.stringContaining("--trust-clock") };

async function listed(world: QuorumNodes): Promise<string[]> {
  const { keyspace } = world;
  const range = {
    keyspace: keyspace.number,
    from: NONE,
    afterFrom: false,
    to: NONE,
    reverse: false,
  };
  const page = { maxKeys: 10, maxBytes: 1_000, keysOnly: false };
  const { entries } = await world.node(1).calls.list(keyspace, { range, page }, SCOPE);
  return entries.map(({ key }) => text(key));
}

async function loneNode(): Promise<QuorumNodes> {
  const world = await QuorumNodes.start({ r: 1, w: 1 });
  world.isolated = [1];
  await world.node(1).put("brief", "v", { ttlMs: 1_000 });
  await world.node(1).put("long", "v", { ttlMs: 24 * HOUR_MS });
  return world;
}

async function reboot(world: QuorumNodes, aheadMs: number): Promise<void> {
  await world.restart(1);
  Object.assign(world.node(1).time, { aheadMs, isGuess: true });
}

test.each(["get", "scan"])(
  "a value that a %s found expired stays expired after a reboot",
  async (call) => {
    const world = await loneNode();
    await world.pass(1_000);
    if (call === "get") expect(await world.node(1).values("brief")).toEqual([]);
    else expect(await listed(world)).toEqual(["long"]);
    await reboot(world, -HOUR_MS);
    expect(await world.node(1).values("brief")).toEqual([]);
    expect(await listed(world)).toEqual(["long"]);
  },
);

test("a value that may have expired while the machine was off is neither returned nor lost", async () => {
  const world = await loneNode();
  await reboot(world, HOUR_MS);
  await expect(world.node(1).get("brief")).rejects.toMatchObject(REFUSED);
  await expect(listed(world)).rejects.toMatchObject(REFUSED);
  expect(await world.node(1).values("long")).toEqual(["v"]);
  Object.assign(world.node(1).time, { aheadMs: 0, isGuess: false });
  expect(await listed(world)).toEqual(["brief", "long"]);
});

test("a range deletion removes a value whose expiry is uncertain", async () => {
  const world = await loneNode();
  await reboot(world, HOUR_MS);
  const call = { keyspace: world.keyspace, limits: SCOPE, writeId: undefined };
  const range = { prefix: Buffer.from("b"), start: NONE, end: NONE, cursor: NONE };
  expect(await world.node(1).plain.deleteRange(range, call)).toMatchObject({ deleted: 1 });
  expect(await listed(world)).toEqual(["long"]);
});

test("hints and read repair keep an expiry, and the replaced value stays replaced", async () => {
  const world = await QuorumNodes.start();
  await world.node(1).put("k", "old", { w: 3 });
  world.isolated = [3];
  const [written] = (await world.node(1).put("k", "new", { ttlMs: 5_000 })).siblings;
  await world.pass(4_000);
  world.isolated = [];
  await world.pass(2_000);
  expect(world.node(3).record("k")?.siblings[0]?.value.expiresAtMs).toBe(written?.expiresAtMs);
  for (const r of [1, 3]) expect(await world.node(3).values("k", { r })).toEqual([]);
});
