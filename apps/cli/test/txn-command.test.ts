import { Buffer } from "node:buffer";
import { describe, expect, test, vi } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const FILE = JSON.stringify({
  if: [
    { key: "a", exists: false },
    { key: "b", value: "1", is: "less" },
    { key: { hex: "ff" }, revision: 0 },
  ],
  then: [
    { type: "put", key: "a", value: { base64: "AA==" }, ttlMs: 5 },
    { type: "get", key: "b" },
    { type: "get", key: "c" },
  ],
  otherwise: [{ type: "delete", key: "a" }],
});

describe("txn", () => {
  test("sends the transaction in the file, and prints what it read", async () => {
    const client = testClient();
    await client.seed("b", "0");
    const txn = vi.spyOn(client, "txn");
    const { code, stdout, stderr } = await titan(["txn"], { client, stdin: FILE });
    expect(txn.mock.calls.map(([request]) => request)).toEqual([
      {
        if: [
          { key: Buffer.from("a"), exists: false },
          { key: Buffer.from("b"), value: Buffer.from("1"), is: "less" },
          { key: Buffer.of(0xff), revision: 0, is: "equal" },
        ],
        // biome-ignore lint/suspicious/noThenProperty: the word of the API
        then: [
          { type: "put", key: Buffer.from("a"), value: Buffer.of(0), ttlMs: 5 },
          { type: "get", key: Buffer.from("b") },
          { type: "get", key: Buffer.from("c") },
        ],
        otherwise: [{ type: "delete", key: Buffer.from("a") }],
      },
    ]);
    expect([code, stdout]).toEqual([0, "b\t0\nOK: The conditions hold; ran 3 operations\n"]);
    expect(stderr).toContain("Key 'c' not found");
  });

  test("compares a number as a number", async () => {
    const client = testClient();
    const txn = vi.spyOn(client, "txn");
    await titan(["txn"], { client, stdin: '{"if":[{"key":"n","value":30,"is":"greater"}]}' });
    expect(txn.mock.calls[0]?.[0].if).toEqual([
      { key: Buffer.from("n"), value: Buffer.from("30"), is: "greater", as: "json" },
    ]);
  });

  test("reports a failed condition, and exits with 6", async () => {
    const client = testClient();
    await client.seed("a", "1");
    const { code, stdout } = await titan(["txn", "--json"], { client, stdin: FILE });
    expect(code).toBe(6);
    expect(JSON.parse(stdout)).toEqual({ succeeded: false, operations: 1, revision: 2 });
  });

  test.each([
    ["[]", "expected an object"],
    ['{"if":[{"key":"k","value":9007199254740993}]}', "within ±(2^53 - 1)"],
    ["{", "not JSON"],
    ['{"iff":[]}', 'has no field "iff"'],
    ['{"then":{}}', '"then" must be an array'],
    ['{"then":[{"type":"merge","key":"k"}]}', 'then[0]: "type" must be "put", "delete" or "get"'],
    ['{"if":[{"key":"k"}]}', "if[0]: a condition needs exactly one of"],
    ['{"if":[{"key":"k","value":"v","revision":1}]}', "if[0]: a condition needs exactly one of"],
    ['{"if":[{"key":"k","exists":1}]}', '"exists" must be true or false'],
    ['{"if":[{"key":"k","value":"v","is":"about"}]}', '"is" must be one of'],
    ['{"if":[{"key":"k","revision":-1}]}', '"revision" must be a non-negative integer'],
    ['{"if":[{"key":"","exists":true}]}', "if[0]: "],
  ])("%s is a usage error, and nothing is sent", async (stdin, message) => {
    const { code, stderr, client } = await titan(["txn"], { stdin });
    expect(code).toBe(2);
    expect(stderr).toContain(message);
    expect(client.methods).toEqual([]);
  });
});
