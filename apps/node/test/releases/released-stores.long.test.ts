/** The embedded stores of `recorders/stores.mjs`. */
import { createReadStream, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Bitcask, type BitcaskOptions, restore, verify } from "@titan/bitcask";
import { withTemporaryDirectory } from "@titan/testkit";
import { describe, expect, test } from "vitest";
import { isFrom, type Recording, readRecording, releasesWith, unpackFiles } from "./recording.mjs";

interface Stores extends Recording {
  /** How many keys each store got. The first 100 were then deleted. */
  readonly counts: Readonly<Record<string, number>>;
}

const ENCRYPTION = { keyId: 7, key: Buffer.alloc(32, 1) };

/** The stores with a memory index, and the version of their images from release 0.9.0. */
const IMAGE_VERSIONS = { image: 5, encrypted: 5, checkpoint: 6 };

function optionsOf(name: string): BitcaskOptions {
  return {
    index: name in IMAGE_VERSIONS ? "memory" : "disk",
    ...(name === "encrypted" && { encryption: ENCRYPTION }),
  };
}

function withUnpacked(recording: Recording, body: (folder: string) => Promise<void>) {
  return withTemporaryDirectory("titan-release", (folder) => {
    unpackFiles(recording, folder);
    return body(folder);
  });
}

async function expectEntries(path: string, count: number, options: BitcaskOptions): Promise<void> {
  const written = Array.from({ length: count }, (_, at) => ({
    key: `key-${1000 + at}`,
    value: { at, text: "x".repeat(at < 200 ? at : 0) },
  }));
  const { index: _, ...forVerify } = options;
  expect(await verify(path, forVerify)).toMatchObject({ ok: true });
  await using db = await Bitcask.open(path, { ...options, values: "json" });
  expect(db.stats().open.indexRebuilt).toBeUndefined();
  const found = [];
  for await (const { key, value } of db.entries()) found.push({ key, value });
  expect(found).toEqual(written.slice(100));
  await db.put("key-1000", "written today");
  await db.merge({ all: true });
  expect(await db.count()).toBe(count - 99);
}

describe.each(releasesWith("stores"))("of release $version", ({ commit, version }) => {
  const recording = readRecording<Stores>(`${commit}-stores`);
  test.each(Object.entries(recording.counts))("the store %s has every value", (name, count) =>
    withUnpacked(recording, async (folder) => {
      const options = optionsOf(name);
      await expectEntries(join(folder, name), count, options);
      if (!(`${name}.backup` in recording.files)) return;
      await restore(createReadStream(join(folder, `${name}.backup`)), join(folder, "restored"));
      await expectEntries(join(folder, "restored"), count, options);
    }),
  );

  // Earlier images are ignored.
  if (!isFrom(version, "0.9.0")) return;
  const imaged = Object.entries(IMAGE_VERSIONS).filter(
    ([name]) => name !== "encrypted" || version === "0.9.0",
  );
  test.each(imaged)("the store %s opens from its image of version %i", (name, imageVersion) =>
    withUnpacked(recording, async (folder) => {
      const directory = join(folder, name);
      const image = readFileSync(join(directory, "keydir.image"));
      // Encryption hides the header.
      if (name !== "encrypted") expect(image.readUInt16LE(8)).toBe(imageVersion);
      // Only the image can then spare the reading of the data files.
      for (const file of readdirSync(directory))
        if (file.endsWith(".hint")) rmSync(join(directory, file));
      {
        await using db = await Bitcask.open(directory, { ...optionsOf(name), readOnly: true });
        expect(db.stats().open).toMatchObject({ ignoredHints: [], recordsScanned: 0 });
      }
      await expectEntries(directory, recording.counts[name]!, optionsOf(name));
    }),
  );
});

describe.each(releasesWith("aged"))(
  "a store that has aged under release $version",
  ({ commit }) => {
    const recording = readRecording<Recording & { dataFileMaxBytes: number }>(`${commit}-aged`);
    const { dataFileMaxBytes } = recording;

    /** The size of the data files, divided by its bound. */
    async function shareOfBound(directory: string): Promise<number> {
      await using db = await Bitcask.open(directory, { readOnly: true });
      const { liveBytes, deadBytes } = db.stats();
      return (liveBytes + deadBytes) / (2 * liveBytes + 4 * dataFileMaxBytes);
    }

    test.each(["memory", "disk"])("with a %s index shrinks, and revives no key", (index) =>
      withUnpacked(recording, async (folder) => {
        const directory = join(folder, index);
        expect(await shareOfBound(directory)).toBeGreaterThan(1.5);
        {
          await using db = await Bitcask.open(directory, { dataFileMaxBytes });
          await db.put("lasting:9", "changed");
        }
        expect(await shareOfBound(directory)).toBeLessThan(0.5);
        expect(await verify(directory)).toMatchObject({ damages: [] });
        // The other kind of index is built from the data files.
        const other = index === "memory" ? "disk" : "memory";
        await using db = await Bitcask.open(directory, { index: other, values: "string" });
        const kept = Array.from({ length: 400 }, (_, at) => at).filter((at) => at % 10 !== 0);
        const found: Record<string, string> = {};
        for await (const { key, value } of db.entries()) found[key] = value;
        const valueAt = (at: number) => (at === 9 ? "changed" : "x".repeat(100));
        expect(found).toEqual(Object.fromEntries(kept.map((at) => [`lasting:${at}`, valueAt(at)])));
      }),
    );
  },
);
