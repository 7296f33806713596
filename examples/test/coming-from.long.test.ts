/** Runs the programs of docs/guide/coming-from.md on real databases. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { BitcaskLevel } from "@titan/bitcask/level";
import { ClassicLevel } from "classic-level";
import { open } from "lmdb";
import { beforeEach, expect, test } from "vitest";

const guide = readFileSync(join(import.meta.dirname, "../../docs/guide/coming-from.md"), "utf8");
const programs = Array.from(guide.matchAll(/```js\n(.*?)```/gs), ([, code = ""]) => code);
let cwd: string;

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), "titan-coming-from-"));
  symlinkSync(join(import.meta.dirname, "../node_modules"), join(cwd, "node_modules"), "junction");
  return () => rmSync(cwd, { recursive: true });
});

/** Opens the old directory by mistake, and then follows the error's advice. */
async function migrate(directory: string, kind: string, names: string[] = []): Promise<void> {
  const message = new RegExp(`${kind}.* cannot read.*coming-from\\.md#copy-the-data`);
  await expect(Bitcask.open(join(cwd, directory))).rejects.toThrow(message);
  const program = programs.find((code) => code.includes(`"./${directory}"`)) ?? "";
  const edited = program.replace("names = []", `names = ${JSON.stringify(names)}`);
  execFileSync(process.execPath, ["--input-type=module", "-e", edited], { cwd, stdio: "pipe" });
}

test("the documented migration from LevelDB copies every entry", async () => {
  const bytes = { keyEncoding: "buffer", valueEncoding: "buffer" };
  const source = new ClassicLevel<Buffer, Buffer>(join(cwd, "leveldb"), bytes);
  const keys = Array.from({ length: 256 }, (_, at) => Buffer.alloc(at, at));
  await source.batch(keys.map((key) => ({ type: "put", key, value: key })));
  await source.sublevel("users").put("ada", "Lovelace");
  const entries = await source.iterator().all();
  await source.close();
  await migrate("leveldb", "LevelDB");
  await using copy = new BitcaskLevel(join(cwd, "from-leveldb"), bytes);
  expect(await copy.iterator().all()).toEqual(entries);
  expect(await copy.sublevel("users").get("ada")).toBe("Lovelace");
});

test("the documented migration from LMDB copies every entry", async () => {
  const source = open(join(cwd, "lmdb"), {});
  await Promise.all([source.put("ada", { born: 1815 }), source.put("count", 2)]);
  await source.close();
  await migrate("lmdb", "LMDB");
  await using copy = await Bitcask.open(join(cwd, "from-lmdb"), { values: "json" });
  expect(await copy.getMany(["ada", "count"])).toEqual([{ born: 1815 }, 2]);
});

test("the named databases of LMDB keep their equal keys apart", async () => {
  const source = open(join(cwd, "lmdb"), {});
  await source.put("1", "root");
  for (const name of ["users", "posts"]) await source.openDB(name, {}).put("1", name);
  await source.close();
  await migrate("lmdb", "LMDB", ["users", "posts"]);
  await using copy = await Bitcask.open(join(cwd, "from-lmdb"), { values: "json" });
  expect(await copy.getMany(["1", "users/1", "posts/1"])).toEqual(["root", "users", "posts"]);
  expect(await copy.count()).toBe(3);
});

test.each([
  ["dupSort", { dupSort: true }, ["a", "b"], ["tags"], "cannot copy tags/1"],
  ["a date", {}, [new Date(0)], ["tags"], "cannot copy tags/1"],
  ["a database that is not listed", {}, ["a"], [], "Error"],
])("the migration from LMDB stops at %s", async (_what, options, values, names, message) => {
  const source = open(join(cwd, "lmdb"), {});
  const tags = source.openDB("tags", options);
  for (const value of values) await tags.put("1", value);
  await source.close();
  await expect(migrate("lmdb", "LMDB", names)).rejects.toThrow(
    new RegExp(`\\n\\w*(Error: )?${message}`),
  );
});
