/** Calls that are not awaited give each record the result of the same calls in order. */
import { REMOVE } from "@titan/bitcask";
import { openCollection, unchecked } from "@titan/collections";
import { beforeAll, describe, expect, test } from "vitest";
import { BACKENDS, type Db } from "../backends.js";

type Row = { id: number; slug: string; n: number };

const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 1);
const SEEDS = Array.from({ length: 3 }, (_, at) => FIRST_SEED + at);
const range = (length: number) => Array.from({ length }, (_, at) => at);
const turn = () => new Promise((resolve) => setImmediate(resolve));

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let view: () => Db;
  const open = (name: string) =>
    openCollection(view(), name, {
      schema: unchecked<Row>(),
      key: "id",
      indexes: { slug: { fields: ["slug"], unique: true }, n: { fields: ["n"] } },
    });
  beforeAll(async () => {
    const backend = await start();
    view = () => backend.view("string");
    return backend.close;
  });

  test.each(SEEDS)("random calls apply in call order (TITAN_SEED=%i)", async (seed) => {
    let state = seed;
    const random = (bound: number) => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return (state >>> 8) % bound;
    };
    const handles = [await open(`order${seed}`), await open(`order${seed}`)];
    const model = new Map<number, Row>();
    const records = 1 + random(seed % 2 === 0 ? 4 : 100);
    const rowOf = (id: number): Row => ({ id, slug: `${id}/${random(3)}`, n: random(100) });
    const [calls, expected]: [Promise<unknown>[], unknown[]] = [[], []];
    const add = (call: Promise<unknown>, id: number, next: Row | undefined, result: unknown) => {
      calls.push(call.catch(({ code, message }) => code ?? message));
      expected.push(result);
      if (next === undefined) model.delete(id);
      else model.set(id, next);
    };
    for (const at of range(300)) {
      const rows = handles[random(2)]!;
      const id = random(records);
      const [old, row, kind] = [model.get(id), rowOf(id), random(8)];
      const raise = (one?: Row) => one && { ...one, n: one.n + 1 };
      if (kind === 0) add(rows.put(row), id, row, row);
      if (kind === 1) add(rows.insert(row), id, old ?? row, old ? "COLLECTION_DUPLICATE" : row);
      if (kind === 2) add(rows.delete(id), id, undefined, old !== undefined);
      if (kind === 3) add(rows.update(id, raise), id, raise(old), raise(old));
      if (kind === 4)
        add(
          rows.update(id, (one) => turn().then(() => raise(one))),
          id,
          raise(old),
          raise(old),
        );
      if (kind === 5)
        add(
          rows.update(id, () => REMOVE),
          id,
          undefined,
          undefined,
        );
      if (kind === 6)
        add(
          rows.update(id, () => Promise.reject(new Error("no"))),
          id,
          old,
          "no",
        );
      if (kind === 7) {
        // The first of these takes several transactions.
        const many = range(model.size < 600 ? 600 : 3)
          .map((offset) => rowOf(id + offset))
          .reverse();
        for (const one of many) model.set(one.id, one);
        add(rows.putMany(many), id, model.get(id), undefined);
      }
      if (at % 100 === 99) await turn();
    }
    expect(await Promise.all(calls)).toEqual(expected);
    const { items } = await handles[0]!.list({ limit: 1_000 });
    expect(items).toEqual([...model.values()].sort((a, b) => a.id - b.id));
    expect(await handles[0]!.verify()).toMatchObject({ problemCount: 0 });
  });

  test("a duplicate fails only its own call, and a watch sees every write", async () => {
    const rows = await open("watched");
    await using watch = rows.watch({ progressIntervalMs: 100 });
    await watch.next();
    const inserts = range(150).map((id) => rows.insert({ id, slug: `${id % 149}`, n: 0 }));
    const updates = range(20).map(() => rows.update(7, (row) => ({ ...row!, n: row!.n + 1 })));
    const ends = await Promise.allSettled([...inserts, ...updates]);
    expect(ends.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: { code: "COLLECTION_DUPLICATE", index: "slug" } },
    ]);
    const seen: Row[] = [];
    for await (const event of watch) {
      if (event.type === "put" && seen.push(event.record) === 169) break;
    }
    expect(seen.filter(({ id }) => id === 7).map(({ n }) => n)).toEqual(range(21));
  });

  test("a write started in a transaction's callback is applied after an earlier write", async () => {
    const rows = await open("independent");
    const outer = view().transaction(async () => {
      await Promise.resolve();
      await rows.delete(99, { independent: true });
    });
    await Promise.all([outer, ...range(100).map((id) => rows.put({ id, slug: `${id}`, n: 0 }))]);
    expect(await rows.get(99)).toBeUndefined();
  });

  test("an insert can reuse a unique value that an earlier, unawaited delete frees", async () => {
    const rows = await open("handover");
    await rows.putMany(range(40).map((id) => ({ id, slug: `${id}`, n: 0 })));
    await Promise.all(
      range(40).flatMap((id) => [
        rows.delete(id),
        rows.insert({ id: 100 + id, slug: `${id}`, n: 0 }),
      ]),
    );
    expect((await rows.by.slug.get("7"))?.id).toBe(107);
  });

  const rowsOf = (length: number) => range(length).map((id) => ({ id, slug: `${id}`, n: id }));

  test.each([{}, { limit: 1 }])(
    "a slow update delays the deletion %o, but no other write",
    async (limit) => {
      const rows = await open(`slow${Object.keys(limit).length}`);
      await rows.putMany(rowsOf(5));
      let release!: () => void;
      const gate = new Promise<void>((resolve) => (release = resolve));
      const slow = rows.update(1, (row) => gate.then(() => ({ ...row!, slug: "new", n: 4 })));
      const purge = (options: object) =>
        rows.by.n.deleteMany({ prefix: [4], ...limit, ...options });
      for (const options of [{ timeoutMs: 20 }, { signal: AbortSignal.timeout(20) }]) {
        // On a busy machine, the deadline can pass while a client is still connecting.
        const code = expect.stringMatching(/TIMEOUT|ABORTED|UNAVAILABLE/);
        await expect(purge(options)).rejects.toMatchObject({ code });
      }
      const purged = purge({});
      await rows.put({ id: 0, slug: "0", n: 4 });
      await expect(rows.delete(1, { timeoutMs: 20 })).rejects.toThrow();
      await expect(rows.put({ id: 7, slug: "1", n: 0 }, { timeoutMs: 20 })).rejects.toThrow();
      release();
      await slow;
      expect(await purged).toBe("limit" in limit ? 1 : 2);
      expect(await rows.getMany([0, 1])).toEqual([{ id: 0, slug: "0", n: 4 }, undefined]);
    },
  );

  test("calls within a transaction apply in call order", async () => {
    const rows = await open("within");
    await rows.putMany(rowsOf(3));
    const results = await view().transaction((tx) =>
      Promise.all([
        rows.in(tx).update(5, () => ({ id: 5, slug: "5", n: 3 })),
        rows.in(tx).by.n.deleteMany({ gte: 1 }),
        rows.in(tx).insertMany([{ id: 1, slug: "2", n: 9 }]),
        rows.in(tx).update(2, (row) => row && { ...row, n: 0 }),
        rows.in(tx).count(),
      ]),
    );
    expect(results).toMatchObject([{ n: 3 }, 3, [{ id: 1 }], undefined, 2]);
    await view().transaction((tx) =>
      rows
        .in(tx)
        .update(0, async (row) => ({ ...row!, n: await rows.in(tx).deleteMany({ gt: 0 }) })),
    );
    expect((await rows.list()).items).toEqual([{ id: 0, slug: "0", n: 1 }]);
  });

  test("an update's function may wait for any later call of its transaction", async () => {
    const rows = await open("waiting");
    await rows.putMany(rowsOf(3));
    await view().transaction(async (tx) => {
      const own = rows.in(tx);
      let parent: Promise<Row> | undefined;
      const adopt = async (row?: Row) => {
        const { id } = await (parent ??= own.insert({ id: 9, slug: "9", n: 0 }));
        return { ...row!, n: id + (await shared)!.n };
      };
      const updates = [own.update(0, adopt), own.update(1, adopt)];
      const shared = own.get(2);
      await Promise.all(updates);
    });
    expect(await rows.getMany([0, 1, 9])).toMatchObject([{ n: 11 }, { n: 11 }, { n: 0 }]);
  });

  test("a burst of calls that replace the records of many groups is applied in call order", async () => {
    const rows = await open("replaced");
    await rows.putMany(rowsOf(20));
    const fresh = range(20).map((n) => ({ id: 100 + n, slug: `new ${n}`, n }));
    const deleted = await Promise.all(
      fresh.map(async (row) => {
        const [count] = await Promise.all([
          rows.by.n.deleteMany({ prefix: [row.n] }),
          rows.put(row),
        ]);
        return count;
      }),
    );
    expect(deleted).toEqual(fresh.map(() => 1));
    expect((await rows.list()).items).toEqual(fresh);
  });

  test("clear runs after earlier writes of other handles, and before later transactions and inserts", async () => {
    const db = view();
    const options = {
      schema: unchecked<Row>(),
      key: "id",
      indexes: { slug: { fields: ["slug"], unique: true } },
    } as const;
    const rows = await openCollection(db, "cleared", options);
    const other = await openCollection(db, "cleared", options);
    const fresh = [590, 591, 592].map((id) => ({ id: id + 100, slug: `${id}`, n: 0 }));
    const undone = async (tx: Parameters<typeof rows.in>[0]) => {
      await rows.in(tx).put({ id: 599, slug: "599", n: 599 });
      throw new Error("undo");
    };
    const loaded = other.putMany(rowsOf(600));
    const cleared = rows.clear();
    const later = [
      expect(db.transaction(undone)).rejects.toThrow("undo"),
      db.transaction((tx) => rows.in(tx).update(598, (row) => row && { ...row, n: 0 })),
    ];
    await loaded;
    await Promise.all([rows.insert(fresh[0]!), rows.insertMany(fresh.slice(1)), ...later]);
    expect([await cleared, (await rows.list()).items]).toEqual([600, fresh]);
  });

  test("an update's function can write its own record independently", async () => {
    const rows = await open("inner");
    let runs = 0;
    const change = async (old?: Row) => {
      if (++runs === 1) await rows.put({ id: 1, slug: "a", n: 10 }, { independent: true });
      return { id: 1, slug: "a", n: (old?.n ?? 0) + 1 };
    };
    const result = await view().transaction(() => rows.update(1, change, { independent: true }));
    expect(result?.n).toBe(11);
  });
});
