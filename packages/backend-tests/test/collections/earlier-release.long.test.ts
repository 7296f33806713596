/** Indexes are built beside a program of the last release. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Bitcask } from "@titan/bitcask";
import { openCollection } from "@titan/collections";
import { beforeAll, describe, expect, test } from "vitest";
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
