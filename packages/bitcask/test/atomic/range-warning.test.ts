/** The warning about a range deletion that delays the writes of other keys. */
import { expect, test, vi } from "vitest";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { range } from "../shared/rig.js";

interface Deletion {
  /** How long each of its 30 batches takes. */
  readonly batchMs: number;
  /** The keys that are written during it. */
  readonly keys: readonly string[];
  readonly allowOvertaking?: boolean;
}

async function warningsOf({ batchMs, keys, allowOvertaking }: Deletion): Promise<unknown[]> {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const fixture = new StoreFixture();
  const db = await fixture.open({ maxBatchBytes: 1024 });
  fixture.fileSystem.onOperation = ({ kind }) => {
    if (kind === "sync") fixture.clock.advance(batchMs);
  };
  for (const _ of range(3)) {
    await Promise.all(range(60).map((at) => db.put(`k0${at}`.padEnd(400, "-"), "old")));
    await Promise.all([
      db.deleteRange({ prefix: "k", allowOvertaking }),
      ...keys.map((key) => db.put(key, "new")),
    ]);
  }
  return warn.mock.calls.map(([message]) => message);
}

// A process gives this warning only once, so the cases without it come first.
test("deleteRange warns once, and only if it delays the writes of other keys for 100 ms", async () => {
  const keys = ["k9", "other"];
  expect(await warningsOf({ batchMs: 2, keys })).toEqual([]);
  expect(await warningsOf({ batchMs: 50, keys: ["other"] })).toEqual([]);
  expect(await warningsOf({ batchMs: 50, keys: ["k9", "k8"] })).toEqual([]);
  expect(await warningsOf({ batchMs: 50, keys, allowOvertaking: true })).toEqual([]);
  expect(await warningsOf({ batchMs: 5, keys })).toEqual([
    expect.stringContaining("allowOvertaking"),
  ]);
});
