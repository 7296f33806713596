import { readSmallFile } from "@titan/platform";
import { expect, test } from "vitest";
import type { ShardOptions } from "../../src/shard/shard-options.js";
import { MachineFixture } from "../support/shard-machine.js";

const DIRECTORY = "/data/shards/0";
const JOURNAL = `${DIRECTORY}/journal`;
const changesOf = ({ machine }: MachineFixture, from = 1) =>
  machine.changes(from, { changes: 1_000, bytes: 1 << 20 });
const filesOf = async ({ fileSystem }: MachineFixture) =>
  (await fileSystem.list(DIRECTORY)).filter((name) => name.startsWith("journal"));

async function withExpiry(forBackup: boolean, options: ShardOptions = {}) {
  const fixture = await MachineFixture.open(undefined, options);
  await fixture.run({ type: "mark", forBackup }, 1);
  await fixture.put("a-secret", "1", { ttlMs: 5 });
  await fixture.machine.sync();
  await fixture.run({ type: "expire" }, 100);
  await fixture.machine.sync();
  return fixture;
}

/** A killed process loses nothing that it has written. */
async function killed(fixture: MachineFixture, options: ShardOptions = {}) {
  for (const name of await filesOf(fixture))
    await (await fixture.fileSystem.open(`${DIRECTORY}/${name}`, "read-write")).sync();
  await fixture.fileSystem.syncDirectory(DIRECTORY);
  return MachineFixture.open(fixture.fileSystem.crash(), options, fixture.log);
}

test("the history journal preserves expiry events across two consecutive crashes, and is encrypted", async () => {
  const invert = (bytes: Uint8Array) => Buffer.from(bytes.map((byte) => ~byte));
  const options = { cipher: { seal: invert, unseal: invert } };
  const fixture = await withExpiry(true, options);
  const before = changesOf(fixture);
  expect(before).toMatchObject({ changes: [{ kind: "put" }, { kind: "expire" }] });
  expect((await readSmallFile(fixture.fileSystem, JOURNAL))?.includes("a-secret")).toBe(false);
  expect(changesOf(await killed(await killed(fixture, options), options))).toEqual(before);
});

test("a shard without a continuous backup keeps no history journal", async () => {
  expect(await filesOf(await withExpiry(false))).toEqual([]);
  const fixture = await withExpiry(true);
  await fixture.put("later", "1", { atMs: 3 * 3_600_000 });
  await fixture.machine.sync();
  expect(await filesOf(fixture)).toEqual([]);
});

test("a torn journal is not mistaken for the complete history", async () => {
  const fixture = await withExpiry(true);
  const file = await fixture.fileSystem.open(JOURNAL, "read-write");
  await file.truncate((await file.size()) - 1);
  expect(changesOf(await killed(fixture))).toEqual({ type: "compacted", oldest: 3 });
});

test("the journal is bounded, and continues across its two files", async () => {
  const options = { dataFileMaxBytes: 1 << 22, history: { changes: 1_000, bytes: 500_000 } };
  const fixture = await withExpiry(true, options);
  for (let at = 0; at < 125; at += 1) {
    await fixture.put("key", `${at}`.padEnd(7_000));
    await fixture.machine.sync();
  }
  for (const name of await filesOf(fixture))
    expect((await fixture.fileSystem.stat(`${DIRECTORY}/${name}`))?.size).toBeLessThan(280_000);
  fixture.log.length = 0;
  expect(changesOf(await killed(fixture, options), fixture.index - 35)).toHaveProperty(
    "changes.length",
    35,
  );
});
