import { createTestServer } from "@titan/client/testing";
import { expect, test } from "vitest";
import { titan } from "./rig.js";

const server = createTestServer({ shards: 8 });
const openClient = async () => server.client({ keys: "bytes", values: "bytes" });
const run = (line: string) => titan(line.split(" "), { ports: { openClient } });

test("batch stores pairs across shards, and the last value of a key wins", async () => {
  expect((await run("batch a 1 b - c 3 a 4")).stdout).toBe("OK: Applied 4 operations\n");
  expect(await run("batch --hex 64 35")).toMatchObject({ code: 0, stderr: "" });
  expect(await server.client().getMany(["a", "b", "c", "d"])).toEqual(["4", "-", "3", "5"]);
});

test.each([
  ["x 1 y", "key 'y' has no value"],
  ["x.ndjson y.ndjson", "reads one file"],
])("batch %s stores nothing", async (words, message) => {
  const { code, stderr } = await run(`batch ${words}`);
  expect(code).not.toBe(0);
  expect(stderr).toContain(message);
  expect(await server.client().getMany(["x", "x.ndjson"])).toEqual([undefined, undefined]);
});

test("an atomic batch spans shards", async () => {
  expect(await run("batch e 1 f 2 g 3")).toMatchObject({ code: 0, stderr: "" });
  expect(await server.client().getMany(["e", "f", "g"])).toEqual(["1", "2", "3"]);
});

test("pairs that cannot be atomic are refused without --non-atomic", async () => {
  await server.client().admin.createKeyspace("loose", { quorum: {} });
  const refused = { code: 1, stderr: expect.stringContaining("Add --non-atomic") };
  expect(await run("batch a 1 b 2 --keyspace loose")).toMatchObject(refused);
  expect((await run("mget a b --non-atomic --keyspace loose")).stdout).toBe("");
  expect((await run("batch a 1 b 2 --non-atomic --keyspace loose")).code).toBe(0);
  expect((await run("mget a b --non-atomic --keyspace loose")).stdout).toBe("a\t1\nb\t2\n");
  expect((await run("mget a b --keyspace loose")).stderr).toContain("quorum keyspace");
});

test("mget prints keys in the order given, and reports missing ones", async () => {
  await run("batch m one\ntwo n 2");
  expect(await run("mget n m")).toMatchObject({ code: 0, stdout: "n\t2\nm\tone\\ntwo\n" });
  expect(await run("mget none n --json")).toMatchObject({
    code: 3,
    stdout: '{"found":false,"key":"none"}\n{"found":true,"key":"n","value":"2"}\n',
  });
  expect(await run("mget --hex 6e")).toMatchObject({ stdout: "6e\t32\n", stderr: "" });
  expect((await run("mget")).code).toBe(2);
});

test("locate finds a key's shard from its hash tag", async () => {
  for (const key of ["a", "cart:{a}:1"]) {
    expect(JSON.parse((await run(`locate ${key} --json`)).stdout)).toMatchObject({
      key,
      token: "d24ec4f1a98c6e5b",
      shard: 6,
      replicas: [{ reachable: true }],
    });
  }
});
