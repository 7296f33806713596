/** The collections and the queues of `recorders/collections.mjs`. */
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openCollection } from "@titan/collections";
import { openQueue, type Queue } from "@titan/collections/queue";
import { withTemporaryDirectory } from "@titan/testkit";
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { setClockAfter } from "./recorded-time.js";
import { isFrom, type Recording, readRecording, releasesWith, unpackFiles } from "./recording.mjs";

interface Collections extends Recording {
  /** The number of records in each collection with a migration. */
  readonly prices: number;
  readonly jobIds: Readonly<Record<string, string>>;
}

const DAY_MS = 86_400_000;
const USERS = {
  schema: z.object({ id: z.number(), email: z.string(), role: z.string().default("user") }),
  key: "id",
  indexes: { email: { fields: ["email"], unique: true }, role: { fields: ["role"] } },
} as const;

const from = (first: string) =>
  releasesWith("collections").filter(({ version }) => isFrom(version, first));

function withStore(commit: string, body: (db: Bitcask, recorded: Collections) => Promise<void>) {
  return withTemporaryDirectory("titan-release", async (folder) => {
    const recorded = readRecording<Collections>(`${commit}-collections`);
    unpackFiles(recorded, folder);
    await using db = await Bitcask.open(join(folder, "store"), { sync: "never" });
    await body(db, recorded);
  });
}

async function definitionOf(db: Bitcask, name: string) {
  const text = await db.view({ values: "string" }).get(`${name}#definition`);
  return JSON.parse(text!) as { format: number; indexes: object[] };
}

/** A release refuses a collection whose format it does not know, and so cannot damage it. */
async function formatOf(db: Bitcask, name: string): Promise<number> {
  return (await definitionOf(db, name)).format;
}

const keysOf = (db: Bitcask, prefix: string) =>
  Array.fromAsync(db.view({ keys: "string" }).keys({ prefix }));

/** Works until the queue is empty, and returns the attempts in their order. */
async function drain(queue: Queue<string>): Promise<string[]> {
  const attempts: string[] = [];
  const stop = new AbortController();
  const working = queue.work((job, { attempt }) => void attempts.push(`${job} ${attempt}`), {
    signal: stop.signal,
  });
  await expect.poll(() => queue.count()).toBe(0);
  stop.abort();
  await working;
  return attempts;
}

test.each(from("0.3.0"))(
  "a collection of release $version has its defaults, and keeps its format",
  ({ commit }) =>
    withStore(commit, async (db) => {
      const users = await openCollection(db, "users", USERS);
      const { items } = await users.by.role.list({ prefix: ["user"] });
      expect(items).toEqual([1, 2].map((id) => ({ id, email: `${id}@example.com`, role: "user" })));
      await expect(users.insert({ id: 3, email: "1@example.com" })).rejects.toThrow("email");
      await users.insert({ id: 3, email: "3@example.com" });
      expect(await users.verify()).toMatchObject({ records: 3, problems: [] });
      expect(await formatOf(db, "users")).toBe(1);

      const admins = { fields: ["email"], where: { role: "admin" } } as const;
      const partial = await openCollection(db, "users", {
        ...USERS,
        indexes: { admins },
        build: false,
      });
      expect(await formatOf(db, "users")).toBe(4);
      await partial.dropIndex("admins");
      expect(await formatOf(db, "users")).toBe(1);
    }),
);

// Up to 0.8.0, the migration was a bare function.
describe.each(from("0.4.0"))("a migration of release $version", ({ commit }) => {
  const open = (db: Bitcask, name: string, build: boolean) =>
    openCollection(db, name, {
      schema: z.object({ id: z.number(), amount: z.number(), shop: z.string() }),
      key: "id",
      indexes: { amount: { fields: ["amount"] }, shop: { fields: ["shop"] } },
      migrations: [
        {
          name: "cents",
          up: (price) => ({ ...price, amount: Number(price.amount) * 100 }),
          olderVersions: "refuse",
        },
      ],
      build,
    });

  test.each(["finished", "unbuilt", "interrupted"])("that is %s runs once on each record", (name) =>
    withStore(commit, async (db, { prices: length }) => {
      const expected = Array.from({ length }, (_, id) => ({ id, amount: 100 * id, shop: "a" }));
      const unbuilt = await open(db, name, false);
      expect(await unbuilt.getMany(expected.map(({ id }) => id))).toEqual(expected);
      const prices = await open(db, name, true);
      expect((await prices.by.amount.list({ limit: length })).items).toEqual(expected);
      await prices.update(1, (price) => price && { ...price, shop: "b" });
      expect(await prices.get(1)).toEqual({ id: 1, amount: 100, shop: "b" });
      expect(await prices.by.shop.count({ prefix: ["a"] })).toBe(length - 1);
      expect(await prices.verify()).toMatchObject({ records: length, problems: [] });
      expect(await formatOf(db, name)).toBe(3);
    }),
  );

  test.each(["unbuilt", "interrupted"])("that is %s holds back the index that it changes", (name) =>
    withStore(commit, async (db) => {
      const prices = await open(db, name, false);
      await expect(prices.by.amount.count()).rejects.toThrow("unfinished migration");
    }),
  );
});

describe.each(from("0.8.0"))("of release $version", ({ commit }) => {
  test.each(["partial", "partial-unbuilt"])("the index of %s has only its records", (name) =>
    withStore(commit, async (db) => {
      const users = await openCollection(db, name, {
        schema: z.object({ id: z.number(), email: z.string(), deletedAt: z.number().optional() }),
        key: "id",
        indexes: { email: { fields: ["email"], unique: true, where: { deletedAt: null } } },
      });
      expect((await users.by.email.list()).items.map(({ id }) => id)).toEqual([2, 3]);
      expect(await users.get(1)).toEqual({ id: 1, email: "ada", deletedAt: 5 });
      await expect(users.insert({ id: 4, email: "ada" })).rejects.toThrow("email");
      await users.insert({ id: 4, email: "ada", deletedAt: 6 });
      expect(await users.verify()).toMatchObject({ records: 4, problems: [] });
    }),
  );

  test("waiting jobs keep their keys", () =>
    withStore(commit, async (db, recorded) => {
      setClockAfter(recorded);
      const queue = await openQueue<string>(db, "reminders");
      for (const key of ["due", "delayed"])
        expect(await queue.add("again", { key })).toBe(recorded.jobIds[key]);
      expect(await queue.count()).toBe(2);
      expect([await queue.cancel("cancelled"), await queue.cancel("delayed")]).toEqual([
        false,
        true,
      ]);
    }));

  test("a job keeps its key through a retry", () =>
    withStore(commit, async (db, recorded) => {
      setClockAfter(recorded);
      const queue = await openQueue<string>(db, "reminders", { backoffMs: [DAY_MS] });
      const stop = new AbortController();
      const fail = () => Promise.reject(new Error("planned"));
      const working = queue.work(fail, { signal: stop.signal, onError() {} });
      const retrying = { id: recorded.jobIds["due"], state: "retrying", attempts: 1 };
      await expect.poll(() => queue.get("due")).toMatchObject(retrying);
      stop.abort();
      await working;
      for (const key of ["due", "delayed", "nightly"]) expect(await queue.cancel(key)).toBe(true);
      expect(await keysOf(db, "reminders")).toEqual(["reminders~queue{reminders}#format"]);
    }));

  test("keyed jobs run, and a schedule adds the occurrence that it has missed", () =>
    withStore(commit, async (db, recorded) => {
      setClockAfter(recorded, DAY_MS);
      const queue = await openQueue<string>(db, "reminders");
      const jobs: string[] = [];
      const stop = new AbortController();
      const working = queue.work((job) => void jobs.push(job), { signal: stop.signal });
      await expect.poll(() => jobs.toSorted()).toEqual(["delayed", "due", "report"]);
      stop.abort();
      await working;
      expect(await queue.cancel("nightly")).toBe(true);
    }));
});

describe.each(from("0.9.0"))("of release $version", ({ commit }) => {
  test("an index that was gaining its missing entries is completed", () =>
    withStore(commit, async (db, { prices }) => {
      expect((await definitionOf(db, "completing")).indexes).toMatchObject([
        { state: "completing", includeMissing: true },
      ]);
      const users = await openCollection(db, "completing", {
        schema: z.object({ id: z.number(), city: z.string(), age: z.number().optional() }),
        key: "id",
        indexes: { city: { fields: ["city", "age"] } },
      });
      const ids = Array.from({ length: prices - 1 }, (_, id) => id);
      const { items } = await users.by.city.list({ prefix: ["Bern"], limit: prices });
      expect(items).toEqual([
        ...ids.filter((id) => id % 2 === 1).map((id) => ({ id, city: "Bern" })),
        ...ids.filter((id) => id % 2 === 0).map((id) => ({ id, city: "Bern", age: id })),
      ]);
      expect(await users.verify()).toMatchObject({ records: ids.length, problems: [] });
    }));

  test.each([
    ["derived", {}, 1],
    ["unchecked", { unchecked: true }, 0],
  ])("the index of %s has the converted values", (name, fields, markers) =>
    withStore(commit, async (db) => {
      expect((await definitionOf(db, name)).indexes).toMatchObject([
        { derived: true, converted: ["email"], ...fields },
      ]);
      expect(await keysOf(db, `${name}#marker#`)).toHaveLength(markers);
      const email = z.string().transform((text) => text.toLowerCase());
      const users = await openCollection(db, name, {
        schema: z.object({ id: z.number(), email }),
        key: "id",
        indexes: { email: { fields: ["email"] } },
      });
      for (const [at, email] of ["ada", "bob"].entries()) {
        const { items } = await users.by.email.list({ prefix: [email] });
        expect(items).toEqual([{ id: at + 1, email }]);
      }
      expect(await users.verify()).toMatchObject({ records: 2, problems: [] });
    }),
  );

  test("dead letters keep their keys, and an outdated one is not retried", () =>
    withStore(commit, async (db) => {
      const queue = await openQueue<string>(db, "letters");
      expect(await Array.fromAsync(queue.deadLetters())).toMatchObject([
        { job: "current", key: "current", isOutdated: false },
        { job: "outdated", key: "outdated", isOutdated: true },
      ]);
      expect(await queue.retryAll()).toBe(1);
      expect(await queue.get("current")).toMatchObject({ job: "current" });
      expect(await drain(queue)).toEqual(["current 1"]);
    }));

  test("a retry runs before its blocked successor, and a cancelled attempt is not repeated", () =>
    withStore(commit, async (db, recorded) => {
      const root = "started~queue{started}";
      expect(await keysOf(db, `${root}#run#`)).toEqual([
        `${root}#run#cancelled`,
        `${root}#run#shared`,
      ]);
      expect(await keysOf(db, `${root}#job#`)).toContainEqual(expect.stringMatching(/#b10c4ed0$/));
      setClockAfter(recorded, DAY_MS);
      const queue = await openQueue<string>(db, "started");
      expect(await drain(queue)).toEqual(["first 2", "second 1"]);
      await expect.poll(() => keysOf(db, root)).toEqual([`${root}#format`]);
    }));
});
