import { TitanClient } from "@titan/client";
import { SystemClock } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { nodePorts } from "../../src/model/store-ports.js";
import { TestCluster } from "../../src/testing/index.js";
import { namedId } from "../support/named-id.js";
import { connect as connectPlainly } from "../support/test-node.js";
import { withTitan } from "../support/titan-client.js";
import { keysOf } from "./support/keys.js";

const CALLERS = 8;
const CRASHES = 3;
const KEYS = keysOf(16);

test("no increment fails or is applied twice when leaders crash during the calls", async () => {
  await using cluster = await TestCluster.start();
  await using client = new TitanClient({
    endpoints: cluster.nodes.map((id) => cluster.endpoint(id)),
    timeoutMs: 30_000,
  });
  const state = { isOver: false };
  const counts = new Map<string, number>();
  const call = async (caller: number): Promise<void> => {
    for (let turn = caller; !state.isOver; turn += 1) {
      const key = KEYS[turn % KEYS.length] ?? "";
      await client.increment(key);
      counts.set(key, (counts.get(key) ?? 0) + 1);
    }
  };
  const calling = Promise.all(Array.from({ length: CALLERS }, (_, caller) => call(caller)));
  calling.catch(() => {
    state.isOver = true;
  });
  for (let crash = 0; crash < CRASHES && !state.isOver; crash += 1) {
    const leader = await cluster.leaderOf(KEYS[crash] ?? "");
    await cluster.crash(leader);
    await cluster.led();
    await cluster.start(leader);
    await cluster.led();
  }
  state.isOver = true;
  await calling;
  const found = await client.getMany(KEYS);
  expect(found.map((value) => Number(value ?? 0))).toEqual(KEYS.map((key) => counts.get(key) ?? 0));
});

/** Returns a function that sends one increment with the same write ID each time. */
function repeatedIncrement(address: string, keyspace = "") {
  const { kv, channel } = connectPlainly(address);
  onTestFinished(() => channel.close());
  const writeId = { sessionId: namedId(Date.now()), sequence: 1, acknowledgedBelow: 1 };
  return () => kv.increment({ key: Buffer.from("n"), delta: 1, keyspace, writeId });
}

test("a quota refuses new writes, but not the retry of one that was applied", () =>
  withTitan(
    async ({ client, address }) => {
      await client.admin.createKeyspace("small");
      await client.quotas.set("small", { maxKeys: 1 });
      const small = client.keyspace("small");
      const increment = repeatedIncrement(address, "small");
      const first = await increment();
      await small.delete("n");
      await small.put("other", "v");
      const refusal = { reason: "QUOTA_EXCEEDED", outcome: "not-applied" };
      await expect(small.increment("n")).rejects.toMatchObject(refusal);
      expect(await increment()).toEqual(first);
      expect(await small.has("n")).toBe(false);
    },
    { shards: 1 },
  ));

test("on a full disk, a retry gets its answer, and new clients can delete and take", () => {
  const disk = { freeBytes: 1e12 };
  const { fileSystem } = nodePorts();
  fileSystem.freeBytes = () => Promise.resolve(disk.freeBytes);
  return withTitan(
    async ({ client, address, connect }) => {
      await client.putMany(["a", "b"].map((key) => [key, "v"] as const));
      const increment = repeatedIncrement(address);
      const first = await increment();
      disk.freeBytes = 1e8;
      const put = () => client.put("probe", "v").catch((error: unknown) => error);
      const refusal = { reason: "DISK_FULL", outcome: "not-applied" };
      await expect.poll(put, { timeout: 30_000 }).toMatchObject(refusal);
      expect(await increment()).toEqual(first);
      expect(await connect({}).delete("a")).toBe(true);
      expect(await connect({}).take({ prefix: "b" })).toHaveLength(1);
    },
    { shards: 1, ports: { fileSystem } },
  );
});

test("a read-only token reads in transactions, and its writes are denied without a log entry", () =>
  withTitan(
    async ({ client, connect }) => {
      const { access } = client;
      await access.grantRole("reader", [{ permission: "read", prefix: "" }]);
      const connectAs = async (role: string) => {
        await access.createUser(`${role}-user`, { roles: [role] });
        return connect({ token: (await access.createToken(`${role}-user`)).token });
      };
      const [reader, admin] = [await connectAs("reader"), await connectAs("admin")];
      await admin.access.setMode("on");
      const { revision } = await admin.put("k", "v");
      expect(await reader.transaction((tx) => tx.get("k"))).toBe("v");
      const denial = { code: "CLIENT_PERMISSION_DENIED", outcome: "not-applied" };
      await expect(reader.put("k", "w")).rejects.toMatchObject(denial);
      expect(await admin.put("k", "v")).toMatchObject({ revision: revision + 1 });
      const { answers } = await reader.txn({ then: [{ type: "get", key: "k" }] });
      expect(answers).toHaveLength(1);
    },
    { shards: 1 },
  ));

test("a clock that is a year wrong fails no write, not even one over several shards", () =>
  withTitan(
    async ({ address }) => {
      for (const byMs of [3.2e10, -3.2e10]) {
        const clock = new SystemClock();
        clock.wallMs = () => Date.now() + byMs;
        await using client = new TitanClient(
          { endpoints: [address], timeoutMs: 60_000 },
          { clock },
        );
        const puts = KEYS.map((key) => ({ type: "put", key, value: String(byMs) }) as const);
        await client.batch(puts, { allowNonAtomic: true });
        expect(await client.getMany(KEYS)).toEqual(KEYS.map(() => String(byMs)));
      }
    },
    { shards: 4 },
  ));

test("an Idempotency-Key does not name a session", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, apiAddr: "127.0.0.1:0" });
  const headers = { "Idempotency-Key": `${namedId(Date.now()).toString("hex")}:1` };
  const url = `http://${cluster.node("n1").apiAddress}/v1/kv/k`;
  const response = await fetch(url, { method: "PUT", headers, body: "v" });
  expect(await response.text()).toContain("SESSION_EXPIRED");
});
