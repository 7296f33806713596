import { expect, test, vi } from "vitest";
import { bytes, JournalMachine } from "./support/journal-machine.js";

test("the first slow snapshot stream warns, unless snapshotIsCopy is set", async () => {
  // A warning is given once in a process, which other test files share.
  vi.resetModules();
  const { HostWorld } = await import("./support/host-world.js");
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const counts: number[] = [];
  for (const snapshotIsCopy of [true, false, undefined, undefined]) {
    const world = new HostWorld({ host: { observer: { onSnapshotFailed() {} } } });
    async function* snapshot(): AsyncGenerator<Uint8Array> {
      yield bytes("[]");
      await new Promise<void>((resolve) => world.clock.schedule(700, resolve));
    }
    const machine = Object.assign(new JournalMachine(), { snapshot, snapshotIsCopy });
    await world.startGroup(1, () => machine, { options: { compaction: { everyEntries: 1 } } });
    await world.run(750);
    await world.close();
    counts.push(warn.mock.calls.filter(([text]) => String(text).includes("snapshotIsCopy")).length);
  }
  warn.mockRestore();
  expect(counts).toEqual([0, 0, 1, 1]);
});
