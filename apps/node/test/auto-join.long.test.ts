import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { freeAddresses, waitUntil } from "@titan/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { type NodeOptions, type RunningNode, startNode } from "../src/index.js";
import { silentLogger } from "../src/model/logger.js";
import { partsOf } from "../src/wiring/running-node.js";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 120_000 });

/** Nodes n0 to n2 with fixed addresses, of which `--peers` lists the first few. */
async function nodeSet(listed: number, token?: string) {
  const root = mkdtempSync(join(tmpdir(), "titan-auto-join-"));
  const rootTokenFile = token && join(root, "token");
  if (rootTokenFile) writeFileSync(rootTokenFile, token);
  const addresses = await freeAddresses(6);
  const grpc = addresses.slice(0, 3);
  const peers = grpc.slice(0, listed).map((one, n) => `n${n}@${one}@${addresses[3 + n]}`);
  const starts: Promise<RunningNode | undefined>[] = [];
  const end = new AbortController();
  const client = new TitanClient({ endpoints: grpc, timeoutMs: 60_000, token });
  onTestFinished(async () => {
    end.abort();
    await client.close();
    await Promise.all(starts.map(async (node) => (await node)?.close()));
    rmSync(root, { recursive: true });
  });
  const start = (n: number, options: NodeOptions = {}): Promise<RunningNode> => {
    const node = startNode({
      autoJoin: true,
      nodeId: `n${n}`,
      peers: peers.join(","),
      grpcAddr: grpc[n],
      raftAddr: addresses[3 + n],
      httpAddr: "127.0.0.1:0",
      dataDir: join(root, `n${n}`),
      rootTokenFile,
      shards: 2,
      sync: "never",
      signal: end.signal,
      ...options,
    });
    starts.push(node.catch(() => undefined));
    return node;
  };
  const wipe = async (node: RunningNode): Promise<void> => {
    await node.close();
    rmSync(join(root, node.nodeId), { recursive: true });
  };
  const nodes = await Promise.all([start(0), start(1), start(2)]);
  await Promise.all(nodes.map(caughtUp));
  return { root, grpc, client, nodes, start, wipe };
}

const probe = (node: RunningNode, path: string) => fetch(`http://${node.httpAddress}${path}`);
const caughtUp = (node: RunningNode) =>
  waitUntil(async () => (await probe(node, "/rolloutz")).ok, { what: node.nodeId });
const mapOf = (node: RunningNode) => partsOf(node).cluster.map.current;

test("a wiped first node waits while the others are down, and then replaces its former self in the cluster", async () => {
  const { client, nodes, start, wipe } = await nodeSet(3);
  await client.put("k", "v");
  await client.admin.createKeyspace("q", { quorum: {} });
  await client.keyspace("q").put("k", "w");
  await Promise.all([wipe(nodes[0]), nodes[1].close(), nodes[2].close()]);

  const messages: string[] = [];
  const info = (_: object, message: string): void => void messages.push(message);
  const starting = start(0, { logger: { ...silentLogger, info } });
  await waitUntil(() => messages.join().includes("waiting for a cluster"), { what: "a round" });
  const minority = await start(1);
  expect((await probe(minority, "/livez")).status).toBe(200);
  expect((await probe(minority, "/readyz")).status).toBe(200);
  expect((await probe(minority, "/rolloutz")).status).toBe(503);
  expect(mapOf(minority).nodes.map(({ state }) => state)).toEqual(["active", "active", "active"]);

  await start(2);
  const node = await starting;
  await caughtUp(node);
  const { clusterId, shards } = mapOf(node);
  expect(clusterId).toBe(mapOf(minority).clusterId);
  for (const { replicas } of shards) expect(new Set(replicas)).toEqual(new Set([2, 3, 4]));
  expect(partsOf(node).cluster.meta.voters).toContain(4);
  await minority.close();
  expect(await client.get("k")).toBe("v");
  expect(await client.keyspace("q").get("k")).toBe("w");
});

test("the only listed node finds its cluster by a seed, and a departed one joins again", async () => {
  const { root, grpc, client, nodes, start, wipe } = await nodeSet(1);
  await client.put("k", "v");
  const elsewhere = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0", dataDir: join(root, "x") };
  await expect(start(1, elsewhere)).rejects.toThrow("there is a node n1 already");
  expect(mapOf(nodes[0]).nodes.map(({ state }) => state)).toEqual(["active", "active", "active"]);

  await wipe(nodes[0]);
  const first = await start(0, { join: grpc.slice(2) });
  await caughtUp(first);
  expect(mapOf(first).clusterId).toBe(mapOf(nodes[1]).clusterId);

  await client.admin.leave("n2", { allowFewerReplicas: true });
  await nodes[2].left;
  await nodes[2].close();
  const foreign = join(root, "n2", "lost+found");
  mkdirSync(foreign);
  const again = await start(2);
  await caughtUp(again);
  expect(partsOf(again).cluster.self).toBe(5);
  expect(existsSync(foreign)).toBe(true);
  expect(await client.get("k")).toBe("v");
});

test("with access control but no TLS, replacing a member requires the token", async () => {
  const { client, nodes, start, wipe } = await nodeSet(3, "0123456789abcdef".repeat(4));
  await client.put("k", "v");
  await wipe(nodes[1]);
  await expect(start(1, { rootTokenFile: undefined })).rejects.toThrow("token");
  expect(mapOf(nodes[0]).nodes.map(({ state }) => state)).toEqual(["active", "active", "active"]);
  await caughtUp(await start(1));
  await nodes[0].close();
  expect(await client.get("k")).toBe("v");
});

test("--auto-join without other nodes is rejected", async () => {
  await expect(startNode({ autoJoin: true, nodeId: "n0" })).rejects.toThrow(
    "requires --node-id, and --peers or --join",
  );
});
