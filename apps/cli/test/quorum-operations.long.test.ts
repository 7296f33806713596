import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { titan } from "./rig.js";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const LONG_TIMEOUT = { timeout: 60_000, interval: 200 };
let cluster: TestCluster;
let client: TitanClient;

function run(line: string, stdin = "") {
  const openClient = async ({ endpoints }: ClientSettings) =>
    new TitanClient({ endpoints, keys: "bytes", values: "bytes" });
  const words = `${line} --timeout 60s --endpoint ${cluster.endpoint("n1")}`.split(" ");
  return titan(words, { stdin, ports: { openClient } });
}

async function metrics(): Promise<string> {
  return (await fetch(`http://${cluster.node("n1").httpAddress}/metrics`)).text();
}

beforeAll(async () => {
  cluster = await TestCluster.start({ shards: 2, httpAddr: "127.0.0.1:0", repairInterval: 200 });
  client = cluster.client("n1");
});
afterAll(() => cluster.shutdown());

test("a cluster without quorum keyspaces reports nothing about them", async () => {
  expect(await metrics()).not.toMatch(/^titan_quorum/m);
  expect((await run("doctor")).stdout).not.toMatch(/quorum/i);
});

test("export and import keep siblings, and a repeated import adds none", async () => {
  for (const name of ["carts", "copy"]) await run(`keyspace create ${name} --quorum`);
  expect(
    await run("batch a tea b 2 gone 3 --non-atomic --keyspace carts --consistency all"),
  ).toMatchObject({
    code: 0,
  });
  await client.quorum("carts").put("a", "milk", { context: "", ttlMs: 3_600_000 });
  await client.quorum("carts").delete("gone");
  const { stdout } = await run("export --keyspace carts --consistency all");
  expect(stdout.replaceAll(/:\d+/g, ":T").split("\n")).toEqual([
    '{"key":"a","value":"tea"}',
    '{"key":"a","value":"milk","ttlMs":T,"expiresAtMs":T,"sibling":true}',
    '{"key":"b","value":"2"}',
    "",
  ]);
  for (const flags of ["", " --w 3"]) {
    expect(await run(`import --keyspace copy${flags}`, stdout)).toMatchObject({
      stdout: "OK: Imported 2 keys\n",
      stderr: "",
    });
    const { siblings } = await client.quorum("copy").get("a");
    const minutes = siblings.map(({ value, ttlMs = 0 }) => [
      value,
      10 * Math.round(ttlMs / 600_000),
    ]);
    expect(minutes).toHaveLength(2);
    expect(Object.fromEntries(minutes)).toEqual({ milk: 60, tea: 0 });
  }
  expect((await run("import --accept-loss", stdout)).stderr).toContain("only the newest sibling");
  expect(await client.get("a")).toBe("milk");

  const reordered = stdout.split("\n").reverse().join("\n");
  expect((await run("import --dry-run", reordered)).stderr).toContain("sibling does not follow");

  const firstExpired = stdout.replace('"tea"', '"tea","expiresAtMs":1');
  await run("import --keyspace copy", firstExpired);
  expect((await client.quorum("copy").get("a")).values).toEqual(["milk"]);
});

test("doctor, status and metrics show hints until they are delivered", async () => {
  const doctor = async () => (await run("doctor")).stdout;
  await cluster.stop("n3");
  await client.keyspace("carts").put("c", "hinted");
  await expect
    .poll(doctor, LONG_TIMEOUT)
    .toMatch(/n3 is down.*Restart it.*- n1 has \d+ undelivered hint/s);
  expect(await doctor()).toContain("titan leave n3 --force");
  expect((await run("status")).stdout).toMatch(/^quorum +\d+ keys, \d tombstones?, [1-9] hints?/m);
  expect((await run("locate c")).stdout).toMatch(/^n3 .*not reachable/m);
  await expect.poll(metrics, LONG_TIMEOUT).toMatch(/^titan_quorum_hints [1-9]/m);

  await cluster.start("n3");
  await expect.poll(doctor, LONG_TIMEOUT).toContain("no undelivered hints");
  await expect
    .poll(metrics, LONG_TIMEOUT)
    .toMatch(/^titan_quorum_hints 0$.*^titan_quorum_hints_delivered_total [1-9]/ms);
});
