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
  ["x 1 y 2 z 3 --atomic", "shard"],
  ["x 1 --atomic --non-atomic", "cannot be used with"],
  ["x.ndjson y.ndjson", "reads one file"],
])("batch %s stores nothing", async (words, message) => {
  const { code, stderr } = await run(`batch ${words}`);
  expect(code).not.toBe(0);
  expect(stderr).toContain(message);
  expect(await server.client().getMany(["x", "x.ndjson"])).toEqual([undefined, undefined]);
});

test("locate goes by the hash tag", async () => {
  for (const key of ["a", "cart:{a}:1"]) {
    expect(JSON.parse((await run(`locate ${key} --json`)).stdout)).toMatchObject({
      key,
      token: "d24ec4f1a98c6e5b",
      shard: 6,
      replicas: [{ reachable: true }],
    });
  }
});
