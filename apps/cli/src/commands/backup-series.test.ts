import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BackupError, type BackupManifest } from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { addToSeries, noteDependent } from "./backup-series.js";

const nameOf = (day: number): string => `titan-2026010${day}T030000000Z`;

/** The manifests of these backups also say whether they have users, and are damaged. */
function series(keep: number) {
  const directory = mkdtempSync(join(tmpdir(), "titan-series-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const warnings: string[] = [];
  let revision = 0;
  const write = (path: string, day: number, fields: object = {}): void => {
    mkdirSync(path, { recursive: true });
    if (fields instanceof Error) throw fields;
    const manifest = {
      id: `id${day}`,
      baseId: null,
      clusterId: "a",
      selection: {},
      startedAt: `2026-01-0${day}T03:00:00.000Z`,
      keyspaces: [{ name: "default" }],
      shards: [{ revision: ++revision }],
    };
    writeFileSync(join(path, "manifest.json"), JSON.stringify({ ...manifest, ...fields }));
  };
  const inspect = async (path: string) => {
    const manifest = JSON.parse(
      readFileSync(join(path, "manifest.json"), "utf8"),
    ) as BackupManifest;
    if ("isDamaged" in manifest) throw new BackupError("BACKUP_CORRUPT", "it is damaged");
    return { manifest, hasAccess: !("noAccess" in manifest) };
  };
  const add = (day: number, fields?: object) =>
    addToSeries(directory, keep, {
      create: async (path) => write(path, day, fields),
      inspect,
      warn: async (text) => void warnings.push(text),
    });
  return { directory, add, write, warnings, list: () => readdirSync(directory).sort() };
}

test("only the oldest backups of the same cluster and selection are removed", async () => {
  const { directory, add, list } = series(2);
  for (const name of ["lost+found", nameOf(1)]) mkdirSync(join(directory, name));
  await add(2, { clusterId: "b" });
  await add(3, { selection: { keyspaces: ["shop"] } });
  for (const day of [4, 5, 6]) await add(day);
  expect(list()).toEqual(["lost+found", ...[1, 2, 3, 5, 6].map(nameOf)]);
});

test("a failed backup prunes nothing, and a new backup is kept even if the clock was set back", async () => {
  const { add, list } = series(1);
  await add(5);
  await expect(add(6, new Error("disk full"))).rejects.toThrow("disk full");
  expect(list()).toContain(nameOf(5));
  await add(4);
  expect(list()).toEqual([nameOf(4)]);
});

test("a backup that is dated in the future is eventually pruned like any other", async () => {
  const { add, list } = series(2);
  for (const day of [9, 1, 2]) await add(day);
  expect(list()).toEqual([1, 2].map(nameOf));
});

test("backups without access data cause only other such backups to be pruned", async () => {
  const { add, list } = series(2);
  for (const day of [1, 2]) await add(day);
  for (const day of [3, 4, 5]) await add(day, { noAccess: true });
  expect(list()).toEqual([1, 2, 4, 5].map(nameOf));
  for (const day of [6, 7]) await add(day);
  expect(list()).toEqual([6, 7].map(nameOf));
});

test.each([{ isDamaged: true }, { stale: true }, { baseId: "other" }])(
  "a backup with %j is neither counted nor removed",
  async (fields) => {
    const { directory, add, write, list } = series(2);
    await add(1);
    write(join(directory, nameOf(2)), 2, fields);
    await add(3);
    expect(list()).toEqual([1, 2, 3].map(nameOf));
    await add(4);
    expect(list()).toEqual([2, 3, 4].map(nameOf));
  },
);

test.each([
  [{ keyspaces: [{ name: "shop" }] }, 'no newer backup has keyspace "default"'],
  [{ ordered: false }, "the newer backups are unordered"],
  [{ incomplete: ["default"] }, 'may lack writes of keyspace "default"'],
])("pruning keeps the last ordinary backup if all newer ones have %j", async (fields, warning) => {
  const { add, list, warnings } = series(1);
  for (const day of [1, 2]) await add(day);
  for (const day of [3, 4]) await add(day, fields);
  expect(list()).toEqual([2, 4].map(nameOf));
  expect(warnings.at(-1)).toContain(warning);
});

test("a base backup is kept as long as an incremental backup depends on it", async () => {
  const { directory, add, write, list } = series(1);
  const elsewhere = join(series(1).directory, "tue");
  await add(1);
  write(join(directory, "mon"), 8, { baseId: "id1" });
  const { path } = await add(2);
  write(elsewhere, 9, { baseId: "id2" });
  await noteDependent(path, "9".repeat(32), elsewhere);
  await add(3);
  expect(list()).toEqual(["mon", ...[1, 2, 3].map(nameOf)]);
  rmSync(elsewhere, { recursive: true });
  await add(4);
  expect(list()).toEqual(["mon", ...[1, 4].map(nameOf)]);
});

test("a base backup is kept if it was specified through a symbolic link", async () => {
  const { add, write, list } = series(1);
  const elsewhere = series(1).directory;
  const [latest, incremental] = [join(elsewhere, "latest"), join(elsewhere, "mon")];
  symlinkSync((await add(1)).path, latest, "junction");
  write(incremental, 8, { baseId: "id1" });
  await noteDependent(latest, "8".repeat(32), incremental);
  await add(2);
  expect(list()).toEqual([1, 2].map(nameOf));
});

test.each(["utf8", "utf16le"] as const)(
  "a base backup is kept if it was specified through a copy of its manifest in %s",
  async (encoding) => {
    const { directory, add, write, list } = series(1);
    const elsewhere = series(1).directory;
    const [copy, incremental] = [join(elsewhere, "last.json"), join(elsewhere, "mon")];
    const { manifest } = await add(1, { series: directory });
    writeFileSync(copy, `\uFEFF${JSON.stringify(manifest)}`, encoding);
    write(incremental, 8, { baseId: "id1" });
    await noteDependent(copy, "8".repeat(32), incremental);
    await add(2);
    expect(list()).toEqual([1, 2].map(nameOf));
    rmSync(incremental, { recursive: true });
    await add(3);
    await expect(noteDependent(copy, "9".repeat(32), incremental)).rejects.toThrow(nameOf(1));
  },
);

test("the base of a backup that went to standard output is kept until it is deleted by hand", async () => {
  const { add, list, warnings } = series(1);
  await noteDependent((await add(1)).path, "8".repeat(32), undefined);
  await add(2);
  expect(list()).toEqual([1, 2].map(nameOf));
  expect(warnings).toEqual([expect.stringContaining("went to standard output")]);
});

test("a base backup in a copied series directory is kept, even though the original exists", async () => {
  const [original, copy] = [series(1), series(1)];
  await original.add(1, { series: original.directory });
  cpSync(original.directory, copy.directory, { recursive: true });
  await noteDependent(join(copy.directory, nameOf(1)), "8".repeat(32), undefined);
  await copy.add(2);
  await original.add(2);
  expect(copy.list()).toEqual([1, 2].map(nameOf));
  expect(original.list()).toEqual([1, 2].map(nameOf));
});

test("a backup that is unreadable or belongs to another copy of the cluster is kept, with a warning", async () => {
  const { directory, add, warnings, list } = series(2);
  for (const day of [1, 2]) await add(day);
  const manifest = join(directory, nameOf(1), "manifest.json");
  rmSync(manifest);
  // Root may read any file, but nobody can read a directory as one.
  mkdirSync(manifest);
  await add(3);
  await add(4, { foreign: ["id2"] });
  expect(list()).toEqual([1, 2, 3, 4].map(nameOf));
  expect(warnings.slice(1)).toEqual([
    expect.stringContaining(`${nameOf(1)} is neither counted nor removed: EISDIR`),
    expect.stringContaining(`${nameOf(2)} is neither counted nor removed: it may be from another`),
  ]);
});
