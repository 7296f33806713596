/** Calls that wait for a quota or for their reader delay no others. See also kv-common's model. */
import { beforeEach, expect, test } from "vitest";
import { type ClientOptions, TitanClient, type Transport } from "../src/index.js";
import { RpcFailure } from "../src/model/ports.js";
import { createTestServer, type TestServer } from "../src/testing/index.js";

let server: TestServer;
beforeEach(() => {
  server = createTestServer({ clock: "stopped" });
  return () => server.close();
});

const nowMs = () => server.ports.clock.monotonicMs();
const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

async function finish<T>(work: Promise<T>, stepMs = 100): Promise<T> {
  const state = { isDone: false };
  void work.catch(() => {}).then(() => (state.isDone = true));
  for (await server.advance(0); !state.isDone;) await server.advance(stepMs);
  return work;
}

/** A client whose keyspace "noisy" allows one request in `quotaMs`, and which counts its streams. */
async function connect(options: ClientOptions<"string", "string">, quotaMs = Infinity) {
  const streams = { open: 0, most: 0, cancelled: 0 };
  let freeMs = nowMs() + quotaMs;
  const admit = (request: object) => {
    if (!("keyspace" in request) || request.keyspace !== "noisy") return;
    const info = { reason: "RATE_LIMITED", metadata: {} };
    if (nowMs() < freeMs) throw new RpcFailure({ status: 8, message: "", info, retryAfterMs: 100 });
    freeMs += quotaMs;
  };
  const transport: Transport = {
    async connect(...args) {
      const connection = await server.ports.transport.connect(...args);
      const [call, scan] = [connection.call.bind(connection), connection.scan.bind(connection)];
      connection.call = async (method, request, signal, leftMs) => {
        admit(request);
        return call(method, request, signal, leftMs);
      };
      connection.scan = async function* (request, signal) {
        admit(request);
        let left = request.limit || Infinity;
        streams.most = Math.max(streams.most, ++streams.open);
        signal.addEventListener("abort", () => {
          streams.open -= 1;
          streams.cancelled += 1;
        });
        for await (const page of scan({ ...request, pageSize: 2 }, signal)) {
          left -= page.entries.length;
          if (left === 0 || page.cursor.length === 0) streams.open -= 1;
          yield page;
        }
      };
      return connection;
    },
  };
  const client = new TitanClient(options, { ...server.ports, transport });
  await client.admin.createKeyspace("noisy");
  return { client, noisy: client.view({ keyspace: "noisy" }), streams };
}

type Db = Awaited<ReturnType<typeof connect>>["noisy"];

const CALLS = Object.entries<(db: Db, key: string) => Promise<unknown>>({
  get: (db, key) => db.get(key),
  "count of a scan": (db) => db.count({ consistent: false }),
  transaction: (db, key) => db.transaction(async (tx) => tx.put(key, `${await tx.get(key)}`)),
  "read-only transaction": (db, key) => db.transaction((tx) => tx.get(key), { readOnly: true }),
  count: (db) => db.count(),
});

test.each(CALLS)(
  "a keyspace that exceeds its quota delays no %s of another keyspace",
  async (_, call) => {
    const { client, noisy } = await connect({ maxConcurrentCalls: 16 });
    const refused = times(200, (at) => call(noisy, `k${at}`).catch(({ outcome }) => outcome));
    await server.advance(500);

    const startMs = nowMs();
    await finish(call(client, "k"));

    expect(nowMs()).toBe(startMs);
    expect(new Set(await finish(refused))).toEqual(new Set(["not-applied"]));
    await finish(client.close());
  },
);

test.each(CALLS.slice(2))(
  "a burst of calls completes despite a rate quota: %s",
  async (_, call) => {
    const { client, noisy } = await connect({}, 100);
    await finish(times(150, (at) => call(noisy, `k${at}`)));
    expect(nowMs()).toBeGreaterThan(15_000);
    await finish(client.close());
  },
);

test.each([1, 4])("long scans can be nested with maxConcurrentScans %i", async (slots) => {
  const { client, streams } = await connect({ maxConcurrentScans: slots });
  const keys = ["a", "b", "c", "d", "e"];
  await client.putMany(keys.map((key) => [key, "v"] as const));
  const pairs = async () => {
    const found: string[] = [];
    for await (const outer of client.keys())
      for await (const inner of client.keys()) found.push(outer + inner);
    return found;
  };

  const results = await finish(times(10, pairs));

  const expected = keys.flatMap((outer) => keys.map((inner) => outer + inner));
  expect(results).toEqual(results.map(() => expected));
  expect(streams).toMatchObject({ open: 0, most: slots });
  await finish(client.close());
});

test("slow readers beyond maxConcurrentScans do not cancel a stream for each page", async () => {
  const { client, streams } = await connect({ maxConcurrentScans: 2 });
  await times(40, (at) => client.put(`k${at}`, "v"));
  const read = async () => {
    let count = 0;
    for await (const _ of client.keys())
      count += await new Promise<1>((resolve) => server.ports.clock.schedule(80, () => resolve(1)));
    return count;
  };
  expect(await finish(times(4, read))).toEqual([40, 40, 40, 40]);
  expect(streams.cancelled).toBeLessThanOrEqual(4);
  await finish(client.close());
});

test.each(CALLS.slice(0, 3))(
  "a %s is refused once it has been queued for maxWaitMs",
  async (_, call) => {
    const limits = { maxConcurrentCalls: 1, maxConcurrentScans: 1, maxConcurrentTransactions: 1 };
    const client = server.client({ ...limits, maxWaitMs: 100 });
    await call(client, "first");
    server.delay(300);
    const running = call(client, "a");
    const startMs = nowMs();

    await expect(finish(call(client, "b"), 10)).rejects.toMatchObject({
      code: "CLIENT_OVERLOADED",
      outcome: "not-applied",
      message: expect.stringContaining("100 ms (maxWaitMs)"),
    });

    expect(nowMs() - startMs).toBe(100);
    await finish(running);
  },
);

const options = { timeoutMs: 1_000 };
test.each(
  Object.entries<(db: Db) => Promise<unknown>>({
    getMany: (db) => db.getMany(["a", "b"], { ...options, consistent: false }),
    putMany: (db) => db.putMany(new Map(Object.entries({ a: "1", b: "2" })), options),
    update: (db) => db.update("a", () => "1", options),
    "a second read": (db) => db.transaction((tx) => tx.get("a").then(() => tx.get("b")), options),
    "a commit": (db) => db.transaction(async (tx) => tx.put("a", `${await tx.get("a")}`), options),
    "a snapshot's read": (db) =>
      db.transaction((tx) => tx.get("a"), { ...options, readOnly: true }),
  }),
)("the timeout of %s names the caller's deadline", async (_, call) => {
  const client = server.client({ maxConcurrentCalls: 1 });
  await client.transaction((tx) => tx.put("session", "open"));
  server.delay(600);
  const error = (await finish(call(client).catch((failure: unknown) => failure))) as Error;
  expect(error.message.match(/\d+ ms/)?.[0]).toBe("1000 ms");
});
