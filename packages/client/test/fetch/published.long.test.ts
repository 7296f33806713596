/** The built entry point, as a project without Node.js meets it. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import type * as Entry from "../../src/fetch/index.js";

const PACKAGE = join(import.meta.dirname, "../..");

test("the fetch entry point loads without require, Buffer, process, timers or randomness", () => {
  const module = { exports: {} as { TitanClient: new (options: object) => object } };
  const globals = { module, TextDecoder, TextEncoder, URL, Headers, performance };
  const code = readFileSync(join(PACKAGE, "dist/fetch/index.cjs"), "utf8");
  runInNewContext(code, globals, { contextCodeGeneration: { strings: false, wasm: false } });
  expect(new module.exports.TitanClient({ url: "https://kv.example.com" })).toHaveProperty("put");
});

test("without Symbol.asyncDispose, the fetch client has the method that compiled code looks for", () => {
  const module = { exports: {} as { TitanClient: new (options: object) => object } };
  const hidden = new Proxy(() => {}, {
    apply: (_, __, [description]) => Symbol(description as string),
    get: (_, name) =>
      name === "dispose" || name === "asyncDispose" ? undefined : Reflect.get(Symbol, name),
  });
  const globals = { module, TextDecoder, TextEncoder, URL, Headers, performance, Symbol: hidden };
  runInNewContext(readFileSync(join(PACKAGE, "dist/fetch/index.cjs"), "utf8"), globals);
  const client = new module.exports.TitanClient({ url: "https://kv.example.com" });
  expect(Reflect.get(client, Symbol.for("Symbol.asyncDispose"))).toBeTypeOf("function");
});

test("a fetch client's error is instanceof every entry point's ClientError, but not of a subclass", async () => {
  const load = createRequire(import.meta.url);
  const [overFetch, overGrpc] = ["dist/fetch/index.cjs", "dist/index.cjs"].map(
    (file) => load(join(PACKAGE, file)) as typeof Entry,
  ) as [typeof Entry, typeof Entry];
  const client = new overFetch.TitanClient({ url: "http://127.0.0.1:1" });
  await client.close();
  const error: unknown = await client.get("k").catch((thrown: unknown) => thrown);
  class Own extends overGrpc.ClientError {}
  expect(error).toBeInstanceOf(overGrpc.ClientError);
  expect(error).not.toBeInstanceOf(Own);
  expect(new Own({ code: "CLIENT_CLOSED", outcome: "unknown", message: "" })).toBeInstanceOf(Own);
  expect(new Error("other")).not.toBeInstanceOf(overFetch.ClientError);
});

test.each([
  ["DOM", "bundler"],
  ["WebWorker", "nodenext"],
])(
  "the fetch client's types compile with only ES2022 and %s, resolved by %s",
  (lib, moduleResolution) => {
    const project = mkdtempSync(join(tmpdir(), "titan-fetch-types-"));
    onTestFinished(() => rmSync(project, { recursive: true }));
    mkdirSync(join(project, "node_modules/@titan"), { recursive: true });
    symlinkSync(PACKAGE, join(project, "node_modules/@titan/client"), "junction");
    const program = `
    import { TitanClient } from "@titan/client/fetch";
    const client = new TitanClient<{ n: number }>({ url: "/titan", values: "json", fetch });
    export const found: Promise<{ n: number } | undefined> = client.get("k");
    // @ts-expect-error: no declaration may bring in the types of Node.js
    Buffer.alloc(0);`;
    const compilerOptions = {
      strict: true,
      noEmit: true,
      target: "ES2022",
      lib: ["ES2022", lib],
      types: [],
      module: moduleResolution === "bundler" ? "esnext" : moduleResolution,
      moduleResolution,
    };
    writeFileSync(join(project, "main.ts"), program);
    writeFileSync(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions }));
    const tsc = createRequire(import.meta.url).resolve("typescript/bin/tsc");
    const { status, stdout } = spawnSync(process.execPath, [tsc, "-p", project], {
      encoding: "utf8",
    });
    expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
  },
);
