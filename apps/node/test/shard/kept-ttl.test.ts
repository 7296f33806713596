/** A transaction's put can keep its key's expiry, whenever the part is applied. */

import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { readKeys } from "../../src/shard/shard-reads.js";
import { crashed, MachineFixture } from "../support/shard-machine.js";
import { decide, finish, prepare, put, remove } from "../support/transaction-commands.js";

const keep = (key: string, ttlMs = 0) => ({ ...put(key, "new", ttlMs), keepTtl: true });

function entryOf({ machine }: MachineFixture, key: string) {
  return readKeys(machine, 1, [Buffer.from(key)])[0]?.entry;
}

test.each(["home", "participant"])(
  "on a %s, a transaction that preserves TTLs sets a new expiry only for absent keys",
  async (role) => {
    let fixture = await MachineFixture.open();
    for (const key of ["timed", "removed"]) await fixture.run(put(key, "old", 60_000));
    await fixture.run(put("lasting", "old"));
    const before = entryOf(fixture, "timed")?.expiresAtMs;
    const keys = ["timed", "lasting", "absent", "removed"];
    const steps = [remove("removed"), ...keys.map((key) => keep(key, 500))];
    const first = await fixture.run(role === "home" ? decide(steps) : prepare(steps));
    fixture = await crashed(fixture);
    if (role === "participant") await fixture.run(finish(first));
    const fresh = fixture.machine.nowMs + 500;
    const expiries = [before, undefined, fresh, fresh];
    expect(keys.map((key) => entryOf(fixture, key)?.expiresAtMs)).toEqual(expiries);

    const { machine } = await crashed(fixture);
    await machine.loadWatchHistory();
    const history = machine.changes(3, { changes: 10, bytes: 1_000 });
    assert(history.type === "changes");
    const reported = new Map(
      history.changes.map(({ key, expiresAtMs }) => [Buffer.from(key).toString(), expiresAtMs]),
    );
    expect(keys.map((key) => reported.get(key))).toEqual(expiries);
  },
);

test("a key that expires while its transaction is prepared stays expired", async () => {
  const fixture = await MachineFixture.open();
  await fixture.run(put("a", "old", 1_000));
  const prepared = await fixture.run(prepare([keep("a")]));
  await fixture.run({ type: "expire" }, 2_000);
  await fixture.run(finish(prepared));
  expect(entryOf(fixture, "a")).toBeUndefined();
  await fixture.run({ type: "expire" });
  expect(fixture.machine.earliestExpiryMs).toBe(Infinity);
});
