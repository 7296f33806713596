import { expect, test } from "vitest";
import { toStoreKey } from "../../src/model/kv/keyspace.js";
import { encode, list, struct, versioned } from "../../src/model/layout.js";
import { RESTORE_STEP, RestoreStepTable } from "../../src/shard/state/restore-steps.js";
import { MachineFixture } from "../support/shard-machine.js";

const SUPERSEDED = { code: "CLUSTER_STATE", metadata: { restore: "superseded" } };
const at = (run: number, step: number, restoreId = "r") => ({ restoreId, run, step });
const put = (key: string, value: string, expiresAtMs = 0) =>
  ({ type: "put", key: Buffer.from(key), value: Buffer.from(value), expiresAtMs }) as const;
const remove = (key: string) => ({ type: "delete", key: Buffer.from(key) }) as const;
const write = (
  step: ReturnType<typeof at>,
  ...operations: ReturnType<typeof put | typeof remove>[]
) => ({ type: "restore-write", at: step, keyspace: 1, onlyAbsent: false, operations }) as const;
const entryOf = ({ machine }: MachineFixture, key: string) =>
  machine.state.entry(toStoreKey(1, Buffer.from(key)));
const valueOf = (fixture: MachineFixture, key: string) =>
  Buffer.from(entryOf(fixture, key)?.value ?? []).toString();

test("a delayed restore write cannot undo a later write or a later restore attempt, even after a restart", async () => {
  let fixture = await MachineFixture.open();
  await fixture.run(write(at(1, 1), put("a", "1"), put("b", "1")));
  await fixture.run(write(at(1, 2), put("a", "2")));
  await fixture.run(write(at(1, 2), remove("b")));
  await fixture.machine.sync();
  fixture = await fixture.reopen();
  await expect(fixture.run(write(at(1, 1), put("a", "1"), put("b", "1")))).rejects.toMatchObject(
    SUPERSEDED,
  );
  expect([valueOf(fixture, "a"), entryOf(fixture, "b")]).toEqual(["2", undefined]);
  await fixture.run({ type: "restore-fence", at: at(2, 0) });
  await expect(fixture.run(write(at(1, 9), put("a", "9")))).rejects.toMatchObject(SUPERSEDED);
  expect(await fixture.run({ type: "restore-fence", at: at(0, 0) })).toMatchObject({
    highestRun: 2,
  });
  await fixture.run(write(at(1, 1, "other"), put("a", "other")));
  expect(valueOf(fixture, "a")).toBe("other");
});

test("only the 2,048 latest restores are remembered", () => {
  const steps = Array.from({ length: 2048 }, (_, id) => at(5, 0, `${id}`));
  const record = encode(versioned(1, "steps", struct({ steps: list(RESTORE_STEP, 3) })), { steps });
  const table = new RestoreStepTable(
    { getSync: () => record } as never,
    { putRecord() {} } as never,
  );
  table.raise(at(5, 0, "new"));
  expect(["0", "1", "new"].map((id) => table.highest(id).run)).toEqual([0, 5, 5]);
});

test("a restore write uses absolute expiry times, and can leave existing keys unchanged", async () => {
  const fixture = await MachineFixture.open();
  await fixture.put("new", "mine");
  await fixture.put("expired", "mine", { ttlMs: 10 });
  const body = write(at(1, 1), put("new", "old"), put("expired", "old"), put("gone", "old", 5_000));
  expect(await fixture.run({ ...body, onlyAbsent: true }, 4_000)).toMatchObject({ kept: 1 });
  expect(["new", "expired", "gone"].map((key) => valueOf(fixture, key))).toEqual([
    "mine",
    "old",
    "old",
  ]);
  expect(entryOf(fixture, "gone")?.expiresAtMs).toBe(5_000);
});

test("the watch history has restored writes and no refused ones, also after a crash", async () => {
  const fixture = await MachineFixture.open();
  await fixture.run(write(at(1, 2), put("a", "2")));
  await fixture.run(write(at(1, 1), put("a", "1"))).catch(() => {});
  await fixture.run(write(at(1, 3), remove("a")));
  await fixture.machine.sync();
  for (const { machine } of [fixture, await fixture.reopen()]) {
    expect(machine.changes(0, { changes: 10, bytes: 1000 })).toMatchObject({
      changes: [{ revision: 1 }, { revision: 3 }],
    });
  }
});

test("a restore write with an invalid ID or expiry is refused, and does not advance the restore's position", async () => {
  const fixture = await MachineFixture.open();
  await expect(fixture.run(write(at(5, 1, ""), put("a", "1")))).rejects.toThrow("restore_id");
  await expect(fixture.run(write(at(5, 1), put("a", "1", 2 ** 52)))).rejects.toThrow(
    "expires_at_ms",
  );
  expect(await fixture.run({ type: "restore-fence", at: at(0, 0) })).toMatchObject({
    highestRun: 0,
  });
});
