import { afterAll, beforeAll, expect, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { until } from "../tls/rig.js";
import { ApiClient, head, RawConnection, type ServerEvent } from "./api-client.js";

const SETTINGS = { apiAddr: "127.0.0.1:0", shards: 4, scanPageBytes: 256, requestTimeout: "60s" };
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(SETTINGS);
});
afterAll(() => cluster.shutdown());

function apiOf(at: number, of = cluster): ApiClient {
  return new ApiClient(of.node(of.nodes[at] ?? "").apiAddress);
}

test("a watch reports puts, deletes and expiries of its key, and progress in between", async () => {
  using watch = await apiOf(0).watch("key=a+b&progressInterval=100ms");
  expect([(await watch.next())?.event, (await watch.next())?.event]).toEqual([
    "progress",
    "progress",
  ]);
  const client = cluster.client();
  await client.put("a bc", "other");
  await client.put("a b", "two\n\ndata: lines");
  await client.delete("a b");
  await apiOf(1).send("PUT /v1/kv/a%20b?ttl=1ms", Buffer.from([255]));
  expect((await watch.take(4)).map(({ data }) => data)).toMatchObject([
    { type: "put", key: "a b", value: "two\n\ndata: lines" },
    { type: "delete", key: "a b" },
    { type: "put", valueBase64: "/w==" },
    { type: "expire", key: "a b" },
  ]);
});

test("the stream has the bare media type, and its events are ASCII", async () => {
  const { apiAddress } = cluster.node(cluster.nodes[0] ?? "");
  using watch = new RawConnection(apiAddress, head("GET /v1/watch?key=lines"));
  await watch.sees(/progress/);
  expect(watch.received).toContain("content-type: text/event-stream\r\n");
  await cluster.client().put("lines", "\u0085\u2028\u2029é😀");
  await watch.sees(/"shard"/);
  expect(watch.received).toContain(String.raw`"value":"\u0085\u2028\u2029\u00e9\ud83d\ude00"`);
});

test("a watch resumes on any node after each event, also within a batch", async () => {
  using first = await apiOf(0).watch("prefix=r/");
  const start = (await first.next())?.id ?? "";
  const value = "v".repeat(100);
  for (const round of [0, 1]) {
    const keys = Array.from({ length: 12 }, (_, at) => `r/{${at % 2}}${round}-${at}`);
    await cluster.client().batch(keys.map((key) => ({ type: "put", key, value })));
  }
  const keysOf = (events: ServerEvent[]): string[] =>
    events.map(({ data }) => String(data.key)).toSorted();
  const resumed: ServerEvent[] = [];
  for (let at = 0; at < 24; at += 1) {
    // An EventSource keeps its URL when it reconnects.
    const headers = { "last-event-id": resumed.at(-1)?.id ?? "" };
    using watch = await apiOf(at % 3).watch(`prefix=r/&from=${start}`, headers);
    resumed.push(...(await watch.take(1)));
  }
  expect(keysOf(resumed)).toEqual(keysOf(await first.take(24)));
  expect(new Set(keysOf(resumed)).size).toBe(24);
});

test("a watch continues and resumes across a split, with frames of many changes", async () => {
  await using growing = await TestCluster.start({
    ...SETTINGS,
    nodes: 1,
    shards: 1,
    scanPageBytes: 65_536,
  });
  const client = growing.client();
  using live = await apiOf(0, growing).watch("keysOnly");
  const start = (await live.next())?.id;
  const keys = Array.from({ length: 3000 }, (_, at) => `key-${1000 + at}`);
  const write = (some: string[]) =>
    client.batch(some.map((key) => ({ type: "put", key, value: "" })));
  await write(keys.slice(0, 2900));
  await until(() =>
    client.alter.growShards(2).then(
      () => true,
      () => false,
    ),
  );
  await until(
    () => partsOf(growing.node(growing.nodes[0] ?? "")).cluster.map.current.shards.length === 2,
  );
  await write(keys.slice(2900));
  using resumed = await apiOf(0, growing).watch(`keysOnly&from=${start}`);
  for (const watch of [live, resumed]) {
    const changes = (await watch.take(keys.length)).map(({ data }) => data);
    expect(changes.map(({ key }) => String(key)).toSorted()).toEqual(keys);
    expect(new Set(changes.map(({ shard }) => shard)).size).toBe(2);
  }
});

test("a position from another cluster or keyspace is refused permanently", async () => {
  const { admin } = cluster.client();
  await admin.createKeyspace("gone");
  await cluster.caughtUp();
  const ids: string[] = [];
  for (const query of ["", "keyspace=gone"]) {
    using watch = await apiOf(0).watch(query);
    ids.push((await watch.next())?.id ?? "");
  }
  const resume = async (id = "") => (await apiOf(0).send(`GET /v1/watch?from=${id}`)).brief;
  expect(await resume(`00000000${ids[0]?.slice(8)}`)).toBe("410 HISTORY_COMPACTED");
  expect(await resume(`00000000${ids[0]?.slice(8)}.1.1`)).toBe("410 HISTORY_COMPACTED");
  expect(await resume(ids[1])).toBe("410 HISTORY_COMPACTED");
  expect(await resume("42")).toBe("400 FIELD_INVALID");
  expect((await apiOf(0).send("HEAD /v1/watch")).status).toBe(200);
});

test("a watch ends with a failure when its node stops", async () => {
  const settings = { ...SETTINGS, nodes: 1, shutdownTimeout: "10m" };
  await using alone = await TestCluster.start(settings);
  const api = apiOf(0, alone);
  using watch = await api.watch("prefix=");
  await watch.next();
  // This leaves an idle connection.
  await api.send("GET /readyz");
  await alone.stop(alone.nodes[0] ?? "");
  expect(await watch.take(1)).toMatchObject([
    {
      event: "failure",
      id: expect.stringMatching(/^[\da-f]{8}-/),
      data: { error: { reason: "NOT_SERVING" } },
    },
  ]);
  expect(await watch.next()).toBeUndefined();
});
