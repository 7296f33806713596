/** The fetch client on three nodes, behind a load balancer with a path prefix. */
import { type ClientOptions, TitanClient } from "@titan/client/fetch";
import { monotonicMs, schedule } from "@titan/platform";
import { HttpBalancer } from "@titan/testkit";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BEHAVIOURS } from "../../../../packages/client/test/testing/behaviours/all-behaviours.js";
import { TestCluster } from "../../src/testing/index.js";
import { ApiClient } from "../http/api-client.js";

const timeoutMs = 120_000;
let cluster: TestCluster;
let balancer: HttpBalancer;

const addressesOf = (some: TestCluster) => some.running.map((id) => some.node(id).apiAddress!);
const connect = (options: Partial<ClientOptions<"string", "string">> = {}) =>
  new TitanClient({ url: balancer.url, timeoutMs, ...options });
const range = (length: number) => Array.from({ length }, (_, at) => at);
const openStreams = () => [...balancer.open.values()].filter((path) => /Watch|Scan/.test(path));

beforeAll(async () => {
  const options = { apiAddr: "127.0.0.1:0", requestTimeout: timeoutMs, waitTimeoutMs: timeoutMs };
  cluster = await TestCluster.start({ nodes: 3, shards: 4, ...options });
  balancer = await HttpBalancer.start(addressesOf(cluster), "/kv/titan");
});

afterEach(() => {
  balancer.targets = addressesOf(cluster);
});

afterAll(async () => {
  await balancer[Symbol.asyncDispose]();
  await cluster.shutdown();
});

describe("the behaviour of a single node", () => {
  let client: TitanClient;
  beforeAll(async () => {
    const single = await TestCluster.start({ nodes: 1, shards: 16, apiAddr: "127.0.0.1:0" });
    client = connect({ url: `http://${addressesOf(single)[0]}` });
    return () => client.close().then(() => single.shutdown());
  });

  // Watches come first: one of their cases needs shards on which no earlier case's keys expire.
  for (const [what, cases] of [...BEHAVIOURS].reverse()) {
    test.each(cases.map((one, at) => ({ ...one, at })))(`${what}: $title`, async (one) => {
      const prefix = `${what.replaceAll(" ", "-")}-${one.at}-`;
      const passTime = async (): Promise<void> => undefined;
      expect(await one.run({ client, prefix, passTime })).toEqual(one.gives);
    });
  }
});

test.each([502, 503, 504, "drop"] as const)(
  "a write whose response is replaced by %s is applied once, with an unknown outcome unless exactlyOnce",
  async (fault) => {
    await using plain = connect({ exactlyOnce: false });
    await using once = connect();
    const key = `counter-${fault}`;
    balancer.failNext("/Increment", fault);
    await expect(plain.increment(key)).rejects.toMatchObject({
      code: "CLIENT_UNAVAILABLE",
      outcome: "unknown",
    });
    balancer.failNext("/Increment", fault);
    await once.increment(key);
    balancer.failNext("/Get", fault);
    expect(await plain.get(key)).toBe("2");
  },
);

test("a transaction whose commit loses its answer is applied once", async () => {
  await using client = connect();
  balancer.failNext("/Commit", 504);
  await client.transaction(async (tx) => {
    for (const key of ["a", "b", "c"]) tx.put(`tx-${key}`, `${(await tx.get(`tx-${key}`)) ?? ""}x`);
  });
  expect(await client.getMany(["tx-a", "tx-b", "tx-c"])).toEqual(["x", "x", "x"]);
});

/** A client in a runtime that sends each write twice, and reports the second answer. */
function resending(between?: () => Promise<unknown>, keepsId = true, aheadMs = 0): TitanClient {
  const twice = async (to: string, init: RequestInit): Promise<Response> => {
    if (!keepsId) Reflect.deleteProperty(init.headers!, "titan-request-id");
    if (!/\/(Get|List)/.test(to)) {
      await (await fetch(to, init)).arrayBuffer();
      await between?.();
    }
    return fetch(to, init);
  };
  vi.stubGlobal("Bun", {});
  try {
    const wallMs = () => Date.now() + aheadMs;
    const clock = {
      monotonicMs,
      wallMs,
      schedule: (ms: number, run: () => void) => schedule(ms, run, true),
    };
    return new TitanClient({ url: balancer.url, timeoutMs, fetch: twice }, { clock });
  } finally {
    vi.unstubAllGlobals();
  }
}

test.each([1, 3])("a write that is resent among %i nodes runs once", async (nodes) => {
  balancer.targets = addressesOf(cluster).slice(0, nodes);
  await using client = resending();
  await client.admin.createKeyspace("resent", { quorum: true });
  await using overtaken = resending(() => client.quorum("resent").put("k", "newer"));
  await overtaken.quorum("resent").put("k", "older");
  expect((await client.quorum("resent").get("k")).values).toEqual(["newer"]);
  expect((await client.quorum("resent").delete("k")).existed).toBe(true);
  await client.admin.dropKeyspace("resent");
  await using overlapped = resending(() => client.put(`resent-${nodes}/later`, "v"));
  await overlapped.deleteRange({ prefix: `resent-${nodes}/` });
  expect(await client.get(`resent-${nodes}/later`)).toBe("v");
});

test.each([-3_600_000, 3_600_000])(
  "a resent write is applied once, although the client's clock is %i ms ahead",
  async (aheadMs) => {
    await using client = resending(undefined, true, aheadMs);
    for (const value of [1, 2])
      expect(await client.increment(`skewed${aheadMs}`)).toMatchObject({ value });
  },
);

test("an unrecognized resend adds no sibling, and fails with an unknown outcome", async () => {
  await using client = resending(undefined, false);
  const create = () => client.admin.createKeyspace("copied", { quorum: true });
  await expect(create()).rejects.toMatchObject({ reason: "KEYSPACE_EXISTS", outcome: "unknown" });
  await client.quorum("copied").put("k", "v", { context: "" });
  expect((await client.quorum("copied").get("k")).values).toEqual(["v"]);
  await expect(create()).rejects.toMatchObject({ outcome: "not-applied" });
  await expect(client.admin.dropKeyspace("copied")).rejects.toMatchObject({ outcome: "unknown" });
  await expect(client.access.createUser("ada")).rejects.toMatchObject({ outcome: "unknown" });
  await expect(client.access.createUser("ada")).rejects.toMatchObject({ outcome: "not-applied" });
});

test("calls are refused while the URL leads to another cluster", async () => {
  const other = await TestCluster.start({ nodes: 1, shards: 1, apiAddr: "127.0.0.1:0" });
  onTestFinished(() => other.shutdown());
  await using client = connect({ exactlyOnce: false });
  await client.put("home", "1");
  balancer.targets = addressesOf(other);
  const refusal = { reason: "WRONG_CLUSTER", outcome: "not-applied" };
  await expect(client.put("home", "2")).rejects.toMatchObject(refusal);
  await expect(client.get("home")).rejects.toMatchObject(refusal);
  await expect(client.keys().next()).rejects.toMatchObject(refusal);
  await expect(client.watch({ key: "home" }).next()).rejects.toMatchObject(refusal);
  await using fresh = connect();
  expect(await fresh.get("home")).toBeUndefined();
  balancer.targets = addressesOf(cluster);
  expect(await client.get("home")).toBe("1");
});

test.each([400, 404, 431])(
  "the client works behind a gateway that answers %i to every method except Get and Put",
  async (status) => {
    await using direct = connect();
    const keyspace = `gateway-${status}`;
    await direct.admin.createKeyspace(keyspace);
    const gateway = async (to: string, init: RequestInit): Promise<Response> =>
      /\/(Get|Put)$/.test(to) ? fetch(to, init) : new Response("refused", { status });
    await using client = connect({ fetch: gateway });
    for (const view of [client, client.view({ keyspace })]) {
      await view.put("gate/a", keyspace);
      await view.putMany(["gate/b", "gate/c"].map((key) => ({ key, value: keyspace })));
      const keys = ["gate/a", "gate/c"];
      expect(await view.getMany(keys, { consistent: false })).toEqual([keyspace, keyspace]);
      await expect(view.getMany(keys)).rejects.toMatchObject({ outcome: "not-applied" });
    }
    await using strict = connect({ fetch: gateway, exactlyOnce: true });
    await strict.put("gate/a", "v");
    balancer.failNext("/Put", 502);
    const { revision } = await strict.put("gate/a", "w");
    expect(await direct.getEntry("gate/a")).toMatchObject({ value: "w", revision });
  },
);

test("a transaction reads key by key behind a gateway that refuses GetMany", async () => {
  const gateway = async (to: string, init: RequestInit): Promise<Response> =>
    to.endsWith("/GetMany") ? new Response("refused", { status: 400 }) : fetch(to, init);
  await using client = connect({ fetch: gateway });
  const keys = Array.from({ length: 20 }, (_, at) => `gate/many/${at}`);
  await client.putMany(keys.map((key) => ({ key, value: key })));
  expect(await client.transaction((tx) => tx.getMany(keys))).toEqual(keys);
});

test("4,200 clients that are never closed do not evict an HTTP client's session", async () => {
  const single = await TestCluster.start({ nodes: 1, shards: 1, apiAddr: "127.0.0.1:0" });
  onTestFinished(() => single.shutdown());
  const api = new ApiClient(addressesOf(single)[0]);
  const { session } = (await api.send("POST /v1/sessions")).json;
  const put = () => api.send("PUT /v1/kv/order", "paid", { "idempotency-key": `${session}:1` });
  const first = await put();
  const url = `http://${addressesOf(single)[0]}`;
  for (const round of range(210))
    await Promise.all(range(20).map((at) => connect({ url }).put(`${round}/${at}`, "v")));
  expect((await put()).json).toEqual(first.json);
}, 180_000);

test("a prefix that the proxy does not remove is named as the cause", async () => {
  await using client = connect({ url: `${balancer.url}/extra` });
  await expect(client.put("k", "v")).rejects.toMatchObject({
    code: "CLIENT_UNIMPLEMENTED",
    outcome: "not-applied",
    message: expect.stringContaining("must remove its path prefix"),
  });
});

test("a write whose connection is refused is reported as not applied", async () => {
  const gone = await HttpBalancer.start([], "/");
  const { origin } = gone;
  await gone[Symbol.asyncDispose]();
  await using client = connect({ url: origin, retry: { maxAttempts: 2 } });
  await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "not-applied", attempts: 2 });
});

describe.each([false, true])("with multiplexing %s", (multiplexing) => {
  test("scans yield each key once, even if their streams are interrupted", async () => {
    await using client = connect({ multiplexing });
    const keys = range(60).map((at) => `scan-${multiplexing}-${String(at).padStart(2, "0")}`);
    await client.putMany(keys.map((key) => ({ key, value: "v".repeat(20_000) })));
    const scan = async (): Promise<string[]> => {
      const found: string[] = [];
      for await (const { key } of client.scan({ prefix: `scan-${multiplexing}-`, pageSize: 7 })) {
        if (found.push(key) % 20 === 1) balancer.cutStreams();
      }
      return found;
    };
    expect(await Promise.all(range(5).map(scan))).toEqual(range(5).map(() => keys));
  });

  test("watches yield each change once, while others come and go and streams are cut", async () => {
    await using client = connect({ multiplexing });
    const prefix = `{watch-${multiplexing}}`;
    const written: string[] = [];
    const readers: Promise<{ readonly from: number; readonly keys: string[] }>[] = [];
    for (const round of range(12)) {
      const watch = client.watch({ prefix });
      await watch.next();
      const from = written.length;
      const read = async () => {
        const keys: string[] = [];
        for await (const event of watch) {
          if (event.type === "delete") break;
          if (event.type === "put") keys.push(event.key);
        }
        return { from, keys };
      };
      readers.push(read());
      // One revision in several frames.
      const keys = range(4).map((at) => `${prefix}${round}-${at}`);
      await client.batch(keys.map((key) => ({ type: "put", key, value: "v".repeat(40_000) })));
      written.push(...keys);
      if (round % 4 === 1) balancer.cutStreams();
    }
    await expect.poll(() => openStreams().length).toBe(multiplexing ? 1 : 12);
    await client.delete(written[0]!);
    for (const { from, keys } of await Promise.all(readers))
      expect(keys).toEqual(written.slice(from));
    await expect.poll(openStreams).toEqual([]);
  });

  test("a reader that pauses misses nothing, and holds up no other watch", async () => {
    await using client = connect({ multiplexing });
    const prefix = `{paused-${multiplexing}}`;
    const keys = range(12).map((at) => `${prefix}${at}`);
    const [paused, busy] = [client.watch({ prefix }), client.watch({ prefix })];
    await Promise.all([paused.next(), busy.next()]);
    const read = async (watch: typeof busy): Promise<string[]> => {
      const seen: string[] = [];
      for await (const event of watch)
        if (event.type === "put" && seen.push(event.key) === 12) break;
      return seen;
    };
    const reading = read(busy);
    for (const key of keys) await client.put(key, "v".repeat(200_000));
    expect(await reading).toEqual(keys);
    expect(await read(paused)).toEqual(keys);
  });
});

test("writes and shared watches continue across a shard split", async () => {
  await using client = connect({ multiplexing: true, exactlyOnce: true });
  await using watch = client.watch({ prefix: "split-" });
  await watch.next();
  const keys: string[] = [];
  const write = async (): Promise<void> => {
    const key = `split-${keys.length}`;
    keys.push(key);
    await client.put(key, "v");
    // Each new watch replaces the shared request.
    await using other = client.watch({ key });
    await other.next();
  };
  const grow = () =>
    client.alter.growShards(5).then(
      () => true,
      () => false,
    );
  await cluster.until("the growth is accepted", grow);
  await cluster.until("there are five shards", async () => {
    await write();
    return (await client.status()).cluster?.shards.length === 5;
  });
  for (const _ of range(20)) await write();
  const seen: string[] = [];
  for await (const event of watch)
    if (event.type === "put" && seen.push(event.key) === keys.length) break;
  expect(seen.toSorted()).toEqual(keys.toSorted());
});

test("reads, writes and a watch continue when a node stops before the balancer knows", async () => {
  await using client = connect({ exactlyOnce: true });
  await using watch = client.watch({ key: "failover" });
  await watch.next();
  await cluster.stop("n2");
  for (const count of range(9)) expect((await client.increment("failover")).value).toBe(count + 1);
  const seen: string[] = [];
  for await (const event of watch) if (event.type === "put" && seen.push(event.value) === 9) break;
  expect(seen).toEqual(range(9).map((count) => String(count + 1)));
});
