import { Writable } from "node:stream";
import { createTestServer, type TestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import { expect, test } from "vitest";
import { titan } from "./rig.js";

const portsOf = (server: TestServer) => ({
  openClient: async () => server.client({ keys: "bytes", values: "bytes" }),
});

test("watch resumes within a batch from any line that has a position", async () => {
  await using server = createTestServer({ shards: 1 });
  await server.client().batch(["a", "b", "c"].map((key) => ({ type: "put", key, value: "v" })));
  const watch = async (from: unknown, limit: string) => {
    const words = ["watch", "--json", "--positions", "-n", limit, "--from", JSON.stringify(from)];
    const lines = (await titan(words, { ports: portsOf(server) })).stdout.trimEnd().split("\n");
    return lines.map((line) => JSON.parse(line) as { key?: string; position: unknown });
  };
  const following: unknown[] = [];
  for (const { position } of await watch([{ shard: 0, revision: 0 }], "2")) {
    following.push((await watch(position, "1"))[1]?.key);
  }
  expect(following).toEqual(["a", "b", "c", "c"]);
  expect(await titan(["watch", "--positions"])).toMatchObject({ code: 2 });
});

test("take fails if the entries that it removed cannot be written", async () => {
  await using server = createTestServer({ shards: 1 });
  await server.client().put("job", "v");
  const closed = Object.assign(new Error("EPIPE"), { code: "EPIPE" });
  const stdout = new Writable({ write: (_chunk, _encoding, done) => done(closed) });
  const ports = { ...portsOf(server), stdout };
  const { code, stderr } = await titan(["take", "job", "--json"], { ports });
  expect(code).toBe(1);
  expect(stderr).toContain('"outcome":"unknown"');
});

test.each(["export", "records export users"])("%s fails if its output is closed", async (line) => {
  await using server = createTestServer({ shards: 1 });
  await (await openCollection(server.client(), "users", { key: "id" })).put({ id: 1 });
  const closed = Object.assign(new Error("EPIPE"), { code: "EPIPE" });
  const stdout = new Writable({ write: (_chunk, _encoding, done) => done(closed) });
  const { code, stderr } = await titan(line.split(" "), { ports: { ...portsOf(server), stdout } });
  expect([code, stderr]).toEqual([1, expect.stringContaining("the output was closed")]);
});
