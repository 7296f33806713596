/** Pages of `list` with `filter` or `onError`. */
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { type CollectionError, openCollection, type Page } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const indexes = { rank: { fields: ["rank"] }, tag: { fields: ["tags[]"] } } as const;
const ids = ({ items }: Page<{ id?: unknown }>) => items.map(({ id }) => id);
const among =
  (...wanted: unknown[]) =>
  ({ id }: { id?: unknown }) =>
    wanted.includes(id);

async function withRecords(length: number, backend?: string) {
  const { db } = await openStore(backend);
  const things = await openCollection(db, "c", { key: "id", indexes });
  await things.putMany(Array.from({ length }, (_, id) => ({ id, rank: id, tags: [id, id + 0.5] })));
  return { db, things };
}

describe.each(["store", "test server"])("on the %s", (backend) => {
  test("a page ends only at its limit or the end of its range, with the cursor of its last record", async () => {
    const { db, things } = await withRecords(1300, backend);
    const filter = among(1, 1100, 1200);
    const check = async (view: ReturnType<typeof things.in>): Promise<void> => {
      for (const index of [view, view.by.rank, view.by.tag]) {
        const first = await index.list({ filter, limit: 2 });
        expect(ids(first)).toEqual([1, 1100]);
        expect(first.cursor).toBe((await index.list({ limit: 1101 })).cursor);
        const second = await index.list({ filter, limit: 2, cursor: first.cursor });
        expect([ids(second), second.cursor]).toEqual([[1200], undefined]);
      }
      expect(ids(await view.by.tag.list({ filter, reverse: true }))).toEqual([1200, 1100, 1]);
    };
    await check(things);
    await db.transaction((tx) => check(things.in(tx)), { readOnly: true });
  });

  test("a long page shows one instant", async () => {
    const { things } = await withRecords(2000, backend);
    let move: Promise<unknown> | undefined;
    const filter = ({ id }: { id?: unknown }) => {
      // Only the snapshot gets this far.
      if (id === 1001) move ??= things.put({ id: 0, rank: 5000 }, { independent: true });
      return id === 0;
    };
    expect((await things.by.rank.list({ filter })).items).toMatchObject([{ rank: 0 }]);
    await move;
  });
});

test("the cursor names no hidden record, and is absent if the rest of a short range is hidden", async () => {
  const { things } = await withRecords(6);
  const first = await things.list({ filter: among(0, 1, 4), limit: 2 });
  expect(first.cursor).toBe((await things.list({ limit: 2 })).cursor);
  expect((await things.list({ filter: among(0, 1), limit: 2 })).cursor).toBeUndefined();
});

test("an abort ends the search for a match", async () => {
  const { things } = await withRecords(3000);
  const controller = new AbortController();
  let last: unknown;
  const filter = ({ id }: { id?: unknown }) => (last = id) === 1001 && controller.abort();
  await expect(things.list({ filter, signal: controller.signal })).rejects.toThrow("abort");
  expect(last).toBeLessThan(2000);
});

test("a page in a transaction does not see a write that was called after it", async () => {
  const { db, things } = await withRecords(2000);
  const [page] = await db.transaction((tx) =>
    Promise.all([things.in(tx).list({ filter: among(1999) }), things.in(tx).delete(1999)]),
  );
  expect(ids(page)).toEqual([1999]);
});

test.each([false, true])(
  "onError gets each record once and may write, however many a page skips (in a transaction: %s)",
  async (isInTransaction) => {
    const { db } = await withRecords(2500);
    const schema = z.object({ id: z.number().refine((id) => [2000, 2400].includes(id)) });
    const things = await openCollection(db, "c", { key: "id", schema });
    const skipped: unknown[] = [];
    const read = async (view: ReturnType<typeof things.in>): Promise<unknown[]> => {
      const onError = ({ key }: Partial<CollectionError>) =>
        skipped.push(key) === 1 && view.delete(key as number);
      const first = await view.list({ onError, limit: 1 });
      return [...ids(first), ...ids(await view.list({ onError, cursor: first.cursor }))];
    };
    const found = isInTransaction ? db.transaction((tx) => read(things.in(tx))) : read(things);
    expect(await found).toEqual([2000, 2400]);
    expect([skipped.length, new Set(skipped).size, await things.count()]).toEqual([
      2498, 2498, 2499,
    ]);
  },
);

test("a long page returns the generated values that are stored, beside a running migration", async () => {
  const { db } = await withRecords(1500);
  const migrations = [allow("token", (one) => ({ ...one, token: crypto.randomUUID() }))];
  const things = await openCollection(db, "c", { key: "id", indexes, migrations, build: false });
  const [page] = await Promise.all([things.by.rank.list({ filter: among(1400) }), things.build()]);
  expect(page.items).toEqual([await things.get(1400)]);
});
