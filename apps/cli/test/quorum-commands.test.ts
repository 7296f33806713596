import { createTestServer } from "@titan/client/testing";
import { expect, test, vi } from "vitest";
import { THREE } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

async function start() {
  const client = testClient();
  const run = (line: string) => titan(line.split(" "), { client });
  await run("keyspace create carts --quorum --w 1 --sloppy");
  return { run, carts: (line: string) => run(`${line} --keyspace carts`) };
}

test("keyspaces shows the kind and its settings", async () => {
  const { stdout } = await (await start()).run("keyspaces");
  expect(stdout).toMatch(/carts .* quorum, R=majority, W=1, sloppy\ndefault .* raft\n/);
});

test("concurrent puts remain siblings until a write passes their causal context", async () => {
  const { carts } = await start();
  const missing = await carts("get k --siblings --json");
  expect(missing.code).toBe(3);
  const { context } = JSON.parse(missing.stdout) as { context: string };
  await carts(`put k tea --context ${context}`);
  expect((await carts(`put k jam --context ${context}`)).stdout).toContain(
    "kept 1 concurrent value",
  );
  expect((await carts(`delete k --context ${context}`)).stdout).toContain(
    "kept 2 concurrent values",
  );
  expect(await carts("get k --consistency all")).toMatchObject({
    stdout: "jam",
    stderr: "titan: the newest of 2 concurrent values; --siblings prints all\n",
  });
  const { stdout } = await carts("get k --siblings --r 2");
  const both = /^value\tjam\nvalue\ttea\ncontext\t(\S+)\n$/.exec(stdout)?.[1];
  await carts(`put k both --context ${both} --consistency quorum`);
  expect(JSON.parse((await carts("get k --json")).stdout)).toMatchObject({
    value: "both",
    siblings: 1,
  });
  expect((await carts("scan --consistency one")).stdout).toBe("k\tboth\n");
  expect((await carts("delete k --consistency one")).code).toBe(0);
});

test("reads of a named Raft keyspace still accept the consistency levels one, quorum and all", async () => {
  const { run } = await start();
  await run("put k v");
  expect((await run("scan --keyspace default --consistency one")).stdout).toBe("k\tv\n");
  const { stdout, stderr } = await run("get k --keyspace default --consistency all");
  expect([stdout, stderr]).toEqual(["v", expect.stringContaining("only a majority")]);
});

test.each([
  ["keyspace create other --w 2", 2, "only to create --quorum"],
  ["keyspace drop carts --quorum", 2, "only to create"],
  ["get k --r 1 --consistency stale", 2, "not stale"],
  ["put k v --w 0", 2, "--w"],
  ["put k v --consistency all", 1, "is a Raft keyspace"],
  ["get k --siblings", 1, "--keyspace"],
  ["put k v --keyspace carts --w 4", 1, "replication factor"],
  ["put k v --keyspace carts --context -x", 1, "get --siblings"],
  ["increment k --keyspace carts", 1, "needs consensus"],
])("the invalid quorum command %s is refused", async (line, code, text) => {
  const result = await (await start()).run(line);
  expect([result.code, result.stderr]).toEqual([code, expect.stringContaining(text)]);
});

test("an import does not resend a quorum write whose response is lost", async () => {
  await using server = createTestServer();
  await server.client().admin.createKeyspace("carts", { quorum: true });
  server.failNext({ method: "put", outcome: "unknown" });
  const openClient = async () => server.client({ keys: "bytes", values: "bytes" });
  const stage = { stdin: '{"key":"k","value":"a"}', ports: { openClient } };
  expect((await titan(["import", "--keyspace", "carts"], stage)).code).toBe(5);
});

test.each([
  ["--w 1", "", "all"],
  ["--r 1", "", "quorum"],
  ["--sloppy", "", "all"],
  ["--r 1 --w 3", "", undefined],
  ["--w 1", " --consistency one", "one"],
])("a keyspace with %s is exported%s at the level %s", async (settings, flags, level) => {
  const client = testClient();
  client.cluster = THREE;
  const run = (line: string) => titan(line.split(" "), { client });
  await run(`keyspace create carts --quorum ${settings}`);
  const view = client.keyspace("carts");
  vi.spyOn(client, "keyspace").mockReturnValue(
    Object.assign(view, { status: client.status.bind(client) }),
  );
  const scan = vi.spyOn(view, "scan");
  expect((await run(`export --keyspace carts${flags}`)).code).toBe(0);
  expect(scan.mock.lastCall?.[0]?.consistency).toBe(level);
});

test("with --default-ttl apply, import handles siblings without listing keyspaces", async () => {
  const client = testClient();
  await client.admin.createKeyspace("carts", { quorum: true });
  const list = vi.spyOn(client.admin, "listKeyspaces");
  const stdin = '{"key":"k","value":"a"}\n{"key":"k","value":"b","sibling":true}\n';
  const into = (name: string, ...flags: string[]) =>
    titan(["import", "--keyspace", name, "--default-ttl", "apply", ...flags], { client, stdin });
  expect(await into("carts")).toMatchObject({ code: 0, stderr: "" });
  expect((await client.quorum("carts").get("k")).values).toHaveLength(2);
  expect(await into("carts", "--dry-run")).toMatchObject({ code: 0, stderr: "" });
  expect(await into("default")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("--accept-loss"),
  });
  expect((await into("default", "--accept-loss")).stderr).toContain("only the newest sibling");
  expect(String(await client.storedValue("k"))).toBe("b");
  expect([list.mock.calls, client.methods.includes("listKeyspaces")]).toEqual([[], false]);
});
