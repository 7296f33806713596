/** Bursts of transactions and scans. See also the store's admission.long.test.ts. */
import { RECORD_WRITE } from "@titan/kv-common";
import { waitFor } from "@titan/platform";
import { beforeEach, expect, test } from "vitest";
import { TitanClient, type Transaction, type Transport } from "../src/index.js";
import { createTestServer, type TestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";

let server: TestServer;
beforeEach(() => {
  server = createTestServer({ clock: "stopped" });
  return () => server.close();
});

const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

function counting() {
  const sent = { commits: 0 };
  const client = server.client({
    interceptors: [
      (call, next) => {
        if (call.method === "commit") sent.commits += 1;
        return next();
      },
    ],
  });
  /** A transaction as a collection makes it. */
  const write = <T>(callback: (tx: Transaction) => Promise<T>, signal?: AbortSignal) =>
    client.transaction(callback, {
      signal,
      [RECORD_WRITE]: { group: "rows", keys: [], bytes: 0, isOneStep: true },
    } as object);
  return { client, sent, write };
}

async function finish<T>(work: Promise<T>): Promise<T> {
  const state = { isDone: false };
  void work.catch(() => {}).then(() => (state.isDone = true));
  while (!state.isDone) await server.advance(500);
  return work;
}

const create =
  (key: string, value = "v") =>
  async (tx: Transaction) => {
    if ((await tx.get(key)) !== undefined) return false;
    tx.put(key, value);
    return true;
  };

test("a burst of transactions on a hot key all commit, with about one request each", async () => {
  const { client, sent } = counting();
  server.delay(20);
  const burst = times(300, (index) =>
    client.transaction(async (tx) => {
      tx.put(`to${index}`, (await tx.get(`to${index}`)) ?? "1");
      tx.put("hot", `${Number((await tx.get("hot")) ?? 0) + 1}`);
    }),
  );
  await finish(burst);
  expect(await finish(client.get("hot"))).toBe("300");
  expect(sent.commits).toBeLessThan(330);
});

test("each write of a burst has its own commit and result", async () => {
  const { client, sent, write } = counting();
  server.delay(5);
  const tooLarge = "x".repeat(2 ** 20 + 1);
  const ends = await finish(
    times(500, (index) =>
      write(create(`k${index % 490}`, index === 200 ? tooLarge : "v")).catch(
        ({ outcome }) => outcome,
      ),
    ),
  );
  expect(ends.filter((end) => end === true)).toHaveLength(489);
  expect(ends.filter((end) => end === false)).toHaveLength(10);
  expect(ends[200]).toBe("not-applied");
  expect(sent.commits).toBe(500);
  expect(await finish(client.getMany(["k199", "k200"], { consistent: false }))).toEqual([
    "v",
    undefined,
  ]);
});

test("a conflict among concurrent writes retries only the conflicting call", async () => {
  const { write } = counting();
  const other = server.client();
  let arrived = 0;
  let release: () => void;
  const barrier = new Promise<void>((resolve) => (release = resolve));
  const attempts = await times(40, (index) =>
    write(async (tx) => {
      await create(`k${index}`)(tx);
      if (++arrived === 40) await other.put("k20", "other").then(release);
      await barrier;
      return tx.attempt;
    }),
  );
  expect(attempts).toEqual(attempts.map((_, index) => (index === 20 ? 2 : 1)));
  expect(await other.getMany(["k19", "k20"], { consistent: false })).toEqual(["v", "other"]);
});

test("an aborted call says whether its commit had been sent", async () => {
  const { client, write } = counting();
  await client.transaction(create("session"));
  server.delay(100);
  const stops = Array.from({ length: 20 }, () => new AbortController());
  // The last call reads the key of the first, so its commit waits for that one.
  const copy = (index: number) => async (tx: Transaction) =>
    tx.put(`k${index}`, (await tx.get(`k${index % 19}`)) ?? "v");
  const burst = times(20, (index) =>
    write(copy(index), stops[index]?.signal).catch(({ outcome }) => outcome),
  );
  await server.advance(150);
  stops[18]?.abort();
  stops[19]?.abort();
  const ends = await finish(burst);
  expect(ends.slice(17)).toEqual([undefined, "unknown", "not-applied"]);
  expect(await finish(client.getMany(["k17", "k19"], { consistent: false }))).toEqual([
    "v",
    undefined,
  ]);
});

test("writes that are stuck on a failed shard do not hold back the others of their group", async () => {
  const stuck = new Promise<never>(() => {});
  let commits = 0;
  const client = server.client({
    interceptors: [(call, next) => (call.method === "commit" && ++commits <= 4 ? stuck : next())],
  });
  const options = { [RECORD_WRITE]: { group: "rows", keys: [], bytes: 0, isOneStep: true } };
  const calls = Array.from({ length: 10 }, (_, at) =>
    client.transaction((tx) => tx.put(`k${at}`, "v"), options as object),
  );
  await server.advance(1_500);
  await Promise.all(calls.slice(4));
  expect(commits).toBe(10);
});

test("queued transactions time out when the server is down, naming both overload and failures", async () => {
  const client = server.client();
  server.stop();
  const burst = times(1_000, () => client.transaction(create("k")).catch((error) => error));
  await server.advance(11_000);
  expect((await burst).at(-1)).toMatchObject({
    code: "CLIENT_TIMEOUT",
    outcome: "not-applied",
    message: expect.stringMatching(/too many calls in flight.*earlier ones fail/),
  });
});

test("scans beyond maxConcurrentScans wait, even those nested in another scan's loop", async () => {
  const client = server.client({ maxConcurrentScans: 2 });
  await client.put("k", "v");
  server.delay(100);
  const count = async (): Promise<number> => {
    let found = 0;
    for await (const _ of client.keys()) for await (const __ of client.keys()) found += 1;
    return found;
  };
  expect(new Set(await finish(times(100, count)))).toEqual(new Set([1]));
});

test.each([
  ["keeps the connection to a node that is only busy", false, 1],
  ["replaces the connection to a node that is silent", true, 2],
])("a slow commit %s", async (_, isFrozen, connections) => {
  let made = 0;
  let isSlow = false;
  const connect: Transport["connect"] = async (...args) => {
    const connection = await server.ports.transport.connect(...args);
    const call = connection.call.bind(connection);
    const isFirst = ++made === 1;
    connection.call = async (method, request, signal, leftMs) => {
      if (isFirst && isSlow && (isFrozen || method === "commit"))
        await waitFor(server.ports.clock, 4_000, signal);
      signal.throwIfAborted();
      const answer = await call(method, request, signal, leftMs);
      if (method !== "getClusterMap") return answer;
      return {
        ...answer,
        ...clusterMap({ leaders: [1], nodes: [1] }),
        health: { cutOff: false, failed: [] },
      };
    };
    return connection;
  };
  const client = new TitanClient({ discovery: false }, { ...server.ports, transport: { connect } });
  await client.transaction(create("first"));
  isSlow = true;
  await finish(client.transaction((tx) => tx.put("k", "v")));
  expect(made).toBe(connections);
  await finish(client.close());
});
