/** The work of the calls that visit many records, and their steps beside another client's writes. */
import { TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, beforeEach, expect, test, vi } from "vitest";
import { openStore } from "../../../collections/test/open-store.js";

const PLAIN = { key: "id" } as const;
const INDEXED = { key: "id", indexes: { n: { fields: ["n"] } } } as const;
const records = (count: number) => Array.from({ length: count }, (_, id) => ({ id, n: id }));
let job: TitanClient;
let other: TitanClient;
/** Runs before each call of `job`, except scans. */
let beforeCall: ((method: string, key: string) => unknown) | undefined;

beforeAll(async () => {
  const timeoutMs = 120_000;
  const cluster = await TestCluster.start({ nodes: 1, waitTimeoutMs: timeoutMs });
  const options = { endpoints: [cluster.endpoint("n1")], timeoutMs };
  other = new TitanClient(options);
  job = new TitanClient({
    ...options,
    interceptors: [
      async ({ method, key }, next) => {
        await beforeCall?.(method, new TextDecoder().decode(key));
        await next();
      },
    ],
  });
  return () => Promise.all([job.close(), other.close()]).then(() => cluster.shutdown());
});

beforeEach(() => {
  beforeCall = undefined;
});

async function load(name: string, count: number) {
  const items = await openCollection(other, name, PLAIN);
  await items.putMany(records(count));
  return items;
}

test("a migration and an index build scan records and entries without point reads", async () => {
  await load("{a}once", 20);
  const read: string[] = [];
  beforeCall = (method, key) => method.startsWith("get") && read.push(key);
  const items = await openCollection(job, "{a}once", {
    ...INDEXED,
    migrations: [{ name: "reset", up: (item) => ({ ...item, n: 0 }), olderVersions: "allow" }],
  });
  expect(read).toContain("{a}once#definition");
  expect(read.filter((key) => /#[ri]#/.test(key))).toEqual([]);
  expect(await items.by.n.count({ prefix: [0] })).toBe(20);
});

test.each(["{a}changed", "changed"])(
  "an index build of %s includes writes made after it listed the records",
  async (name) => {
    const live = await load(name, 3);
    const items = await openCollection(job, name, { ...INDEXED, build: false });
    // The first commit is that of the step, which follows the listing.
    beforeCall = async (method) => {
      if (method !== "commit") return;
      beforeCall = undefined;
      await live.put({ id: 0, n: 9 });
      await live.delete(1);
    };
    await items.build();
    expect(await items.verify()).toMatchObject({ records: 2, entries: 2, problems: [] });
  },
);

test("deleteMany finishes although a non-matching record changes before each commit", async () => {
  const live = await load("{a}busy", 12);
  const items = await openCollection(job, "{a}busy", PLAIN);
  let commits = 0;
  beforeCall = async (method) => {
    if (method !== "commit") return;
    if (++commits > 30) throw new Error("the deletion makes no progress");
    await live.put({ id: 5, n: -commits });
  };
  expect(await items.deleteMany({ filter: ({ id }) => id !== 5 })).toBe(11);
  expect((await live.list()).items).toMatchObject([{ id: 5 }]);
});

test("an index build stores checkpoints at growing intervals, and resumes from the last one", async () => {
  const { db } = await openStore();
  await (await openCollection(db, "c", PLAIN)).putMany(records(1501));
  const view = db.view({ values: "string" });
  const options = { ...INDEXED, build: false };
  const items = await openCollection({ view: () => view }, "c", options);
  const keys = view.keys.bind(view);
  let steps = 0;
  vi.spyOn(view, "keys").mockImplementation((range) => {
    if (range?.gt !== undefined && ++steps === 3) throw new Error("stopped");
    return keys(range);
  });
  await expect(items.build()).rejects.toThrow("stopped");
  const progress: number[] = [];
  await items.build({ onProgress: ({ done }) => progress.push(done) });
  expect(progress).toEqual([1500, 1501]);
  expect(await items.by.n.count()).toBe(1501);
});
