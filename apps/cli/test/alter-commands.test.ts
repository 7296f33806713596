import { expect, test, vi } from "vitest";
import { THREE } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

async function start() {
  const client = testClient();
  client.cluster = { ...THREE, featureLevel: 12 };
  let nowMs = 0;
  const schedule = (delayMs: number, callback: () => void) => {
    nowMs += delayMs;
    queueMicrotask(callback);
    return () => undefined;
  };
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs, schedule };
  const run = (line: string) =>
    titan(line.split(" "), { client, ...(line.includes("--wait") && { ports: { clock } }) });
  await run("keyspace create carts --quorum --w 1 --sloppy");
  return { client, run };
}

test("keyspace alter changes only the given settings, and the values none and majority reset them", async () => {
  const { run } = await start();
  const altered = await run("keyspace alter carts --r 3 --default-ttl 2s");
  expect(altered).toMatchObject({ code: 0, stdout: "OK: Altered keyspace 'carts'\n" });
  expect((await run("keyspaces")).stdout).toMatch(/carts +expire after 2000 ms +quorum, R=3, W=1,/);
  await run("keyspace alter carts --w majority --default-ttl none");
  expect((await run("keyspaces")).stdout).toMatch(/carts +do not expire +quorum, R=3, W=majority,/);
});

test("keyspace alter sets a default TTL without a warning", async () => {
  const { run } = await start();
  await run("keyspace create shop");
  expect(await run("keyspace alter shop --default-ttl 2s")).toMatchObject({ code: 0, stderr: "" });
});

test.each([{ featureLevel: 11 }, {}])(
  "keyspace alter refuses a default TTL that collections could take, with the status %o",
  async (level) => {
    const { client, run } = await start();
    client.cluster = { ...THREE, ...level };
    await run("keyspace create shop --default-ttl 1s");
    expect(await run("keyspace alter shop --default-ttl 2s")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("below feature level 12"),
    });
    expect(client.methods).not.toContain("alterKeyspace");
    expect((await run("keyspace alter shop --default-ttl none")).code).toBe(0);
  },
);

test.each([
  ["keyspace alter carts", "needs --default-ttl, --r or --w"],
  ["keyspace alter carts --r 0", "--r"],
  ["keyspace alter carts --r 4", "replication factor"],
  ["keyspace alter carts --sloppy", "only to create"],
  ["keyspace alter default --w 1", "only a quorum keyspace has R and W"],
  ["keyspace alter other --w 1", "no keyspace"],
  ["keyspace drop carts --force", "only to alter"],
  ["replication 0", "the replication factor"],
  ["replication 10", "the replication factor"],
  ["replication 3", "needs 3 active nodes"],
])("the invalid command %s is refused", async (line, message) => {
  const { code, stderr } = await (await start()).run(line);
  expect(code).not.toBe(0);
  expect(stderr).toContain(message);
});

test("the commands replication and status show the progress of a new replication factor", async () => {
  const { client, run } = await start();
  const [first, ...rest] = THREE.shards;
  const shards = [{ ...first!, replicas: first!.replicas.slice(1) }, ...rest];
  client.cluster = { ...THREE, replicationFactor: 2, shards };
  const { stdout } = await run("replication");
  expect(stdout).toBe("Replication factor 2: 1 of 6 shards at 2 replicas\n");
  expect((await run("status")).stdout).toMatch(/^replicas +1 of 6 shards at 2 replicas$/m);
  expect((await run("doctor")).stdout).toMatch(/still have more replicas/);
});

test("replication --wait ends when all shards have their replicas", async () => {
  const { client, run } = await start();
  const set = vi.spyOn(client.alter, "replicationFactor").mockResolvedValue();
  client.cluster = THREE;
  expect((await run("replication 2 --force --wait 2s")).code).toBe(7);
  expect(set).toHaveBeenCalledWith(2, expect.objectContaining({ force: true }));
  const { code, stdout } = await run("replication 3 --wait 1h --json");
  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toEqual({ replicationFactor: 3, shards: 6, pendingShards: 0 });
});

test("the replication command warns about clients' own R and W values if there are quorum keyspaces", async () => {
  const { client, run } = await start();
  vi.spyOn(client.alter, "replicationFactor").mockResolvedValue();
  client.cluster = THREE;
  expect((await run("replication 5")).stderr).toContain("now need R + W > 5");
  await run("keyspace drop carts");
  expect((await run("replication 5")).stderr).toBe("");
});
