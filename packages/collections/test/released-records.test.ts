/** Which calls an unfinished bulk call or callback holds back. */
import { Bitcask } from "@titan/bitcask";
import { ManualClock } from "@titan/bitcask/testing";
import { expect, onTestFinished, test } from "vitest";
import { openCollection, unchecked } from "../src/index.js";
import { isPending } from "./live/fixtures.js";

type Row = { id: number; slug: string; note?: string };

const row = (id: number, slug = `${id}`): Row => ({ id, slug });
const FIRST_STEP = Array.from({ length: 500 }, (_, id) => row(id));

/** A step that needs the slug "held" waits until `release`, when an update gives it up. */
async function openWithSlowUpdate(options = {}) {
  const db = await Bitcask.open(":memory:", { ...options, ports: { clock: new ManualClock() } });
  const rows = await openCollection(db, "rows", {
    schema: unchecked<Row>(),
    key: "id",
    indexes: { slug: { fields: ["slug"], unique: true } },
  });
  await rows.put(row(-1, "held"));
  let release!: () => void;
  const next = new Promise<Row>((resolve) => (release = () => resolve(row(-1))));
  const update = rows.update(-1, () => next);
  onTestFinished(async () => {
    release();
    await update;
    await db.close();
  });
  return { rows, release };
}

test.each(["putMany", "insertMany"] as const)(
  "%s lets other calls write the records that it has already stored",
  async (method) => {
    const { rows, release } = await openWithSlowUpdate();
    const load = rows[method]([...FIRST_STEP, row(500, "held")]);
    const unstored = rows.patch(500, { note: "later" });
    const useStored = (id: number) =>
      Promise.all([
        rows.patch(id, { note: "later" }),
        rows.insert(row(900, `${id + 1}`)).catch(({ code }) => code),
        rows.deleteMany({ gte: id + 2, lte: id + 3 }),
      ]);

    // The first calls are made before the step, and the others after it.
    for (const id of [0, 10])
      expect(await useStored(id)).toEqual([
        { ...row(id), note: "later" },
        "COLLECTION_DUPLICATE",
        2,
      ]);

    expect(await isPending(Promise.race([load, unstored]))).toBe(true);
    release();
    await load;
    expect(await unstored).toEqual({ ...row(500, "held"), note: "later" });
    expect(await rows.verify()).toMatchObject({ records: 498, problemCount: 0 });
  },
);

test("a record that occurs twice in putMany blocks later writes until its last version is stored", async () => {
  const { rows, release } = await openWithSlowUpdate();
  const load = rows.putMany([...FIRST_STEP, row(0, "held"), row(1), row(2, "new")]);
  const later = [
    rows.patch(0, { note: "later" }),
    rows.deleteMany({ prefix: [1] }),
    rows.insert(row(900, "2")),
  ];
  await rows.delete(3);
  expect(await isPending(Promise.race(later))).toBe(true);
  release();
  await load;
  expect(await Promise.all(later)).toEqual([
    { ...row(0, "held"), note: "later" },
    1,
    row(900, "2"),
  ]);
});

test("writes that overtook a putMany stay in call order after the putMany finishes", async () => {
  const { rows, release } = await openWithSlowUpdate();
  const load = rows.putMany([...FIRST_STEP, row(500, "held")]);
  let finish!: (next: Row) => void;
  const next = new Promise<Row>((resolve) => (finish = resolve));
  const first = rows.update(0, () => next);
  release();
  await load;
  const second = rows.put(row(0, "second"));
  expect(await isPending(second)).toBe(true);
  finish(row(0, "first"));
  await Promise.all([first, second]);
  expect(await rows.get(0)).toEqual(row(0, "second"));
});

test("calls without a callback run even when maxConcurrentTransactions is reached", async () => {
  const { rows } = await openWithSlowUpdate({ maxConcurrentTransactions: 1 });
  await rows.putMany([row(1), row(2)]);
  expect(await rows.patch(1, { note: "new" })).toEqual({ ...row(1), note: "new" });
  expect(await rows.by.slug.get("2")).toEqual(row(2));
  expect(await rows.deleteMany({ gte: 1 })).toBe(2);
});
