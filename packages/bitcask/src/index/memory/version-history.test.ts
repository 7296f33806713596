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
