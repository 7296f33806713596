/** One plaintext cluster from open to closed, and through faults. The tests build on each other. */

import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import type { Channel } from "nice-grpc";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hashToken } from "../../src/calls/access/policy.js";
import { openNodeChannel } from "../../src/cluster/join/cluster-dialer.js";
import { createLogger } from "../../src/model/logger.js";
import { TestCluster } from "../../src/testing/index.js";
import { type NodeOptions, startNode } from "../../src/wiring/node.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { rawClient, statusOf } from "./raw-client.js";

const ROOT = "r".repeat(32);
const KEY = { key: Buffer.from("app/secret-key") };
const lines: string[] = [];
const open: (Channel | TitanClient)[] = [];
/** Read at each start of a node. */
const settings: NodeOptions = {
  shards: 2,
  accessMaxStaleness: 3_000,
  logger: createLogger({ level: "info", format: "json" }, { write: (line) => lines.push(line) }),
};
let directory: string;
let cluster: TestCluster;
let admin: TitanClient;
let adminToken: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "titan-access-"));
  cluster = await TestCluster.start(settings);
  const { access } = client({});
  await access.createUser("admin", { roles: ["admin"] });
  adminToken = (await access.createToken("admin")).token;
  admin = client({ token: adminToken });
  await access.grantRole("app", [
    { permission: "read", prefix: "app/" },
    { permission: "write", prefix: "app/" },
  ]);
  await access.createUser("app", { roles: ["app"] });
});

afterAll(async () => {
  for (const one of open) await one.close();
  await cluster.shutdown();
  await rm(directory, { recursive: true });
});

function client(credentials: { token?: string; tokenFile?: string }): TitanClient {
  const endpoints = cluster.running.map((id) => cluster.endpoint(id));
  const made = new TitanClient({ endpoints, timeoutMs: 60_000, ...credentials });
  open.push(made);
  return made;
}

function raw(node: string, token?: string) {
  const channel = openNodeChannel(cluster.endpoint(node), undefined);
  open.push(channel);
  return rawClient(channel, token);
}

async function fileWith(name: string, token: string): Promise<string> {
  const path = join(directory, name);
  await writeFile(`${path}.new`, `${token}\n`);
  await rename(`${path}.new`, path);
  return path;
}

/** Starts a watch. `ended` resolves with its status. */
async function watching(token?: string) {
  const stream = raw("n2", token).watch({ range: { prefix: KEY.key } });
  const frames = stream[Symbol.asyncIterator]();
  await frames.next();
  const drain = async () => {
    while ((await frames.next()).done !== true);
  };
  return { ended: statusOf(drain()) };
}

const logged = () => lines.map((line) => JSON.parse(line) as unknown);
const line = (fields: object): unknown => expect.objectContaining(fields);

test("permissive mode allows what it would deny, and logs it", async () => {
  await admin.access.setMode("permissive");
  expect(await statusOf(raw("n1").get(KEY))).toBe("OK");
  expect(logged()).toContainEqual(line({ audit: "would-deny", method: "get" }));
});

test("enabling access control is refused if it would lock the caller out or leave a node unprotected", async () => {
  await expect(client({}).access.setMode("on")).rejects.toThrow("lock you out");
  await cluster.stop("n3");
  await expect(admin.access.setMode("on")).rejects.toThrow("no response from n3");
  await cluster.start("n3");
  await cluster.settled();
});

test("enabling access control and replacing tokens under load fails no call and loses no event", async () => {
  const anonymous = await watching();
  let current = await admin.access.createToken("app");
  const app = client({ tokenFile: await fileWith("app", current.token) });
  await app.put("app/count", "0");
  const seen: number[] = [];
  const failures: unknown[] = [];
  const load = { calls: 0, isOn: true };
  const watch = async () => {
    for await (const event of app.watch({ key: "app/count", initial: true })) {
      if (event.type === "delete") return;
      if (event.type === "put") seen.push(Number(event.value));
    }
  };
  const watched = watch().catch((error: unknown) => failures.push(error));
  await expect.poll(() => seen).toEqual([0]);
  const workers = Array.from({ length: 8 }, async () => {
    while (load.isOn) {
      const calls = [app.increment("app/count"), app.get("app/count"), app.expire("app/x", 1_000)];
      await Promise.all(calls).catch((error: unknown) => failures.push(error));
      load.calls += 1;
    }
  });
  await admin.access.setMode("on");
  for (let round = 0; round < 4; round += 1) {
    const next = await admin.access.createToken("app");
    await fileWith("app", next.token);
    await admin.access.revokeToken(current.id);
    current = next;
    await expect.poll(() => load.calls).toBeGreaterThan(load.calls + 24);
  }
  load.isOn = false;
  await Promise.all(workers);
  await app.delete("app/count");
  await watched;
  expect(failures).toEqual([]);
  expect(seen).toEqual(Array.from({ length: load.calls + 1 }, (_, count) => count));
  expect(await anonymous.ended).toBe("UNAUTHENTICATED");
});

test("a new token works at once on every node, and its revocation ends watches", async () => {
  const { token, id } = await admin.access.createToken("app");
  const ask = () => Promise.all(cluster.nodes.map((node) => statusOf(raw(node, token).get(KEY))));
  expect(await ask()).toEqual(["OK", "OK", "OK"]);
  const { ended } = await watching(token);
  await admin.access.revokeToken(id);
  expect(await ended).toBe("UNAUTHENTICATED");
  expect(await ask()).toEqual(Array(3).fill("UNAUTHENTICATED"));
});

test("the SDK says why it was refused, and locks need only their own key", async () => {
  const app = client({ token: (await admin.access.createToken("app")).token });
  await (await app.lock("app/lock")).release();
  const denied = { reason: "PERMISSION_DENIED", outcome: "not-applied" };
  await expect(app.lock("other")).rejects.toMatchObject(denied);
  await expect(app.put("other", "v")).rejects.toMatchObject(denied);
  await expect(app.access.list()).rejects.toThrow("needs the role admin");
  await expect(client({}).put("k", "v")).rejects.toThrow("neither a token");
  await expect(client({ token: "wrong" }).get("k")).rejects.toThrow("invalid, revoked");
});

test("a scan cursor cannot be used to read outside the permitted range", async () => {
  const app = raw("n1", (await admin.access.createToken("app")).token);
  const request = { range: { prefix: Buffer.from("app/") }, cursor: Buffer.from("\x01\x00a") };
  expect(await statusOf(app.scan(request))).toBe("INVALID_ARGUMENT");
  expect(await statusOf(app.deleteRange(request))).toBe("INVALID_ARGUMENT");
});

test("an import brings back missing users, and leaves the others alone", async () => {
  const { token } = await admin.access.createToken("app");
  const rpc = raw("n1", adminToken);
  const { rules } = await rpc.exportAccess({});
  await admin.access.deleteUser("app");
  await admin.access.createToken("admin");
  expect(await rpc.importAccess({ rules })).toEqual({ kept: ["user admin"] });
  expect(await statusOf(raw("n2", token).get(KEY))).toBe("OK");
  expect(await statusOf(rpc.importAccess({ rules: rules.subarray(1) }))).toBe("INVALID_ARGUMENT");
});

test("answers and logs hold no token, hash, join token or key", async () => {
  const rpc = raw("n1", adminToken);
  await rpc.setAccessMode({ mode: "on", adminToken, force: true });
  await statusOf(rpc.revokeToken({ id: adminToken }));
  const hello = await raw("n1").hello({ nodeId: "n2" });
  expect(hello.map).toHaveLength(0);
  const reported = JSON.stringify([
    lines,
    hello,
    await rpc.getStatus({}),
    await rpc.getClusterMap({}),
    await rpc.getAccess({}),
  ]);
  const joinTokens = cluster.nodes.map((id) => partsOf(cluster.node(id)).self.joinToken);
  const secrets = [adminToken, hashToken(adminToken), "secret-key", ...joinTokens];
  expect(secrets.filter((secret) => reported.includes(secret))).toEqual([]);
  expect(logged()).toContainEqual(
    line({ audit: "admin", method: "deleteUser", user: "admin", request: { name: "app" } }),
  );
  expect(logged()).toContainEqual(line({ audit: "denied", method: "put", user: "app" }));
});

test("a node with outdated access rules accepts only its root token, which can create new tokens", async () => {
  const { token, id } = await admin.access.createToken("app");
  await cluster.stop("n3");
  await admin.access.revokeToken(id);
  const { ended } = await watching(adminToken);
  await cluster.crash("n1");
  expect(await ended).toBe("UNAVAILABLE");
  expect(await statusOf(raw("n2", adminToken).getStatus({}))).toBe("OK");
  await cluster.crash("n2");

  settings.rootTokenFile = await fileWith("root", ROOT);
  await cluster.start("n3");
  settings.rootTokenFile = undefined;
  await expect(raw("n3", token).listKeyspaces({})).rejects.toThrow(
    "cannot reach a majority to verify",
  );
  expect(await statusOf(raw("n3", ROOT).listKeyspaces({}))).toBe("OK");

  await Promise.all([cluster.start("n1"), cluster.start("n2")]);
  const revoked = raw("n3", token);
  await expect.poll(() => statusOf(revoked.get(KEY))).toBe("UNAUTHENTICATED");
  await using root = new TitanClient({
    endpoints: [cluster.endpoint("n3")],
    token: ROOT,
    discovery: false,
    timeoutMs: 60_000,
  });
  const made = await root.access.createToken("admin");
  expect(await client({ token: made.token }).access.whoAmI()).toMatchObject({ isAdmin: true });
});

test("without TLS, a new node joins only with an administrator's token", async () => {
  const joining = {
    grpcAddr: "127.0.0.1:0",
    raftAddr: "127.0.0.1:0",
    dataDir: join(directory, "n4"),
    join: [cluster.endpoint("n1")],
  };
  await expect(startNode(joining)).rejects.toThrow("--join-token-file");
  const joinTokenFile = await fileWith("join", (await admin.access.createToken("app")).token);
  await expect(startNode({ ...joining, joinTokenFile })).rejects.toThrow("--join-token-file");
  settings.joinTokenFile = await fileWith("join", adminToken);
  expect(await statusOf(raw(await cluster.add()).get(KEY))).toBe("UNAUTHENTICATED");
});
