/** The examples in the published declarations compile against those declarations. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..", "..");
const PRELUDE = `
import { classifyError, type KeyValueStore, REMOVE, type TypedBitcask } from "@titan/bitcask";
import type { SharedBitcask } from "@titan/bitcask/shared";
import type { TitanClient } from "@titan/client";
import { allOf, anyOf, isCollectionError, live, openCollection, openStoredCollection, unchecked } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
declare const error: unknown;
const zurich = { id: 7, slug: "zurich", country: "CH", population: 341_730 };
const cities = await openCollection(client, "cities", {
  schema: unchecked<typeof zurich>(),
  key: "id",
  indexes: { slug: { fields: ["slug"], unique: true }, size: { fields: ["country", "population"] } },
});
declare const client: TitanClient;`;

function declarationsOf(name: string): string {
  const dist = join(ROOT, "packages", name, "dist");
  return readdirSync(dist, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".d.cts"))
    .map((file) => readFileSync(join(dist, file), "utf8"))
    .join("\n");
}

const [store, sdk] = [declarationsOf("bitcask"), declarationsOf("client")];
const bodyOf = (text: string, name: string): string =>
  new RegExp(`(?:interface|class) ${name}(?:\\$\\d)?<[^]*?^}`, "m").exec(text)?.[0] ?? "";
const captures = (text: string, pattern: RegExp): string[] => [
  ...new Set(Array.from(text.matchAll(pattern), (match) => match[1]!)),
];

test.each(["KeyValueStore", "TitanClient"])("every method of %s has an example", (type) => {
  const text = bodyOf(sdk, type);
  const methods = captures(text, /^\t(\w+)[(<]/gm);
  expect(methods).toEqual(expect.arrayContaining(["get", "view", "close"]));
  expect(methods.filter((name) => !new RegExp(`@example.*\\.${name}[(<]`).test(text))).toEqual([]);
});

test("the examples compile", () => {
  const shared = bodyOf(store, "SharedBitcask");
  const sources = {
    "KeyValueStore<string>": sdk,
    SharedBitcask: shared,
    TypedBitcask: store.replace(shared, ""),
    "KeyValueStore<string, string>": declarationsOf("collections"),
  };
  const functions = Object.entries(sources).flatMap(([type, text]) =>
    captures(text, /@example([^]*?)(?:\*\/|\* @)/g).map(
      (code) => `void async function (db: ${type}) {${code.replaceAll(/^\s*\*/gm, "")}\n};`,
    ),
  );
  expect(functions.length).toBeGreaterThan(50);
  const folder = join(ROOT, "examples", ".snippets", "comments");
  const compilerOptions = { strict: true, module: "nodenext", target: "esnext", types: ["node"] };
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "examples.ts"), [PRELUDE, ...functions].join("\n"));
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const tsc = join(ROOT, "node_modules", "typescript-native", "bin", "tsc");
  const run = spawnSync(process.execPath, [tsc, "-p", folder, "--noEmit", "--skipLibCheck"]);
  expect([String(run.stdout), run.status]).toEqual(["", 0]);
});
