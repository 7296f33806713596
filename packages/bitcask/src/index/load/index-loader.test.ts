import { expect, test } from "vitest";
import { DataFile } from "../../files/data-file.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import { SeededRandom } from "../../testing/index.js";
import { createKeyIndex } from "../create-key-index.js";
import { createLocation } from "../key-index.js";
import { KeySlice } from "../keys/key-probe.js";
import { IndexLoader } from "./index-loader.js";

function loaderOf(count: number) {
  const files = Array.from({ length: count }, (_, index) => {
    return new DataFile({
      id: index,
      path: `${index}`,
      salt: 0,
      isMerged: false,
      cipher: undefined,
      size: 10_000,
    });
  });
  const keydir = createKeyIndex({
    random: new SeededRandom(1),
    ordered: true,
    maxKeydirBytes: Infinity,
  });
  const loader = new IndexLoader(keydir, (fileId) => files[fileId] as DataFile);
  return { files, keydir, loader };
}

test("the newest record of a key wins, regardless of the order in which files are loaded", () => {
  const random = new SeededRandom(7);
  for (let round = 0; round < 200; round++) {
    const { files, keydir, loader } = loaderOf(3);
    const records = Array.from({ length: 12 }, (_, index) => ({
      sequence: index + 1,
      flags: random.nextInt(3) === 0 ? TOMBSTONE : 0,
      key: Buffer.from(`k${random.nextInt(3)}`),
      file: files[random.nextInt(3)] as DataFile,
    }));
    const expected = new Map<string, number>();
    for (const { key, flags, sequence } of records) {
      if (flags) expected.delete(key.toString());
      else expected.set(key.toString(), sequence);
    }
    while (records.length > 0) {
      const [record] = records.splice(random.nextInt(records.length), 1);
      if (record === undefined) break;
      const { file, key, ...rest } = record;
      const slice = new KeySlice().set(key, 0, key.length);
      loader.loadCopy(file, { ...rest, expiresAt: 0, recordSize: 10, position: 64 }, slice);
    }
    for (const _ of loader.keys.finishing());
    const found = createLocation();
    for (const name of ["k0", "k1", "k2"]) {
      const isThere = keydir.get(Buffer.from(name), found);
      expect(isThere ? found.sequence : undefined).toBe(expected.get(name));
    }
    const live = files.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
    expect(live).toBe(expected.size * 10);
    expect(loader.highestSequence).toBe(12);
  }
});
