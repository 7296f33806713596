import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import openapiTS, { astToString } from "openapi-typescript";
import { expect, onTestFinished, test } from "vitest";
import { ROUTES } from "../../src/frontends/http/rest-api.js";
import { TlsRig } from "../tls/rig.js";
import { ApiClient } from "./api-client.js";

const MODULES = join(import.meta.dirname, "../../node_modules");

const PROGRAM = `
import createClient from "openapi-fetch";
import type { paths } from "./schema.js";

const api = createClient<paths>({ baseUrl: process.argv[2] });
const path = { key: "a//b %2F?" };
const put = await api.PUT("/v1/kv/{key}", {
  params: { path, query: { ttl: "1h" }, header: { "If-None-Match": "*" } },
  body: "raw",
  bodySerializer: (body) => body,
});
const got = await api.GET("/v1/kv/{key}", { params: { path }, parseAs: "text" });
const session = (await api.POST("/v1/sessions")).data!.session;
await api.POST("/v1/batch", {
  params: { header: { "Idempotency-Key": session + ":1" } },
  body: { operations: [{ type: "put", key: "a/c", value: "1" }] },
});
const txn = await api.POST("/v1/txn", {
  body: { if: [{ ...path, revision: put.data!.revision }], then: [{ type: "get", key: "a/c" }] },
});
const page = await api.GET("/v1/kv", { params: { query: { prefix: "a/", limit: 5, reverse: true } } });
const removed = await api.DELETE("/v1/kv/{key}", { params: { path } });
const missing = await api.GET("/v1/kv/{key}", { params: { path } });
await api.DELETE("/v1/sessions/{session}", { params: { path: { session } } });
console.log(JSON.stringify([
  got.data,
  txn.data?.results[0]?.value,
  page.data?.entries.map(({ key }) => key),
  removed.data?.existed,
  missing.error?.error.reason,
]));

// @ts-expect-error A put has no such field.
void (() => api.POST("/v1/batch", { body: { operations: [{ type: "put", ttl: 5 }] } }));
`;

test("a client generated from the OpenAPI document compiles and works", async () => {
  const rig = new TlsRig();
  onTestFinished(() => rig.close());
  const { apiAddress } = await rig.node({ apiAddr: "127.0.0.1:0", requestTimeout: "60s" });
  const { json, text } = await new ApiClient(apiAddress).send("GET /v1/openapi.json");
  for (const { path, method, operationId } of ROUTES) {
    expect(json.paths[path][method.toLowerCase()].operationId).toBe(operationId);
  }

  // From here, the program finds this package's dependencies.
  mkdirSync(join(MODULES, ".cache"), { recursive: true });
  const cwd = mkdtempSync(join(MODULES, ".cache", "openapi-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "schema.d.ts"), astToString(await openapiTS(text)));
  writeFileSync(join(cwd, "main.mts"), PROGRAM);
  const run = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd });
  const options = ["--strict", "--module", "nodenext", "--types", "node", "--skipLibCheck"];
  await run(join(MODULES, "typescript/bin/tsc"), "--ignoreConfig", ...options, "main.mts");
  const { stdout } = await run("main.mjs", `http://${apiAddress}`);
  expect(JSON.parse(stdout)).toEqual(["raw", "1", ["a/c", "a//b %2F?"], true, "KEY_NOT_FOUND"]);
});
