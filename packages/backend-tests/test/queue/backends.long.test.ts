/** The same use of a queue on every backend, and what only a node can refuse. */
import { TitanClient } from "@titan/client";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, test } from "vitest";
import {
  all,
  type Db,
  drain,
  intercepted,
  range,
  startWorker,
  until,
} from "../../../collections/test/queue/support.js";
import { BACKENDS } from "../backends.js";

const leaseMs = 600_000;
const fail = () => Promise.reject(new Error("failed"));

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let db: Db;
  let close: () => Promise<unknown>;
  beforeAll(async () => {
    const backend = await start();
    let closing: Promise<unknown> | undefined;
    db = backend.view("json");
    close = () => (closing ??= backend.close());
    return close;
  });

  test("a job is enqueued if and only if its transaction commits", async () => {
    const queue = await openQueue(db, "atomic", { leaseMs });
    await db.transaction(async (tx) => {
      await tx.get("contested");
      await queue.in(tx).add(`attempt ${tx.attempt}`);
      if (tx.attempt === 1) await db.put("contested", 1);
    });
    const rolledBack = db.transaction(async (tx) => {
      await queue.in(tx).add("rolled back");
      await expect(queue.add("nested")).rejects.toThrow("independent");
      await expect(queue.retry("id")).rejects.toThrow("independent");
      await expect(queue.work(() => {})).rejects.toThrow("within a transaction");
      await queue.add("independent", { independent: true });
      throw new Error("rollback");
    });
    await expect(rolledBack).rejects.toThrow("rollback");
    expect((await drain(queue)).jobs()).toEqual(["attempt 2", "independent"]);
  });

  test("waiting workers run each job of a burst once", async () => {
    const queue = await openQueue<number>(db, "{shop}burst", { leaseMs });
    const workers = range(2).map(() => startWorker(queue, () => {}, { concurrency: 8 }));
    await Promise.all(range(100).map((job) => queue.add(job, { delayMs: job % 30 })));
    await until(() => workers.flatMap(({ runs }) => runs).length >= 100);
    await Promise.all(workers.map(({ stop }) => stop()));
    expect(workers.flatMap(({ jobs }) => jobs()).sort((a, b) => a - b)).toEqual(range(100));
    expect([await queue.count(), workers.flatMap(({ errors }) => errors)]).toEqual([0, []]);
  });

  test("a job of 1 MiB becomes a dead letter, which is retried once", async () => {
    const queue = await openQueue<string>(db, "large", { leaseMs, backoffMs: [] });
    const id = await queue.add("j".repeat(2 ** 20 - 2));
    await drain(queue, fail);
    expect(await all(queue.deadLetters())).toMatchObject([{ id, error: "Error: failed" }]);
    const retries = await Promise.all([id, id, "", id.slice(0, 8)].map((one) => queue.retry(one)));
    expect(retries.filter(Boolean)).toHaveLength(1);
    expect((await drain(queue)).runs).toMatchObject([{ id, attempt: 1 }]);
    expect(await all(db.keys({ prefix: "large" }))).toEqual(["large~queue{large}#format"]);
  });

  test("each keyed job is either cancelled or run, and leaves nothing behind", async () => {
    const queue = await openQueue<number>(db, "keyed", { leaseMs });
    const add = (job: number) => queue.add(job, { key: `{${job}}`, delayMs: 1e6 });
    const ids = await Promise.all([...range(40), ...range(40)].map(add));
    expect(new Set(ids).size).toBe(40);
    const workers = range(2).map(() => startWorker(queue, () => {}, { concurrency: 4 }));
    const cancelled = await Promise.all(
      range(40).map(async (job) => {
        const key = `{${job}}`;
        await queue.add(job, { key, replace: true, delayMs: job % 2 === 0 ? 0 : 20 });
        const cancel =
          job % 3 ? queue.cancel(key) : db.transaction((tx) => queue.in(tx).cancel(key));
        return (await cancel) ? [job] : [];
      }),
    );
    await until(async () => (await queue.count()) === 0);
    await Promise.all(workers.map(({ stop }) => stop()));
    const run = workers.flatMap(({ jobs }) => jobs());
    expect([...run, ...cancelled.flat()].sort((a, b) => a - b)).toEqual(range(40));
    expect(await all(db.keys({ prefix: "keyed" }))).toEqual(["keyed~queue{keyed}#format"]);
  });

  test("calls on one key take effect in their order, even if they are not awaited", async () => {
    const queue = await openQueue<number>(db, "ordered", { leaseMs });
    const add = (job: number) => queue.add(job, { key: "k", replace: true });
    const results = await Promise.all(
      range(41).map((job) => (job % 4 === 1 ? queue.cancel("k") : add(job))),
    );
    expect(results).not.toContain(false);
    expect((await drain(queue)).jobs()).toEqual([40]);
  });

  test("several workers add one job for each occurrence of a schedule", async () => {
    const queue = await openQueue(db, "series", { leaseMs });
    const workers = range(3).map(() => startWorker(queue));
    await Promise.all(range(3).map(() => queue.schedule("s", 1, { cron: "* * * * * *" })));
    const times = () => workers.flatMap(({ runs }) => runs.map((run) => Number(run.occurrence)));
    await until(() => times().length >= 2);
    expect([(await all(queue.schedules())).length, await queue.cancel("s")]).toEqual([1, true]);
    await until(async () => (await queue.count()) === 0);
    await Promise.all(workers.map(({ stop }) => stop()));
    expect(times().map((timeMs) => timeMs % 1_000)).toEqual([...new Set(times())].map(() => 0));
    expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
    expect(await all(db.keys({ prefix: "series" }))).toEqual(["series~queue{series}#format"]);
  });

  test("closing the database stops an idle worker", async () => {
    const calls: string[] = [];
    const counted = intercepted(db, (method, call) => calls.push(method) && call());
    const { ended } = startWorker(await openQueue(counted, "closed"));
    await until(() => calls.includes("keys"));
    await close();
    await expect(ended).rejects.toMatchObject({ code: expect.stringContaining("_CLOSED") });
  });
});

describe("on a node", () => {
  let cluster: TestCluster;
  let client: TitanClient;
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 1, shards: 8, waitTimeoutMs: 120_000 });
    client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 120_000 });
    return () => client.close().then(() => cluster.shutdown());
  });
  const create = async (keyspace: string, options = {}) => {
    await client.admin.createKeyspace(keyspace, options);
    return client.view({ keyspace });
  };
  const unsupported = (text: string) => ({
    code: "COLLECTION_UNSUPPORTED",
    message: expect.stringContaining(text),
  });

  test.each([["quorum", { quorum: {} }, "quorum keyspaces"]])(
    "a queue refuses to use the %s keyspace, and writes nothing to it",
    async (keyspace, options, text) => {
      const db = await create(keyspace, options);
      await expect(openQueue(db, "q")).rejects.toMatchObject(unsupported(text));
      expect(await all(db.keys())).toEqual([]);
    },
  );

  test.each(["maxKeys", "maxBytes"])("workers empty a queue that exceeds %s", async (limit) => {
    const keyspace = limit.toLowerCase();
    const view = (await create(keyspace)).view<unknown>({ values: "json" });
    let takes = 0;
    // The first job is gone before its claim, whose deletion therefore frees no room.
    const take = async (call: () => unknown) => {
      const entries = (await call()) as { key: Uint8Array }[];
      if (takes++ === 0) await view.delete(entries[0]!.key);
      return entries;
    };
    const db = intercepted(view, (method, call) => (method === "take" ? take(call) : call()));
    const queue = await openQueue(db, "q", { leaseMs, backoffMs: [0] });
    for (const job of range(4)) await queue.add(job);
    await client.quotas.set(keyspace, { [limit]: 1 });
    await until(() => queue.add(4).then(() => false, Boolean));
    await drain(queue, (job) => job === 1 && fail());
    expect(await all(queue.deadLetters())).toMatchObject([{ job: 1, attempts: 2 }]);
  });

  test("a queue without a hash tag is stored on one shard, and adding a job takes about one call", async () => {
    const calls: string[] = [];
    await using db = new TitanClient({
      endpoints: [cluster.endpoint("n1")],
      timeoutMs: 120_000,
      interceptors: [
        async ({ method }, next) => {
          calls.push(method);
          await next();
        },
      ],
    });
    const queue = await openQueue(db, "q");
    for (const job of range(20)) await queue.add(job);
    expect(calls.length).toBeLessThan(35);
    expect(new Set((await all(db.keys())).map((key) => cluster.shardOf(key))).size).toBe(1);
  });
});
