/** Access control, TLS and encryption at rest, on one cluster that loses and regains its majority. */

import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TitanClient } from "@titan/client";
import { freeAddresses, TestAuthority } from "@titan/testkit";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { abandon, partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { TlsRig, until } from "../tls/rig.js";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const MARKER = "very-secret";
const [ROOT, OLD_KEY, NEW_KEY] = ["a1".repeat(32), "b2".repeat(32), "c3".repeat(32)];
const DENIED = { reason: "PERMISSION_DENIED", outcome: "not-applied" };
const NO_MAJORITY = "cannot reach a majority to verify permissions";
const rig = new TlsRig();
const path = (...names: string[]): string => join(rig.directory, ...names);
const files = await (await TestAuthority.create(rig.directory)).node();
const addresses = await freeAddresses(6);
const peers = [0, 1, 2].map((at) => ({
  id: `n${at}`,
  grpcAddr: addresses[at]!,
  raftAddr: addresses[at + 3]!,
}));
const nodes: RunningNode[] = [];
const tokens = { lasting: "", expiring: "", revoked: "", owner: "", admin: "" };

async function start(at: number, ...keys: string[]): Promise<void> {
  const { id: nodeId, ...place } = peers[at]!;
  const encryptionKeyFile = path(`${nodeId}.keys`);
  writeFileSync(encryptionKeyFile, keys.join("\n"));
  nodes[at] = await rig.node({
    ...files,
    ...place,
    ...(keys.length > 0 && { encryptionKeyFile }),
    nodeId,
    peers,
    dataDir: path(nodeId),
    ports: {},
    rootTokenFile: path("root"),
    shutdownTimeout: 200,
  });
}

function as(token: string, at = 0): TitanClient {
  const tls = { caFile: files.tlsCaFile };
  return rig.client({
    endpoints: [addresses[at]!],
    discovery: false,
    tls,
    token,
    retry: { maxAttempts: 1 },
  });
}

function leaksOf(id: string, text: string = MARKER): string[] {
  return readdirSync(path(id), { recursive: true, encoding: "utf8" }).filter(
    (name) => statSync(path(id, name)).isFile() && readFileSync(path(id, name)).includes(text),
  );
}

beforeAll(async () => {
  writeFileSync(path("root"), ROOT);
  await Promise.all([start(0, OLD_KEY), start(1, OLD_KEY), start(2)]);
  const root = rig.client({
    endpoints: [addresses[0]!],
    tls: { caFile: files.tlsCaFile },
    token: ROOT,
  });
  const { access, admin } = root;
  await admin.createKeyspace("edge", { quorum: { r: 1, w: 1, savedRules: true } });
  await admin.createKeyspace("strict", { quorum: { r: 1, w: 1 } });
  await access.grantRole("shop", [
    { keyspace: "*", prefix: "shop/", permission: "read" },
    { keyspace: "*", prefix: "shop/", permission: "write" },
    { keyspace: "edge", prefix: "inbox/", permission: "write" },
  ]);
  await access.grantRole("owner", [{ keyspace: "own", permission: "admin" }]);
  for (const name of ["shop", "owner", "admin"]) await access.createUser(name, { roles: [name] });
  tokens.lasting = (await access.createToken("shop")).token;
  tokens.expiring = (await access.createToken("shop", { ttlMs: 3_600_000 })).token;
  tokens.owner = (await access.createToken("owner")).token;
  tokens.admin = (await access.createToken("admin")).token;
  const revoked = await access.createToken("shop");
  tokens.revoked = revoked.token;
  await access.revokeToken(revoked.id);
});
afterAll(() => rig.close());

test("prefix rules cover siblings, contexts and listings, and denials are audited", async () => {
  const edge = as(tokens.lasting).quorum("edge", { consistency: "all" });
  await edge.put(`shop/${MARKER}`, MARKER);
  const { context } = await as(ROOT).quorum("edge", { w: 3 }).put("staff/1", MARKER);
  await expect(edge.get("staff/1")).rejects.toMatchObject(DENIED);
  await expect(edge.put("staff/1", "v", { context })).rejects.toMatchObject(DENIED);
  await expect(edge.delete("staff/1", { context })).rejects.toMatchObject(DENIED);
  await expect(edge.entries().next()).rejects.toMatchObject(DENIED);
  const listed = [];
  for await (const { key } of edge.entries({ prefix: "shop/" })) listed.push(key);
  expect(listed).toEqual([`shop/${MARKER}`]);
  await edge.put("inbox/1", MARKER);
  expect(await edge.put("inbox/1", "v", { context: "" })).toEqual({ siblings: 2, context: "" });
  await expect(edge.get("inbox/1")).rejects.toMatchObject(DENIED);
  expect(rig.log.filter((line) => /"denied".*keyspace edge/.test(line))).toHaveLength(5);
  expect(rig.log.join()).not.toContain(MARKER);
});

test("only a cluster administrator can allow the use of locally saved access rules", async () => {
  const { admin } = as(tokens.owner);
  await expect(admin.createKeyspace("own", { quorum: { savedRules: true } })).rejects.toMatchObject(
    DENIED,
  );
  await admin.createKeyspace("own", { quorum: true });
  expect(rig.log.filter((line) => /"audit":"admin".*createQuorumKeyspace/.test(line))).toHaveLength(
    3,
  );
});

test("a node that reboots alone uses its saved access rules only where that is allowed", async () => {
  await Promise.all([abandon(nodes[1]!), abandon(nodes[2]!)]);
  await as(tokens.expiring).keyspace("edge").put("shop/hinted", MARKER);
  await until(() => partsOf(nodes[0]!).cluster.quorum.hints.count === 2);
  await nodes[0]!.close();
  expect(leaksOf("n0")).toEqual([]);
  // Without this file, the node can only guess the cluster's time, as after a reboot.
  rmSync(path("n0", "clock.json"));
  await start(0, NEW_KEY, OLD_KEY);

  const edge = (token: string) => as(token).keyspace("edge");
  await edge(tokens.lasting).put("shop/alone", MARKER);
  expect(await edge(tokens.lasting).get("shop/hinted")).toBe(MARKER);
  expect((await edge(tokens.lasting).keys({ prefix: "shop/", limit: 1 }).next()).value).toBe(
    "shop/alone",
  );
  expect(await edge(tokens.lasting).count({ prefix: "shop/alone" })).toBe(1);
  const refused = [
    edge(tokens.lasting).get("staff/1"),
    edge(tokens.revoked).get("shop/hinted"),
    edge(tokens.expiring).get("shop/hinted"),
    as(tokens.lasting).keyspace("strict").get("shop/1"),
    as(tokens.admin).quotas.set("edge", { maxKeys: 1 }),
  ];
  await Promise.all(refused.map((call) => expect(call).rejects.toThrow(NO_MAJORITY)));
});

test("records and hints survive a key rotation, and existing ones get encrypted", async () => {
  await nodes[0]!.close();
  expect(leaksOf("n2").join()).toContain("quorum");
  await Promise.all([start(0, NEW_KEY), start(1, NEW_KEY, OLD_KEY), start(2, NEW_KEY)]);
  const { hints, stats } = partsOf(nodes[0]!).cluster.quorum;
  await until(() => stats.hintsDelivered >= 4 && hints.count === 0);
  const keys = ["shop/hinted", "shop/alone", `shop/${MARKER}`];
  for (const at of [0, 1, 2]) {
    expect(await as(ROOT, at).keyspace("edge").getMany(keys, { consistency: "all" })).toEqual([
      MARKER,
      MARKER,
      MARKER,
    ]);
  }
  const { quorumSecret = "" } = partsOf(nodes[0]!).cluster.map.current;
  await Promise.all(nodes.map((node) => abandon(node)));
  for (const text of [MARKER, quorumSecret])
    expect(peers.flatMap(({ id }) => leaksOf(id, text))).toEqual([]);
});
