import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GetRequest, METHODS, WatchRequest } from "@titan/proto";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { starting } from "../../model/kv/kv-error.js";
import { silentLogger } from "../../model/logger.js";
import type { AccessChange } from "../../model/map/access-state.js";
import { applyMapCommand } from "../../model/map/apply-map-command.js";
import { genesisMap } from "../../model/map/genesis.js";
import type { MapCommand } from "../../model/map/map-command.js";
import { MapSource } from "../../model/map/map-source.js";
import { KvCalls } from "../rpc/kv-calls.js";
import { WATCH } from "../rpc/kv-service.js";
import { KeySet } from "../rpc/rights.js";
import { Authorizer } from "./authorizer.js";
import { CheckedCaller } from "./checked-caller.js";
import { hashToken } from "./policy.js";
import { readTokenFile } from "./token-file.js";

test("every method in the proto files has a unique name, and so needs its own definition", async () => {
  const folder = new URL("../../../../../proto/titan/v1/", import.meta.url);
  const declared: string[] = [];
  for (const file of await readdir(folder)) {
    declared.push(
      ...((await readFile(new URL(file, folder), "utf8")).match(/(?<=^\s*rpc )\w+/gm) ?? []),
    );
  }
  const named = Object.values(METHODS).map(({ name }) => name);
  expect(named.sort()).toEqual(declared.sort());
});

test("a union of prefixes contains exactly the keys and ranges that a brute-force search finds", () => {
  const grow = (words: number[][], bytes: number[]) => [
    [],
    ...words.flatMap((word) => bytes.map((byte) => [...word, byte])),
  ];
  const wordsOf = (bytes: number[]) =>
    grow(grow([[]], bytes), bytes).map((word) => Buffer.from(word));
  const bounds = wordsOf([0, 1, 255]);
  const keys = wordsOf([0, 1, 2, 255]);
  for (const prefixes of bounds.flatMap((a) => bounds.map((b) => [a, b]))) {
    const set = new KeySet(prefixes);
    const outside = keys.filter((key) => !prefixes.some((one) => key.indexOf(one) === 0));
    for (const key of keys) assert.equal(set.has(key), !outside.includes(key));
    for (const [from, to] of bounds.flatMap((a) => bounds.map((b) => [a, b] as const))) {
      const isIn = (key: Buffer) =>
        key.compare(from) >= 0 && (to.length === 0 || key.compare(to) < 0);
      if (isIn(from)) assert.equal(set.covers({ from, to }), !outside.some(isIn));
    }
  }
});

const { get, deleteRange } = new KvCalls(() => assert.fail("no call is served"));
const GET = GetRequest.create({ keyspace: "app", key: Buffer.from("k") });
const READ_APP = { permission: "read", keyspace: "app", prefix: "" } as const;

/** An authorizer whose node learns of changes only when it asks. A user's token is its name. */
async function rig() {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const founder = {
    id: "n",
    joinToken: "j",
    grpcAddr: "a:1",
    raftAddr: "a:2",
    zone: "",
    weight: 1,
  };
  let latest = genesisMap("c", { shards: 1, replicationFactor: 1, virtualNodes: 1 }, [founder]);
  const apply = (command: MapCommand) => {
    const { map = latest, result } = applyMapCommand(latest, command);
    latest = map;
    return result.type === "done" ? "done" : result.message;
  };
  const change = (one: AccessChange) =>
    apply({ type: "change-access", change: one, nowMs: Date.now(), hasRootToken: false });
  const addUser = (name: string, role: string, expiresAtMs?: number) => {
    const tokens = [{ hash: hashToken(name), createdAtMs: 0, expiresAtMs }];
    return change({
      kind: "import",
      roles: [],
      users: [{ name, roles: [role], certificateNames: [], tokens }],
    });
  };
  addUser("boss", "admin");
  change({ kind: "change-role", name: "app", grant: [READ_APP], revoke: [] });
  change({ kind: "set-mode", mode: "on" });
  const warnings: object[] = [];
  const schedule = (ms: number, callback: () => void) => {
    const timer = setTimeout(callback, ms);
    return () => clearTimeout(timer);
  };
  const infos: object[] = [];
  const logger = {
    ...silentLogger,
    warn: (fields: object) => void warnings.push(fields),
    info: (fields: object) => void infos.push(fields),
  };
  const authorizer = new Authorizer(
    { clock: { schedule }, logger, tls: undefined, founding: { refusal: starting } },
    { rootToken: undefined, maxStalenessMs: 10_000, savedMap: undefined, auditBounds: true },
  );
  const map = new MapSource(latest);
  const meta = { refresh: async () => map.offer(await Promise.resolve(latest)) };
  authorizer.open({
    map,
    meta,
    clusterClock: { nowMs: Date.now, steadyMs: Date.now },
  } as unknown as ClusterParts);
  await authorizer.confirm("renew");
  const caller = (token: string) =>
    new CheckedCaller(authorizer, {
      peer: "client",
      metadata: { get: (name) => (name === "authorization" ? `Bearer ${token}` : undefined) },
    });
  return { apply, change, addUser, caller, meta, infos, warnings };
}

test("a node with outdated access rules updates them before it refuses a token", async () => {
  const { addUser, caller } = await rig();
  addUser("new", "app");
  await expect(caller("new").authorize("get", get, GET)).resolves.toBeUndefined();
});

test("a partitioned node trusts its access rules for exactly the configured time", async () => {
  const { caller, meta } = await rig();
  meta.refresh = () => Promise.reject(new Error("no leader"));
  await vi.advanceTimersByTimeAsync(9_999);
  expect(caller("boss").authorize("get", get, GET)).toBeUndefined();
  await vi.advanceTimersByTimeAsync(1);
  await expect(caller("boss").authorize("get", get, GET)).rejects.toMatchObject({
    code: "NOT_SERVING",
  });
});

test("an idle watch ends when its token expires", async () => {
  const { addUser, caller } = await rig();
  addUser("brief", "app", 5_000);
  const ends: string[] = [];
  caller("brief").supervise("watch", WATCH, WatchRequest.create({ keyspace: "app" }), (error) =>
    ends.push(String(error)),
  );
  await vi.advanceTimersByTimeAsync(4_999);
  expect(ends).toEqual([]);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(ends).toEqual([expect.stringContaining("expired at 1970-01-01T00:00:05")]);
});

test("users of a dropped keyspace have no access to a new keyspace with the same name", async () => {
  const { addUser, apply, caller } = await rig();
  addUser("former", "app");
  const create = { type: "create-keyspace", name: "app", defaultTtlMs: 0 } as const;
  for (const command of [create, { type: "drop-keyspace", name: "app" } as const, create])
    apply(command);
  await expect(caller("former").authorize("get", get, GET)).rejects.toThrow("may not call get");
});

test("access changes are refused if they cause a lockout, have no target or use a reserved name", async () => {
  const { addUser, change } = await rig();
  addUser("expired", "admin", 0);
  expect(change({ kind: "delete-user", name: "boss" })).toContain("no administrator");
  expect(change({ kind: "delete-role", name: "admin" })).toContain("built in");
  const revoke = [{ ...READ_APP, prefix: "61" }];
  expect(change({ kind: "change-role", name: "app", grant: [], revoke })).toContain("has no grant");
  expect(addUser("root", "app")).toContain("is taken");
  expect(addUser("typo", "ap")).toContain("no role ap");
  const grant = Array.from({ length: 300 }, (_, at) => ({
    ...READ_APP,
    prefix: `${at}`.padStart(2048, "0"),
  }));
  expect(change({ kind: "change-role", name: "app", grant, revoke: [] })).toContain("at most");
});

test("a flood of denials is counted rather than logged", async () => {
  const { caller, warnings } = await rig();
  await Promise.allSettled(
    Array.from({ length: 300 }, async () => caller("x").authorize("get", get, GET)),
  );
  await vi.advanceTimersByTimeAsync(1_000);
  expect(warnings.slice(100)).toEqual([{ audit: "omitted", count: 200 }]);
});

test("each step of a bulk delete is logged with its user, range and counts", async () => {
  const { caller, infos } = await rig();
  const none = Buffer.of();
  const range = { prefix: Buffer.from("a/"), start: Buffer.of(0xff), end: none };
  const step = async (cursor: Buffer, code: string, result: object) => {
    const [boss, request] = [caller("boss"), { keyspace: "", range, cursor }];
    await boss.authorize("deleteRange", deleteRange, request);
    boss.audit("deleteRange", deleteRange, request, code, result);
  };
  const failure = { reason: "TIMED_OUT", metadata: { outcome: "unknown", deleted: "2" } };
  await step(none, "OK", { deleted: 5, cursor: Buffer.of(1) });
  await step(Buffer.of(1), "TIMED_OUT", failure);
  await step(Buffer.of(1), "OK", { deleted: 1, cursor: none });
  const target = { keyspace: "default", range: { prefix: "a/", start: { hex: "ff" } } };
  expect(infos).toMatchObject([
    { audit: "bulk-delete", user: "boss", ...target, deleted: 5, outcome: "continues" },
    { code: "TIMED_OUT", deleted: 2, total: 7, outcome: "unknown" },
    { deleted: 1, total: 8, outcome: "done" },
  ]);
});

test("a token file may be in any common text encoding, but must contain a single long token", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-token-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const path = join(directory, "token");
  const token = "t".repeat(32);
  await expect(readTokenFile("--flag", path)).rejects.toThrow("--flag: cannot read");
  for (const encoding of ["utf8", "utf16le"] as const) {
    await writeFile(path, `\uFEFF${token}\r\n`, encoding);
    expect(await readTokenFile("--flag", path)).toBe(token);
  }
  for (const text of ["", "short", `${token}\n${token}`]) {
    await writeFile(path, text);
    await expect(readTokenFile("--flag", path)).rejects.toThrow("must hold one token");
  }
});
