/** An index of several fields gains its missing entries beside a program of release 0.8.0. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Bitcask } from "@titan/bitcask";
import { openCollection } from "@titan/collections";
import { beforeAll, describe, expect, test } from "vitest";
import { buildRelease, canBuildRelease } from "../../../../test/released/build-release.mjs";

const RELEASE = "9f12b701c";
const IN_BERN = { prefix: ["Bern"] } as const;
const city = { fields: ["city", "age"], unique: true } as const;
const OPTIONS = { key: "id", indexes: { city } } as const;
const DECLARED = { key: "id", indexes: { city: { ...city, includeMissing: true } } } as const;

const users = (length: number) =>
  Array.from({ length }, (_, id) => ({ id, city: "Bern", ...(id % 2 === 0 && { age: id }) }));

function onProgress(): never {
  throw new Error("stopped");
}

describe.runIf(canBuildRelease(RELEASE))("beside release 0.8.0", () => {
  let openOld: typeof openCollection;
  beforeAll(async () => {
    const file = join(buildRelease(RELEASE).folder, "packages/collections/dist/index.js");
    ({ openCollection: openOld } = await import(pathToFileURL(file).href));
  }, 600_000);

  test("its writer loses no entry, and it starts again with includeMissing", async () => {
    await using db = await Bitcask.open(":memory:");
    const old = await openOld(db, "c", OPTIONS);
    await old.putMany(users(2000));
    const build = { isOver: false };
    const opening = openCollection(db, "c", OPTIONS).finally(() => (build.isOver = true));
    let writes = 0;
    for (; !build.isOver || writes < 100; writes++) {
      const id = (writes * 617) % 2000;
      await old.put({ id, city: "Bern", ...(writes % 3 === 0 && { age: id }), writes });
      await old.insert({ id: -1 - writes, city: "Bern" });
    }
    const current = await opening;
    expect(await current.by.city.count(IN_BERN)).toBe(2000 + writes);
    expect((await current.verify()).problems).toEqual([]);

    const changed = { code: "COLLECTION_DEFINITION_CHANGED" };
    await expect(old.by.city.deleteMany(IN_BERN)).rejects.toMatchObject(changed);
    await expect(openOld(db, "c", OPTIONS)).rejects.toMatchObject(changed);
    const again = await openOld(db, "c", DECLARED);
    expect(await again.by.city.count(IN_BERN)).toBe(2000 + writes);
    const query = { ...IN_BERN, lt: 100, limit: 1 };
    expect(await again.by.city.list(query)).toEqual(await current.by.city.list(query));
  });

  test("it neither answers from an index that lacks entries, nor declares it ready", async () => {
    await using db = await Bitcask.open(":memory:");
    await (await openOld(db, "c", OPTIONS)).putMany(users(1200));
    await expect(openCollection(db, "c", { ...OPTIONS, onProgress })).rejects.toThrow("stopped");
    const old = await openOld(db, "c", DECLARED);
    await old.build();
    await expect(old.by.city.count(IN_BERN)).rejects.toThrow("not built yet");
    await openCollection(db, "c", OPTIONS);
    expect(await old.by.city.count(IN_BERN)).toBe(1200);
  });

  test("its unfinished first build skips no record", async () => {
    await using db = await Bitcask.open(":memory:");
    await (await openOld(db, "c", { key: "id" })).putMany(users(2000));
    const [, current] = await Promise.all([
      openOld(db, "c", OPTIONS),
      openCollection(db, "c", OPTIONS),
    ]);
    expect(await current.by.city.count(IN_BERN)).toBe(2000);
  });

  test("includeMissing: false leaves the index to both releases", async () => {
    await using db = await Bitcask.open(":memory:");
    const old = await openOld(db, "c", OPTIONS);
    await old.putMany(users(4));
    const indexes = { city: { ...city, includeMissing: false }, all: city };
    const { by } = await openCollection(db, "c", { key: "id", indexes });
    const counts = [old.by.city, by.city, by.all].map((index) => index.count(IN_BERN));
    expect(await Promise.all(counts)).toEqual([2, 2, 4]);
  });
});
