/** Routing, retries and merges in quorum keyspaces. See also testing/behaviours/quorum.ts. */
import { once } from "node:events";
import { ORSet } from "@titan/versions";
import { expect, expectTypeOf, onTestFinished, test } from "vitest";
import {
  type ClientOptions,
  REMOVE,
  type StandardSchema,
  TitanClient,
  type Transport,
} from "../src/index.js";
import { KeyvTitan } from "../src/keyv/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { endOf } from "./testing/behaviours/behaviour.js";
import { union } from "./testing/behaviours/quorum.js";

/** Three nodes without leaders in front of one test server. A frozen node applies, but never answers. */
async function start(options: Pick<ClientOptions, "exactlyOnce" | "discovery"> = {}) {
  const server = createTestServer({ clock: "stopped" });
  const { admin } = server.client();
  await admin.createKeyspace("carts", { quorum: true });
  const frozen = new Set<string>();
  const sent: string[] = [];
  const { nodes, shards } = clusterMap({ leaders: [0] });
  for (const shard of shards) shard.replicas = nodes.map(({ number }) => ({ nodeNumber: number }));
  const connect: Transport["connect"] = async (endpoint, ...rest) => {
    const connection = await server.ports.transport.connect(endpoint, ...rest);
    const call = connection.call.bind(connection);
    connection.call = async (method, request, signal, leftMs) => {
      if (method !== "getClusterMap") sent.push(`${method} ${endpoint.host}`);
      const answer = await call(method, request, signal, leftMs);
      if (frozen.has(endpoint.host)) await once(signal, "abort");
      signal.throwIfAborted();
      return method === "getClusterMap" ? { ...answer, nodes, shards } : answer;
    };
    return connection;
  };
  const client = new TitanClient(
    { endpoints: ["n1", "n2", "n3"].map((host) => `${host}:7420`), ...options },
    { ...server.ports, random: { nextInt: () => 0 }, transport: { connect } },
  );
  onTestFinished(() => server.close().then(() => client.close()));
  const carts = client.quorum("carts", { merge: union });
  await carts.get("k");
  await server.advance(1);
  sent.length = 0;
  const within = async (ms: number, call: Promise<unknown>): Promise<unknown> => {
    let end: unknown = "pending";
    void endOf(call).then((result) => (end = result));
    await server.advance(ms);
    return end;
  };
  return { server, admin, client, carts, frozen, sent, within };
}

test.each([true, false])(
  "calls avoid a frozen node until it answers a probe (discovery: %s)",
  async (discovery) => {
    const { server, carts, frozen, sent, within } = await start({ discovery });
    frozen.add("n1");
    expect(await within(50, carts.get("k"))).toMatchObject({ values: [] });
    for (const isFrozen of [true, true, false, false]) {
      if (!isFrozen) frozen.clear();
      await server.advance(1_000);
      await carts.put("k", "v");
    }
    expect(sent).toEqual(["get n1", "get n2", "put n2", "put n2", "put n2", "put n1"]);
  },
);

test("a read reaches the last of three nodes within 200 ms", async () => {
  const { carts, frozen, within } = await start();
  frozen.add("n1").add("n2");
  expect(await within(200, carts.get("k", { r: 1 }))).toMatchObject({ values: [] });
});

test.each([{ context: "" }, { retryUnknown: true }])(
  "a put with %j is not hedged, but later ones avoid its node",
  async (options) => {
    const { server, carts, frozen, sent, within } = await start();
    frozen.add("n1");
    const put = endOf(carts.put("k", "a", { ...options, timeoutMs: 1_000 }));
    await server.advance(50);
    await carts.put("j", "b");
    expect(await within(1_000, put)).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "unknown" });
    expect(sent).toEqual(["put n1", "put n2"]);
  },
);

test("a put with a causal context and retryUnknown is hedged, and its duplicates form one sibling", async () => {
  const { carts, frozen, sent, within } = await start();
  frozen.add("n1");
  const put = carts.put("k", "a", { context: "", retryUnknown: true });
  expect(await within(50, put)).toMatchObject({ siblings: 1 });
  expect(sent).toEqual(["put n1", "put n2"]);
});

test("a delete with a context is retried after an unknown outcome, and an update is not", async () => {
  const { server, carts, within } = await start();
  server.failNext({ method: "put", outcome: "applied" });
  await expect(carts.update("k", () => "a")).rejects.toMatchObject({ outcome: "unknown" });
  const { context } = await carts.get("k");
  server.failNext({ method: "delete" });
  expect(await within(100, carts.delete("k", { context }))).toMatchObject({ existed: true });
});

test("a write that finds no quorum tries each node in turn", async () => {
  const { server, carts, sent, within } = await start();
  server.failNext({ reason: "QUORUM_UNAVAILABLE", times: 4 });
  expect(await within(500, carts.put("k", "a"))).toMatchObject({ siblings: 1 });
  expect(sent).toEqual(["put n1", "put n2", "put n3", "put n1", "put n2"]);
});

test("reads are no longer hedged when all nodes are equally slow", async () => {
  const { server, carts, sent, within } = await start();
  server.delay(80);
  await within(80, Promise.all(Array.from({ length: 64 }, () => carts.get("k"))));
  sent.length = 0;
  expect(await within(80, carts.get("k"))).toMatchObject({ values: [] });
  expect(sent).toHaveLength(1);
});

test("exactlyOnce opens no session for a quorum keyspace, and sends a write once", async () => {
  const { server, admin, client, sent } = await start({ exactlyOnce: true });
  await admin.createKeyspace("later", { quorum: true });
  // The node refuses the first try's write ID, which tells the client the keyspace's kind.
  await client.keyspace("later").put("k", "v");
  expect(sent.splice(0).map((call) => call.split(" ")[0])).toEqual(["put", "put"]);
  server.failNext({ method: "put", outcome: "applied" });
  await expect(client.keyspace("later").put("k", "v")).rejects.toMatchObject({
    outcome: "unknown",
  });
  expect(sent).toEqual(["put n1"]);
});

test("exactlyOnce adapts when a keyspace is recreated with the other replication mode", async () => {
  const { admin, client } = await start({ exactlyOnce: true });
  for (const quorum of [false, true]) {
    await admin.dropKeyspace("carts");
    await admin.createKeyspace("carts", { quorum });
    expect((await client.keyspace("carts").put("k", "v")).revision === 0).toBe(quorum);
  }
});

test("a lease is refused in a quorum keyspace that was missing at first", async () => {
  const { admin, client } = await start();
  const lease = client.keyspace("later").lease();
  await expect(lease.put("k", "v")).rejects.toMatchObject({ reason: "KEYSPACE_UNKNOWN" });
  await admin.createKeyspace("later", { quorum: true });
  await expect(lease.put("k", "v")).rejects.toMatchObject({ reason: "NEEDS_CONSENSUS" });
});

test("quorum write options in a Raft keyspace fail before they are sent", async () => {
  const { client, sent } = await start();
  await expect(client.put("k", "v", { w: 3 })).rejects.toThrow("is a Raft keyspace");
  expect(sent).toEqual([]);
});

test("no update is lost when concurrent updaters outnumber the sibling limit", async () => {
  const { client } = await start();
  const open = () => client.quorum<ORSet<number>>("carts", { values: "json", merge: ORSet.merge });
  await Promise.all(
    Array.from({ length: 66 }, (_, item) => open().update("k", (set) => ORSet.add(set, item))),
  );
  expect(ORSet.values((await open().get("k")).value)).toHaveLength(66);
  await open().update("k", () => REMOVE);
  expect((await open().get("k")).values).toEqual([]);
});

test("a sibling merge is typed by the schema, and preserves fields that the schema does not declare", async () => {
  const { client, carts } = await start();
  type Score = { best: number };
  const values: StandardSchema<Score, Score> = {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: (value) => ({ value: { best: (value as Score).best } }),
    },
  };
  const scores = client.quorum("carts", {
    values,
    merge: (a, b) => ({ best: Math.max(a.best, b.best) }),
  });
  await carts.put("k", '{"best":7,"a":1}', { context: "" });
  await carts.put("k", '{"best":3,"b":2}', { context: "" });
  expectTypeOf(await scores.update("k", (score) => score)).toEqualTypeOf<Score | undefined>();
  expect((await client.quorum("carts", { values: "json" }).get("k")).values).toEqual([
    { best: 7, a: 1, b: 2 },
  ]);
});

test("no data is lost if the merge function is missing or faulty, or a sibling cannot be decoded", async () => {
  const { client, carts } = await start();
  for (const value of "ab") await carts.put("k", value, { context: "" });
  const update = (options: object) => client.quorum("carts", options).update("k", () => "x");
  await expect(update({})).rejects.toThrow("needs a merge function");
  await expect(update({ merge: async () => "x" })).rejects.toThrow("cannot be async");
  await expect(update({ merge: union, values: "json" })).rejects.toThrow("is not json");
  await expect(carts.put("k", "x", { context: null as never })).rejects.toThrow(TypeError);
  await expect(carts.put("k", "x", { w: 0 })).rejects.toThrow(RangeError);
  expect((await carts.get("k")).values).toEqual(["b", "a"]);
});

test("siblings expire separately", async () => {
  const { server, client, carts } = await start();
  await carts.put("k", "a");
  await carts.put("k", "b", { context: "", ttlMs: 10 });
  await server.advance(10);
  expect(await client.keyspace("carts").get("k")).toBe("a");
});

test("the Keyv adapter works on a quorum keyspace", async () => {
  const store = new KeyvTitan((await start()).client.keyspace("carts"));
  await store.set("k", "v");
  expect(await store.get("k")).toBe("v");
  store.ownsAllKeys = true;
  await store.clear();
  expect(await store.has("k")).toBe(false);
});
