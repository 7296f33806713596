/** A transaction's put can keep its key's expiry, whenever the part is applied. */

import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { readKeys } from "../../src/shard/shard-reads.js";
import { MachineBench } from "../support/shard-machine.js";
import { decide, finish, prepare, put, remove } from "../support/transaction-commands.js";

const keep = (key: string, ttlMs = 0) => ({ ...put(key, "new", ttlMs), keepTtl: true });

function entryOf({ machine }: MachineBench, key: string) {
  return readKeys(machine, 1, [Buffer.from(key)])[0]?.entry;
}

async function crashed(bench: MachineBench): Promise<MachineBench> {
  await bench.machine.sync();
  return MachineBench.open(bench.fileSystem.crash(), {}, bench.log);
}

test.each(["home", "participant"])("at a %s, only absent keys get a new expiry", async (role) => {
  let bench = await MachineBench.open();
  for (const key of ["timed", "removed"]) await bench.run(put(key, "old", 60_000));
  await bench.run(put("lasting", "old"));
  const before = entryOf(bench, "timed")?.expiresAtMs;
  const keys = ["timed", "lasting", "absent", "removed"];
  const steps = [remove("removed"), ...keys.map((key) => keep(key, 500))];
  const first = await bench.run(role === "home" ? decide(steps) : prepare(steps));
  bench = await crashed(bench);
  if (role === "participant") await bench.run(finish(first));
  const fresh = bench.machine.nowMs + 500;
  const expiries = [before, undefined, fresh, fresh];
  expect(keys.map((key) => entryOf(bench, key)?.expiresAtMs)).toEqual(expiries);

  const { machine } = await crashed(bench);
  await machine.loadWatchHistory();
  const history = machine.changes(3, { changes: 10, bytes: 1_000 });
  assert(history.type === "changes");
  const told = new Map(
    history.changes.map(({ key, expiresAtMs }) => [Buffer.from(key).toString(), expiresAtMs]),
  );
  expect(keys.map((key) => told.get(key))).toEqual(expiries);
});

test("a key that expires while its part is prepared stays expired", async () => {
  const bench = await MachineBench.open();
  await bench.run(put("a", "old", 1_000));
  const prepared = await bench.run(prepare([keep("a")]));
  await bench.run({ type: "expire" }, 2_000);
  await bench.run(finish(prepared));
  expect(entryOf(bench, "a")).toBeUndefined();
  await bench.run({ type: "expire" });
  expect(bench.machine.earliestExpiryMs).toBe(Infinity);
});
