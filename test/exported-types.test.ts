/** Every type that a program can get can be imported, so programs can declare their exports. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { PUBLISHED } from "../scripts/release/published.mjs";
import { ROOT, TSC } from "../scripts/toolchain.mjs";
import { unexportedTypes } from "./support/unexported-types.mjs";

const LIBRARIES = [...PUBLISHED.values()].filter(({ exports }) => exports !== undefined);

function folderWith(files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), "titan-types-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

describe.each(["import", "require"])("through %s", (condition) => {
  test.each(LIBRARIES)(
    "$name exports every type that a program can get from it",
    ({ exports, repository }) => {
      const entries = Object.values<Record<string, { types: string }>>(exports)
        .flatMap((target) => target[condition]?.types ?? [])
        .map((path) => join(ROOT, repository.directory, path));
      expect(entries).not.toEqual([]);
      const advice = "export these types from an index.ts, or mark the class member as @internal";
      expect(unexportedTypes(entries), advice).toEqual([]);
    },
  );
});

test("the type export check follows members, base types, values, callbacks and other files", () => {
  const folder = folderWith({
    "chunk.d.cts": "export interface Base { nested: Nested } export type Nested = 1;",
    "index.d.cts": `
      import { Base } from "./chunk.cjs";
      interface Engine {}
      declare class OfValue {}
      declare const value: OfValue;
      interface Options<T> extends Base { kind: typeof value; item: T }
      interface Input { onEvent(event: Event): void; detail: Detail }
      interface Event {}
      interface Detail {}
      declare class Store {
        /** @internal */
        constructor(engine: Engine);
        options: Options<Date>;
        watch(input: Input): void;
      }
      export { Store, type Options as StoreOptions };`,
  });
  expect(unexportedTypes([join(folder, "index.d.cts")])).toEqual([
    "Event, in Input",
    "Nested, in Base",
    "OfValue, in value",
  ]);
});

const PROGRAM = `
  import { Bitcask } from "@titan/bitcask";
  import { TitanClient } from "@titan/client";
  import { openCollection, unchecked } from "@titan/collections";
  import { GetRequest } from "@titan/proto";

  export const client = new TitanClient({ endpoints: ["127.0.0.1:7420"] });
  export const view = client.view({ values: "json" });
  export const status = client.status.bind(client);
  export const health = async () => ({ ...(await client.status()), at: Date.now() });
  export const open = Bitcask.open;
  export const entry = (db: Bitcask) => db.getEntrySync("key");
  export const request = GetRequest.decode(new Uint8Array());
  export async function queries() {
    const schema = unchecked<{ id: string; age: number }>();
    const users = await openCollection(client, "users", { schema, key: "id", indexes: { age: { fields: ["age"] } } });
    return { users, byAge: users.by.age, live: users.live, changes: users.watch() };
  }`;

const WITHOUT_MAIN_ENTRIES = `
  import { openShared } from "@titan/bitcask/shared";
  import type { TitanClient } from "@titan/client/fetch";

  export const stats = async () => (await openShared("data")).stats();
  export const health = async (client: TitanClient) => ({ ...(await client.status()) });`;

test.each([
  ["main", PROGRAM],
  ["other", WITHOUT_MAIN_ENTRIES],
])("inferred types of the %s entry points compile with declaration: true", (_, program) => {
  const compilerOptions = {
    module: "nodenext",
    lib: ["esnext"],
    types: [],
    strict: true,
    skipLibCheck: true,
    declaration: true,
    outDir: "out",
  };
  const folder = folderWith({
    "tsconfig.json": JSON.stringify({ compilerOptions }),
    "module.mts": program,
    "common.cts": program,
  });
  // Through a link, the compiler could name files that the package does not export.
  const copy = { recursive: true, filter: (path: string) => !/\.c?js$/.test(path) };
  for (const { name, repository } of LIBRARIES) {
    for (const part of ["package.json", "dist"])
      cpSync(
        join(ROOT, repository.directory, part),
        join(folder, "node_modules", name, part),
        copy,
      );
  }
  const { status, stdout } = spawnSync(process.execPath, [TSC, "-p", folder], { encoding: "utf8" });
  expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
});
