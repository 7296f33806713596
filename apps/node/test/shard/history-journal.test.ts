import { readSmallFile } from "@titan/platform";
import { expect, test } from "vitest";
import type { ShardOptions } from "../../src/shard/shard-options.js";
import { MachineBench } from "../support/shard-machine.js";

const DIRECTORY = "/data/shards/0";
const JOURNAL = `${DIRECTORY}/journal`;
const changesOf = ({ machine }: MachineBench, from = 1) =>
  machine.changes(from, { changes: 1_000, bytes: 1 << 20 });
const filesOf = async ({ fileSystem }: MachineBench) =>
  (await fileSystem.list(DIRECTORY)).filter((name) => name.startsWith("journal"));

async function withExpiry(forBackup: boolean, options: ShardOptions = {}) {
  const bench = await MachineBench.open(undefined, options);
  await bench.run({ type: "mark", forBackup }, 1);
  await bench.put("a-secret", "1", { ttlMs: 5 });
  await bench.machine.sync();
  await bench.run({ type: "expire" }, 100);
  await bench.machine.sync();
  return bench;
}

/** A killed process loses nothing that it has written. */
async function killed(bench: MachineBench, options: ShardOptions = {}) {
  for (const name of await filesOf(bench))
    await (await bench.fileSystem.open(`${DIRECTORY}/${name}`, "read-write")).sync();
  await bench.fileSystem.syncDirectory(DIRECTORY);
  return MachineBench.open(bench.fileSystem.crash(), options, bench.log);
}

test("expiries are known after two crashes in a row, and the journal is sealed", async () => {
  const invert = (bytes: Uint8Array) => Buffer.from(bytes.map((byte) => ~byte));
  const options = { cipher: { seal: invert, unseal: invert } };
  const bench = await withExpiry(true, options);
  const before = changesOf(bench);
  expect(before).toMatchObject({ changes: [{ kind: "put" }, { kind: "expire" }] });
  expect((await readSmallFile(bench.fileSystem, JOURNAL))?.includes("a-secret")).toBe(false);
  expect(changesOf(await killed(await killed(bench, options), options))).toEqual(before);
});

test("a shard that no backup follows has no journal", async () => {
  expect(await filesOf(await withExpiry(false))).toEqual([]);
  const bench = await withExpiry(true);
  await bench.put("later", "1", { atMs: 3 * 3_600_000 });
  await bench.machine.sync();
  expect(await filesOf(bench)).toEqual([]);
});

test("a torn journal is not taken for the whole history", async () => {
  const bench = await withExpiry(true);
  const file = await bench.fileSystem.open(JOURNAL, "read-write");
  await file.truncate((await file.size()) - 1);
  expect(changesOf(await killed(bench))).toEqual({ type: "compacted", oldest: 3 });
});

test("the journal is bounded, and continues across its two files", async () => {
  const options = { dataFileMaxBytes: 1 << 22, history: { changes: 1_000, bytes: 500_000 } };
  const bench = await withExpiry(true, options);
  for (let at = 0; at < 125; at += 1) {
    await bench.put("key", `${at}`.padEnd(7_000));
    await bench.machine.sync();
  }
  for (const name of await filesOf(bench))
    expect((await bench.fileSystem.stat(`${DIRECTORY}/${name}`))?.size).toBeLessThan(280_000);
  bench.log.length = 0;
  expect(changesOf(await killed(bench, options), bench.index - 35)).toHaveProperty(
    "changes.length",
    35,
  );
});
