/** Indexes are built, and types are kept, beside a program of the last release. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Bitcask } from "@titan/bitcask";
import { openCollection } from "@titan/collections";
import { beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import {
  canInstallRelease,
  checkoutOf,
  lastRelease,
} from "../../../../apps/node/test/releases/install-release.mjs";

const RELEASE = lastRelease();
const IN_BERN = { prefix: ["Bern"] } as const;
const city = { fields: ["city", "age"], unique: true } as const;
const OPTIONS = { key: "id", indexes: { city } } as const;

const users = (length: number) =>
  Array.from({ length }, (_, id) => ({ id, city: "Bern", ...(id % 2 === 0 && { age: id }) }));

function onProgress(): never {
  throw new Error("stopped");
}

describe.runIf(canInstallRelease(RELEASE))("beside the last release", () => {
  let openOld: typeof openCollection;
  beforeAll(async () => {
    const file = join(checkoutOf(RELEASE), "packages/collections/dist/index.js");
    ({ openCollection: openOld } = await import(pathToFileURL(file).href));
  }, 600_000);

  test.each(["last release", "new build"])(
    "a writer of the %s loses no entry of the other's new index",
    async (writer) => {
      const [openWriter, openBuilder] =
        writer === "last release" ? [openOld, openCollection] : [openCollection, openOld];
      await using db = await Bitcask.open(":memory:");
      const plain = await openWriter(db, "c", { key: "id" });
      await plain.putMany(users(2000));
      const build = { isOver: false };
      const opening = openBuilder(db, "c", OPTIONS).finally(() => (build.isOver = true));
      let writes = 0;
      for (; !build.isOver || writes < 100; writes++) {
        const id = (writes * 617) % 2000;
        await plain.put({ id, city: "Bern", ...(writes % 3 === 0 && { age: id }), writes });
        await plain.insert({ id: -1 - writes, city: "Bern" });
      }
      const current = await opening;
      expect(await current.by.city.count(IN_BERN)).toBe(2000 + writes);
      expect((await current.verify()).problems).toEqual([]);

      const again = await openWriter(db, "c", OPTIONS);
      expect(await again.by.city.count(IN_BERN)).toBe(2000 + writes);
      const query = { ...IN_BERN, lt: 100, limit: 1 };
      expect(await again.by.city.list(query)).toEqual(await current.by.city.list(query));
    },
  );

  test("it does not answer from an index whose build is interrupted", async () => {
    await using db = await Bitcask.open(":memory:");
    await (await openOld(db, "c", { key: "id" })).putMany(users(1200));
    await expect(openCollection(db, "c", { ...OPTIONS, onProgress })).rejects.toThrow("stopped");
    const old = await openOld(db, "c", { ...OPTIONS, build: false });
    await expect(old.by.city.count(IN_BERN)).rejects.toThrow("not built yet");
    await old.build();
    expect(await old.by.city.count(IN_BERN)).toBe(1200);
  });

  test("a program with a date codec and one with z.date() share strict records", async () => {
    await using db = await Bitcask.open(":memory:");
    const isoDate = z.codec(z.iso.datetime(), z.date(), {
      decode: (text) => new Date(text),
      encode: (date) => date.toISOString(),
    });
    const optionsWith = (sent: z.ZodType<Date>) =>
      ({
        schema: z.strictObject({ id: z.number(), sent, note: z.string() }),
        key: "id",
        indexes: { sent: { fields: ["sent"] } },
      }) as const;
    const programs = [
      await openOld(db, "c", optionsWith(isoDate)),
      await openCollection(db, "c", optionsWith(z.date())),
    ];
    for (let step = 0; step < 8; step++) {
      const [writer, other] = step % 2 === 0 ? programs : programs.toReversed();
      const record = { id: step % 3, sent: new Date(step), note: new Date(0).toJSON() };
      await writer!.put({ ...record, note: "" });
      await other!.update(record.id, (old) => old && { ...old, note: record.note });
      for (const program of programs)
        expect((await program.by.sent.list({ gte: record.sent })).items).toStrictEqual([record]);
    }
    for (const program of programs) expect((await program.verify()).problems).toEqual([]);
  });

  test("it reads typed records as plain JSON, and leaves no note that could be stale", async () => {
    await using db = await Bitcask.open(":memory:");
    const current = await openCollection(db, "c", { key: "id" });
    const old = await openOld(db, "c", { key: "id" });
    await current.put({ id: 1, sent: new Date(5), cents: 5n });
    expect(await old.get(1)).toEqual({ id: 1, sent: new Date(5).toJSON(), cents: "5" });
    await old.patch(1, { cents: "6" });
    expect(await current.get(1)).toEqual({ id: 1, sent: new Date(5).toJSON(), cents: "6" });
  });

  test.each(["a write", "a build", "a primary key", "its own build"])(
    "it refuses a collection whose keys have a bigint by %s",
    async (cause) => {
      await using db = await Bitcask.open(":memory:");
      const key = cause === "a primary key" ? "cents" : "id";
      const indexed = { key, indexes: { cents: { fields: ["cents"] } } } as const;
      const first = await openCollection(db, "c", cause === "a write" ? indexed : { key });
      const old = await openOld(db, "c", { key });
      await first.putMany([100n, 9n, 25n].map((cents, id) => ({ id, cents })));
      if (cause === "its own build") await openOld(db, "c", indexed);
      const current = await openCollection(db, "c", indexed);
      const { items } = await current.by.cents.list();
      expect(items.map(({ cents }) => cents)).toEqual([9n, 25n, 100n]);
      expect((await current.verify()).problems).toEqual([]);
      const refusal = { code: "COLLECTION_UNSUPPORTED" };
      await expect(old.put({ id: 5, cents: "5" })).rejects.toMatchObject(refusal);
    },
  );

  test("its unfinished first build skips no record", async () => {
    await using db = await Bitcask.open(":memory:");
    await (await openOld(db, "c", { key: "id" })).putMany(users(2000));
    const [, current] = await Promise.all([
      openOld(db, "c", OPTIONS),
      openCollection(db, "c", OPTIONS),
    ]);
    expect(await current.by.city.count(IN_BERN)).toBe(2000);
  });
});
