import { expect, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import { distkv } from "./distkv.js";
import { kvstore } from "./kvstore.js";
import type { Mode } from "./mode.js";
import { compile, MAX_NESTED_MESSAGES } from "./schema.js";
import { titanKv } from "./titan-kv.js";

const codecOf = ({ packageName, services }: Mode, name: string) =>
  compile(packageName, services).codecOf(...(name.split("/") as [string, string]));
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
const value = Buffer.from("v");

test("reflection finds fields and the values of enumerations", () => {
  const { symbols } = compile(kvstore.packageName, kvstore.services).schema;
  for (const name of ["PutRequest.ttl_ms", "SUSPECT", "GetResponse.NOT_FOUND"])
    expect(symbols).toContain(`kvstore.${name}`);
});

test.each([
  [titanKv, "found"],
  [kvstore, "lastSeenUnixMs"],
  [distkv, "nodeId"],
])("descriptor %# has the JSON names that protoc would set", ({ packageName, services }, name) => {
  const { descriptor } = compile(packageName, services).schema;
  // 0x52 is the tag of json_name.
  expect(Buffer.from(descriptor).includes(String.fromCharCode(0x52, name.length) + name)).toBe(
    true,
  );
});

// The bytes follow the other systems' field numbers, which must never change.
test.each([
  [titanKv, "KeyValueStore/Put", "0a016b 120176", { key: "k", value }],
  [
    kvstore,
    "KVStore/Put",
    "0a016b 120176 1803 2001 2802 320163 3a0172 4207 0a05 0a016e 1009",
    {
      key: "k",
      value,
      ttl_ms: 3,
      consistency_r: 1,
      consistency_w: 2,
      client_id: "c",
      request_id: "r",
      version: { entries: [{ node_id: "n", counter: 9 }] },
    },
  ],
  [
    kvstore,
    "KVStore/Delete",
    "1001 1802 3200",
    { consistency_r: 1, consistency_w: 2, version: { entries: [] } },
  ],
  [kvstore, "KVStore/Get", "1003 7801", { key: "", consistency_r: 3 }],
  [
    distkv,
    "DistKV/Put",
    "1802 2207 0a05 0a016e 1009",
    { consistency_level: "ALL", vector_clock: { clocks: [{ key: "n", value: 9 }] } },
  ],
  [
    distkv,
    "DistKV/BatchPut",
    "0a06 0a016b 120176 1001",
    { items: [{ key: "k", value }], consistency_level: "QUORUM" },
  ],
])("request %# is decoded", (mode, name, bytes, request) => {
  expect(codecOf(mode, name).decode(hex(bytes))).toMatchObject(request);
});

test.each([
  [titanKv, "KeyValueStore/Get", { found: true, value, error: "e" }, "0801 120176 1a0165"],
  [
    kvstore,
    "KVStore/Put",
    { status: "ERROR", error_message: "e", version: {} },
    "0801 120165 1a00",
  ],
  [
    kvstore,
    "KVStore/Get",
    { status: "ERROR", value: {}, conflicts: [{ value }], error_message: "e" },
    "0802 1200 1a030a0176 220165",
  ],
  [
    distkv,
    "DistKV/Get",
    { value, found: true, vector_clock: {}, error_message: "e" },
    "0a0176 1001 1a00 220165",
  ],
  [
    distkv,
    "AdminService/GetClusterStatus",
    { nodes: [{ status: "DEAD" }], health: { availability_percentage: 2 }, metrics: {} },
    "0a021802 1209210000000000000040 1a00",
  ],
])("response %# is encoded", (mode, name, response, bytes) => {
  expect(Buffer.from(codecOf(mode, name).encode(response))).toEqual(hex(bytes));
});

test.each([
  ["a truncated string", "0a05 6b"],
  ["a truncated number", "10ff"],
  ["a number in place of a list", "0801"],
  ["a group", "7b"],
  ["too many entries", "0a00".repeat(MAX_NESTED_MESSAGES + 1)],
])("%s becomes a refusal", (_what, bytes) => {
  expect(codecOf(distkv, "DistKV/BatchPut").decode(hex(bytes))).toBeInstanceOf(KvError);
});
