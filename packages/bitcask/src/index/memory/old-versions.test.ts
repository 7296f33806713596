import { SeededRandom } from "@titan/platform/testing";
import { expect, test, vi } from "vitest";
import { createLocation } from "../location.js";
import { Keydir } from "./keydir.js";
import { RecordTable } from "./record-table.js";

test("a write does not walk the versions that many snapshots keep of a hot key", () => {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  const write = (sequence: number) => keydir.set("hot", { ...createLocation(), sequence });
  const snapshots = Array.from({ length: 500 }, (_, at) => {
    write(at + 1);
    return keydir.snapshot();
  });
  using link = vi.spyOn(RecordTable.prototype, "link");
  write(501);
  expect(link.mock.calls.length).toBeLessThan(10);
  for (const snapshot of snapshots) snapshot.release();
  for (let sequence = 502; sequence < 700; sequence++) write(sequence);
  expect(keydir.stats().keptVersions).toBe(0);
});

test("a long-lived snapshot stays valid through any number of short-lived ones, whose versions are freed", () => {
  const keys = 20;
  const keydir = new Keydir({ random: new SeededRandom(1) }, { maxVersions: 10 * keys });
  let sequence = 0;
  const writeAll = (): void => {
    for (let key = 0; key < keys; key++) {
      keydir.set(`${key}`, { ...createLocation(), sequence: ++sequence });
    }
  };
  writeAll();
  const old = keydir.snapshot();
  const recent = [];
  for (let round = 0; round < 200; round++) {
    writeAll();
    recent.push(keydir.snapshot());
    if (recent.length > 3) recent.shift()?.release();
  }
  const found = createLocation();
  const seen = [old, ...recent].map((one) => keydir.get("0", found, one) && found.sequence);
  expect(seen).toEqual([1, 3961, 3981, 4001]);
});

test("a cursor keeps the index from shrinking until it or its snapshot is closed", () => {
  const keydir = new Keydir({ random: new SeededRandom(1) });
  keydir.set("a", { ...createLocation(), sequence: 1 });
  const snapshot = keydir.snapshot();
  const cursor = keydir.cursor({ snapshot });
  expect(keydir.image.shrink()).toBe(false);
  cursor.close();
  cursor.close();
  expect(keydir.image.shrink()).toBe(true);
  keydir.cursor({ snapshot });
  expect(keydir.image.shrink()).toBe(false);
  snapshot.release();
  expect(keydir.image.shrink()).toBe(true);
});
