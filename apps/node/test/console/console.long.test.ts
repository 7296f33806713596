import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TitanClient } from "@titan/client";
import { TestAuthority } from "@titan/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Gateway } from "../../src/frontends/console/gateway.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { parseDevOptions, planDevCluster } from "../../src/wiring/dev/dev-plan.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { TlsRig, until } from "../tls/rig.js";
import { Browser, b64 } from "./browser.js";

const ROOT_TOKEN = "r".repeat(32);
const rig = new TlsRig();
const SETTINGS = {
  consoleAddr: "127.0.0.1:0",
  rootTokenFile: join(rig.directory, "token"),
  shards: 4,
};
const keyspace = "default";
let node: RunningNode;
let client: TitanClient;
let admin: Browser;

beforeAll(async () => {
  writeFileSync(SETTINGS.rootTokenFile, ROOT_TOKEN);
  node = await rig.node({ ...SETTINGS, consoleOrigins: "https://ops.example/titan/" });
  client = rig.client({ endpoints: [node.address], token: ROOT_TOKEN });
  admin = new Browser(node, ROOT_TOKEN);
});
afterAll(() => rig.close());

async function reader(by: Browser, name: string, ...prefixes: string[]) {
  const grant = prefixes.map((prefix) => ({ permission: "read", keyspace, prefix: b64(prefix) }));
  await by.call("changeRole", { name, grant, create: true });
  await by.call("changeUser", { name, create: true, addRoles: [name] });
  return by.call("createToken", { user: name });
}

async function putAll(keys: string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += 500) {
    await Promise.all(
      keys.slice(at, at + 500).map((key) => client.put(Buffer.from(key, "latin1"), "v")),
    );
  }
}

describe("the console's HTTP port", () => {
  test.each(["/", "/ops/titan/"])("serves the page and the API under %s", async (base) => {
    const page = await admin.send(`${base}?from=link`);
    expect(await text(page)).toContain("console.js");
    expect(page.headers["content-security-policy"]).toMatch(/^default-src 'none'(?!.*unsafe)/);
    const cached = await admin.send(base, undefined, { "if-none-match": `W/${page.headers.etag}` });
    expect(cached.statusCode).toBe(304);
    expect((await admin.send(`${base}api/session`, "{}")).statusCode).toBe(200);
  });

  test("adds a subpath's final slash, and serves no other file", async () => {
    expect((await admin.send("/ops/titan")).headers.location).toBe("./titan/");
    for (const path of ["/../../package.json", "/..%2findex.js", "/readyz"]) {
      expect((await admin.send(path)).statusCode).toBe(404);
    }
  });

  test.each<[Record<string, string>, number]>([
    [{ host: "localhost:9", origin: "http://localhost:9" }, 200],
    [{ host: "[::1]:9" }, 200],
    [{ host: "ops.example", origin: "https://ops.example" }, 200],
    [{ origin: "https://ops.example" }, 200],
    [{ host: "other.example", origin: "http://other.example" }, 403],
    [{ host: "localhost.other.example" }, 403],
    [{ host: "localhost:9", origin: "http://localhost:3000" }, 403],
    [{ origin: "null" }, 403],
    [{ "content-type": "text/plain" }, 400],
    [{ authorization: "Bearer wrong" }, 401],
  ])("answers %j with %i", async (headers, status) => {
    expect((await admin.send("/api/session", "{}", headers)).statusCode).toBe(status);
  });

  test.each([
    ["session", "{"],
    ["constructor", "{}"],
    ["deletePrefix", '{"keyspace":"default"}'],
    ["deletePrefix", '{"keyspace":"default","prefix":"#"}'],
    ["deletePrefix", '{"keyspace":"default","prefix":""}'],
    ["put", '{"keyspace":"default","key":"YQ==","value":"","ttl":1}'],
    ["transferLeader", '{"shard":1e12,"nodeId":"a"}'],
  ])("refuses %s %s", async (name, body) => {
    expect(await text(await admin.send(`/api/${name}`, body))).toContain("FIELD_INVALID");
  });

  test("accepts a value of the maximum size, and rejects a larger one with an explanation", async () => {
    const { maxValueBytes } = partsOf(node).settings;
    const put = (size: number) =>
      admin.call("put", {
        keyspace,
        key: b64("large"),
        value: Buffer.alloc(size).toString("base64"),
      });
    await expect(put(2 * maxValueBytes)).rejects.toThrow("400 VALUE_TOO_LARGE");
    expect((await put(maxValueBytes)).applied).toBe(true);
  });

  test("dev --console avoids the cluster's other ports, and yields to a config file", async () => {
    const consoles = async (...args: string[]) => {
      const options = parseDevOptions(["--console", "--data-dir", rig.directory, ...args]);
      const { nodes } = await planDevCluster(options, {});
      return nodes.map(({ settings }) => Number(settings.consoleAddr?.replace("127.0.0.1:", "")));
    };
    const ports = await consoles("--grpc-addr=127.0.0.1:7440", "--http-addr=127.0.0.1:7446");
    expect(new Set(ports.filter((port) => port > 7448)).size).toBe(3);
    const file = join(rig.directory, "titan.json");
    writeFileSync(file, '{"consoleAddr":"127.0.0.1:9100"}');
    expect(await consoles("--config", file)).toEqual([9100, 9101, 9102]);
  });

  test("reports wrong settings", async () => {
    await expect(rig.node({ consoleAddr: node.consoleAddress })).rejects.toThrow("--console-addr");
    await expect(rig.node({ consoleOrigins: "ops.example" })).rejects.toThrow("expected URLs");
  });
});

describe("keys", () => {
  test("any delimiter and page size list every key once", async () => {
    const parts = ["", "/", "::", "\0", "\xff", "#*+[(\\", "%2C,$"];
    const keys = [...new Set(parts.flatMap((a) => parts.map((b) => `\xff${a}${b}`)))].sort();
    await putAll(keys);
    for (const delimiter of ["/", "::", "\xff", "\0", ""]) {
      const names = keys.map((key) => {
        const at = delimiter === "" ? -1 : key.indexOf(delimiter, 1);
        return at < 0 ? key : `[${key.slice(0, at + delimiter.length)}]`;
      });
      for (const limit of [1, 7, 100]) {
        expect(await admin.list("\xff", delimiter, limit)).toEqual([...new Set(names)]);
      }
    }
  });

  test("a folder costs one scan, and a preview is bounded and deletes nothing", async () => {
    await putAll(["f0", ...Array.from({ length: 10_002 }, (_, at) => `f/${at % 2}/${at}`)]);
    const scans = vi.spyOn(Gateway.prototype, "stream");
    expect(await admin.list("f/")).toEqual(["[f/0/]", "[f/1/]"]);
    expect(scans.mock.calls).toMatchObject(Array(3).fill(["scan", { keysOnly: true, limit: 8 }]));
    scans.mockRestore();
    const preview = (prefix: string) =>
      admin.call("previewDelete", { keyspace, prefix: b64(prefix) });
    expect(await preview("f/")).toMatchObject({
      count: 10_000,
      isExact: false,
      keys: { length: 20 },
    });
    expect(await preview("f/0/")).toMatchObject({ count: 5_001, isExact: true });
    const size = await admin.call("measureKeyspace", { keyspace });
    expect(size).toMatchObject({ keys: 10_000, isExact: false });
    let deleted = 0;
    let step: { deleted: number; cursor?: string | undefined } | undefined;
    do {
      step = await admin.call("deletePrefix", {
        keyspace,
        prefix: b64("f/"),
        cursor: step?.cursor,
      });
      deleted += step.deleted;
    } while (step.cursor !== undefined);
    expect([deleted, await admin.list("f")]).toEqual([10_002, ["f0"]]);
  });

  test("an edit keeps the bytes and the expiry, and never overwrites another edit", async () => {
    const key = { keyspace, key: b64("edit") };
    const value = b64('{ "id": 18446744073709551615 }');
    const { revision } = await admin.call("put", { ...key, value: "", ttlMs: 3_600_000 });
    const saved = await admin.call("put", { ...key, value, revision });
    const conflict = { applied: false, current: { value, ttlMs: expect.any(Number) } };
    expect(await admin.call("put", { ...key, value: "", revision })).toMatchObject(conflict);
    expect(await admin.call("put", { ...key, value: "" })).toMatchObject(conflict);
    expect(await admin.call("delete", { ...key, revision })).toMatchObject(conflict);
    const { items } = await admin.call("list", { keyspace, prefix: key.key, delimiter: b64("/") });
    expect(items).toMatchObject([{ size: 30, ttlMs: expect.any(Number) }]);
    await admin.call("delete", { ...key, revision: saved.revision });
    expect((await admin.call("get", key)).entry).toBeUndefined();
  });

  test("concurrent edits in a quorum keyspace become siblings, which one edit resolves", async () => {
    await admin.call("createKeyspace", { name: "carts", quorum: {} });
    const key = { keyspace: "carts", key: b64("c") };
    await admin.call("put", { ...key, value: b64("0"), ttlMs: 3_600_000 });
    expect((await admin.call("put", { ...key, value: "" })).applied).toBe(false);
    const { context } = await admin.call("get", key);
    for (const value of ["a", "b"]) await admin.call("put", { ...key, context, value: b64(value) });
    const both = await admin.call("get", key);
    expect(both.entry?.siblings?.map(({ value }) => atob(value)).sort()).toEqual(["a", "b"]);
    const { items } = await admin.call("list", { keyspace: "carts", prefix: "" });
    expect(items).toMatchObject([{ siblings: 2, size: 1 }]);
    await admin.call("put", { ...key, context: both.context, value: b64("ab") });
    const one = await admin.call("get", key);
    expect(one.entry?.siblings).toMatchObject([{ value: b64("ab"), ttlMs: expect.any(Number) }]);
    await admin.call("delete", { ...key, context: one.context });
    expect(await admin.list("", "/", 1, "carts")).toEqual([]);
  });

  test("an edit does not bring back a quorum key that is gone", async () => {
    await admin.call("createKeyspace", { name: "leases", quorum: {} });
    const key = { keyspace: "leases", key: b64("l") };
    await admin.call("put", { ...key, value: b64("0"), ttlMs: 3_600_000 });
    const { context } = await admin.call("get", key);
    await admin.call("delete", { ...key, context });
    expect((await admin.call("put", { ...key, context, value: b64("1") })).applied).toBe(false);
    expect((await admin.call("get", key)).entry).toBeUndefined();
    expect((await admin.call("put", { ...key, value: b64("1") })).applied).toBe(true);
  });

  test("quotas apply", async () => {
    await admin.call("createKeyspace", { name: "slow" });
    await admin.call("setQuota", { keyspace: "slow", maxRate: 1 });
    const gets = Array.from({ length: 30 }, () =>
      admin.call("get", { keyspace: "slow", key: b64("k") }),
    );
    await expect(Promise.all(gets)).rejects.toThrow("429 RATE_LIMITED");
    await Promise.allSettled(gets);
  });
});

describe("access", () => {
  test("nothing is answered without a token", async () => {
    const stranger = new Browser(node);
    for (const name of ["session", "overview", "live", "getAccess", "listQuotas"]) {
      expect((await stranger.send(`/api/${name}`, "{}")).statusCode).toBe(401);
    }
    await expect(stranger.list("")).rejects.toThrow("401");
  });

  test("a token limited to prefixes browses and watches them from the root, until revoked", async () => {
    const { token, id } = await reader(admin, "ann", "t/a/", "t/a/x", "t/c");
    await rig.logged(/administrative call.*addToken.*console\/127.0.0.1/);
    await putAll(["t/a/1", "t/b/1", "t/c", "t/d"]);
    const ann = new Browser(node, token);
    expect(await ann.list("")).toEqual(["[t/]"]);
    expect(await ann.list("t/", "/", 1)).toEqual(["[t/a/]", "t/c"]);
    await expect(ann.list("t/b/")).rejects.toThrow("403");
    await expect(ann.call("deletePrefix", { keyspace, prefix: b64("t/a/") })).rejects.toThrow(
      "403",
    );
    await expect(ann.call("createToken", { user: "ann" })).rejects.toThrow("403");
    const { events } = await ann.live({ watch: { keyspace, prefix: "" } });
    await until(() => events.some(({ type }) => type === "watching"));
    await putAll(["t/b/2", "t/a/2"]);
    await until(() => events.some(({ type }) => type === "changes"));
    await admin.call("revokeToken", { id });
    await until(() => events.at(-1)?.type === "error");
    expect(events.at(-1)).toMatchObject({ error: { code: "UNAUTHENTICATED" } });
    const changes = events.flatMap((event) => (event.type === "changes" ? event.changes : []));
    expect(changes).toMatchObject([{ kind: "put", key: b64("t/a/2") }]);
  });

  test("a burst of changes is counted, and a closed page ends its watch", async () => {
    const live = await admin.live({ watch: { keyspace, prefix: b64("burst") } });
    await until(() => live.events.some(({ type }) => type === "watching"));
    await putAll(Array.from({ length: 1000 }, (_, at) => `burst${at}`));
    const batches = () => live.events.filter((event) => event.type === "changes");
    await until(
      () => batches().reduce((sum, one) => sum + one.changes.length + one.omitted, 0) === 1000,
    );
    expect(Math.max(...batches().map(({ changes }) => changes.length))).toBeLessThanOrEqual(200);
    live.close();
    await until(() => partsOf(node).monitoring?.calls.open.watch === 0);
    expect(rig.log.filter((line) => line.includes("console request failed"))).toEqual([]);
  });

  test("TLS and client certificates work as for gRPC", async () => {
    const authority = await TestAuthority.create(rig.directory);
    const tlsClientAuth = "RequireAndVerifyClientCert";
    const secure = await rig.node({ ...SETTINGS, ...(await authority.node()), tlsClientAuth });
    const { caFile, certFile, keyFile } = await authority.client("alice");
    const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => readFileSync(file));
    await expect(new Browser(secure, ROOT_TOKEN).call("session", {})).rejects.toThrow(
      "requires TLS",
    );
    await expect(new Browser(secure, ROOT_TOKEN, { ca }).call("session", {})).rejects.toThrow(
      "certificate is required",
    );
    const user = { name: "alice", create: true, addCertificateNames: ["alice"] };
    await new Browser(secure, ROOT_TOKEN, { ca, cert, key }).call("changeUser", user);
    const alice = new Browser(secure, undefined, { ca, cert, key });
    expect(await alice.call("session", {})).toMatchObject({ user: "alice", isAdmin: false });
    const behindProxy = await alice.send("/api/session", "{}", { authorization: "Basic YTpi" });
    expect(behindProxy.statusCode).toBe(200);
  });
});

test("the overview covers all nodes, and signing in works without a majority", async () => {
  const cluster = await TestCluster.start({
    ...SETTINGS,
    slowCallThreshold: 1,
    accessMaxStaleness: 1000,
  });
  onTestFinished(() => cluster.shutdown());
  const root = new Browser(cluster.node("n1"), ROOT_TOKEN);
  const other = new Browser(cluster.node("n2"), ROOT_TOKEN);
  const bob = new Browser(cluster.node("n1"), (await reader(other, "bob", "")).token);
  const key = { keyspace, key: b64("k") };
  await until(async () => {
    await other.call("put", { ...key, value: b64("v") });
    const { samples, slowCalls, nodes } = await root.call("overview", {});
    const hasLoad = samples.some((one) => one.writesPerSecond > 0 && one.writeP99Ms > 0);
    return hasLoad && nodes.length === 3 && slowCalls.some(({ nodeId }) => nodeId === "n2");
  });
  expect(await bob.call("overview", {})).toMatchObject({ hasMajority: true, slowCalls: [] });
  await cluster.caughtUp();

  await Promise.all([cluster.crash("n2"), cluster.crash("n3")]);
  await until(async () => !(await bob.call("overview", {})).hasMajority);
  expect(await bob.call("session", {})).toMatchObject({ user: "bob", isAdmin: false });
  const { findings, nodes, majorityLostMs } = await bob.call("overview", {});
  expect(findings).toContainEqual(expect.objectContaining({ severity: "problem", check: "nodes" }));
  expect(majorityLostMs).toBeGreaterThan(0);
  expect(nodes[1]!.ageMs).toBeGreaterThan(nodes[0]!.ageMs);
  expect((await root.call("get", { ...key, stale: true })).entry?.value).toBe(b64("v"));
});
