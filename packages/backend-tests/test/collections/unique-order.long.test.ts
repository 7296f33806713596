/** Unique values pass between records without an await between the calls. */
import { openCollection, unchecked } from "@titan/collections";
import { beforeAll, describe, expect, test } from "vitest";
import { BACKENDS, type Db } from "../backends.js";

type Row = { id: number; slug: string };

const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 1);
const range = (length: number) => Array.from({ length }, (_, at) => at);
const SEEDS = range(2).map((at) => FIRST_SEED + at);
const rowsOf = (length: number, firstId = 0) =>
  range(length).map((at) => ({ id: firstId + at, slug: `${at}` }));

function createGate() {
  let release!: () => void;
  const gate = new Promise<void>((resolve) => (release = resolve));
  return { gate, release };
}

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let view: () => Db;
  const open = (name: string) =>
    openCollection(view(), name, {
      schema: unchecked<Row>(),
      key: "id",
      indexes: { slug: { fields: ["slug"], unique: true } },
    });
  beforeAll(async () => {
    const backend = await start();
    view = () => backend.view("string");
    return backend.close;
  });

  test.each(SEEDS)(
    "writes that succeed sequentially also succeed concurrently (TITAN_SEED=%i)",
    async (seed) => {
      let state = seed;
      const random = (bound: number) => {
        state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
        return (state >>> 8) % bound;
      };
      const handles = [await open(`random${seed}`), await open(`random${seed}`)];
      const model = new Map<number, Row>();
      const withFreeSlug = (id: number): Row => {
        model.delete(id);
        const used = new Set([...model.values()].map(({ slug }) => slug));
        const free = range(9).filter((slug) => !used.has(`${slug}`));
        const row = { id, slug: `${free[random(free.length)]}` };
        model.set(id, row);
        return row;
      };
      const calls = range(60).map((at): Promise<unknown> => {
        const [rows, id, kind] = [handles[random(2)]!, random(8), random(20)];
        if (kind < 7) return rows[model.has(id) ? "put" : "insert"](withFreeSlug(id));
        if (kind < 13) return rows.putMany(range(3).map(() => withFreeSlug(random(8))));
        if (kind < 15) {
          const row = { id, slug: `updated ${at}` };
          model.set(id, row);
          return rows.update(id, async () => row);
        }
        const slug = model.get(id)?.slug ?? "none";
        model.delete(id);
        if (kind < 17) return rows.delete(id);
        if (kind < 19) return rows.by.slug.deleteMany({ prefix: [slug] });
        model.clear();
        return rows.clear();
      });
      const ends = await Promise.allSettled(calls);
      expect(ends.filter(({ status }) => status === "rejected")).toEqual([]);
      const { items } = await handles[0]!.list();
      expect(items).toEqual([...model.values()].sort((a, b) => a.id - b.id));
    },
  );

  test("a write waits only for earlier writes of the records that hold its unique values", async () => {
    const [rows, other] = [await open("owners"), await open("owners")];
    await rows.putMany(rowsOf(3));
    const { gate, release } = createGate();
    const earlier = [
      other.update(0, (row) => gate.then(() => row)),
      other.putMany([0, 1].map((id) => ({ id, slug: `moved ${id}` }))),
    ];
    const taken = rows.insertMany(rowsOf(2, 10));
    const later = other.update(1, (row) => taken.then(() => row));
    await expect(rows.insert({ id: 20, slug: "2" })).rejects.toMatchObject({
      code: "COLLECTION_DUPLICATE",
      key: 2,
    });
    release();
    await Promise.all([...earlier, taken, later]);
    expect(await rows.getMany([10, 11])).toEqual(rowsOf(2, 10));
  });

  test("concurrent updates can rotate unique values by way of a temporary value", async () => {
    const rows = await open("rotated");
    await rows.putMany(rowsOf(6));
    const rename = (id: number, slug: string) => rows.update(id, () => ({ id, slug }));
    await Promise.all([
      rename(0, "spare"),
      ...range(5).map((at) => rename(at + 1, `${at}`)),
      rename(0, "5"),
    ]);
    expect((await rows.by.slug.list()).items.map(({ id }) => id)).toEqual([1, 2, 3, 4, 5, 0]);
  });

  test("two concurrent puts that swap unique values both fail as duplicates", async () => {
    const rows = await open("crossed");
    await rows.putMany(rowsOf(2));
    const puts = [rows.put({ id: 0, slug: "1" }), rows.put({ id: 1, slug: "0" })];
    expect(await Promise.allSettled(puts)).toMatchObject([
      { reason: { code: "COLLECTION_DUPLICATE", key: 1 } },
      { reason: { code: "COLLECTION_DUPLICATE", key: 0 } },
    ]);
  });

  test("a write from an update's function does not wait for that update", async () => {
    const rows = await open("inner");
    await rows.putMany(rowsOf(2));
    const inner = () => rows.insertMany(rowsOf(2, 10), { independent: true });
    await expect(rows.update(0, (row) => inner().then(() => row))).rejects.toMatchObject({
      code: "COLLECTION_DUPLICATE",
      key: 0,
    });
  });

  test("a deletion that is aborted while it waits no longer blocks later writes", async () => {
    const rows = await open("abandoned");
    const { gate, release } = createGate();
    const slow = rows.update(0, () => gate.then(() => ({ id: 0, slug: "0" })));
    const running = range(8).map(() => rows.deleteMany({ lt: 1 }));
    const stop = new AbortController();
    const waiting = rows.clear({ signal: stop.signal });
    const put = rows.put({ id: 1, slug: "1" });
    stop.abort();
    await expect(waiting).rejects.toMatchObject({ code: expect.stringMatching(/ABORTED/) });
    await put;
    release();
    await Promise.all([slow, ...running]);
    expect((await rows.list()).items).toEqual([{ id: 1, slug: "1" }]);
  });
});
