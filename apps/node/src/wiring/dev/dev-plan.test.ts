import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseDevOptions, planDevCluster } from "./dev-plan.js";

function devDirectory(grpcAddr: string) {
  const dataDir = mkdtempSync(join(tmpdir(), "titan-dev-plan-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const plan = async (nodes: number) => {
    const args = ["--data-dir", dataDir, "--grpc-addr", grpcAddr, "--nodes", String(nodes)];
    const planned = await planDevCluster(parseDevOptions(args), {});
    planned.save();
    return { ...planned, addresses: planned.nodes.map((node) => node.grpcAddr) };
  };
  const admit = (id: string): void => {
    mkdirSync(join(dataDir, id));
    writeFileSync(join(dataDir, id, "cluster-map.json"), "");
  };
  return { plan, admit };
}

test("automatically chosen ports may change until their nodes are members, and explicit ones never", async () => {
  const { plan, admit } = devDirectory("127.0.0.1:0");
  const failed = await plan(1);
  expect(failed.abandonNewPorts()).toBe(true);
  const first = await plan(1);
  expect(first.addresses).not.toEqual(failed.addresses);
  admit("n1");
  expect(first.abandonNewPorts()).toBe(false);
  const grown = await plan(2);
  expect(grown.abandonNewPorts()).toBe(true);
  const { addresses } = await plan(2);
  expect(addresses[0]).toBe(first.addresses[0]);
  expect(addresses[1]).not.toBe(grown.addresses[1]);
  expect((await devDirectory("127.0.0.1:7420").plan(1)).abandonNewPorts()).toBe(false);
});

test("a new cluster gets four shards, and its members and later nodes no --shards", async () => {
  const { plan, admit } = devDirectory("127.0.0.1:7420");
  expect((await plan(2)).nodes.map(({ settings }) => settings.shards)).toEqual([4, 4]);
  admit("n1");
  admit("n2");
  expect((await plan(3)).nodes.flatMap(({ args }) => args)).not.toContain("--shards");
});

test("a cluster's only initial member gets --join once another node has joined", async () => {
  const { plan, admit } = devDirectory("127.0.0.1:7420");
  await plan(1);
  expect((await plan(2)).nodes[0]?.settings).toMatchObject({ peers: [], join: [] });
  admit("n2");
  const { settings } = (await plan(2)).nodes[0] ?? {};
  expect(settings).toMatchObject({ join: ["127.0.0.1:7422"] });
});
