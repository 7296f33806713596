import { type Compare, CompareOperator } from "@titan/proto";
import { expect, test } from "vitest";
import { toTxn } from "../../src/calls/rpc/kv-codec.js";
import { openMachineRouter } from "../support/machine-router.js";
import { MachineFixture } from "../support/shard-machine.js";

const key = Buffer.from("k");
const thirty = Buffer.from("30");

function txnWith(fields: Partial<Compare>) {
  const compares = [{ key, operator: CompareOperator.LESS, target: undefined, ...fields }];
  return toTxn({ compares, then: [], otherwise: [], keyspace: "", writeId: undefined });
}

test("a JSON comparison compares numbers, and a comparison of values their bytes", async () => {
  const { router, call } = await openMachineRouter();
  const asJson = txnWith({ jsonValue: thirty });
  await router.put({ key, value: Buffer.from("9"), ttlMs: 0 }, call);
  const asBytes = txnWith({ target: { $case: "value", value: thirty } });
  expect((await router.txn(asBytes, call)).succeeded).toBe(false);
  expect((await router.txn(asJson, call)).succeeded).toBe(true);
});

test.each<[string, Partial<Compare>]>([
  ["not JSON", { jsonValue: Buffer.from("{") }],
  ["numbers or strings only", { jsonValue: Buffer.from("[1]") }],
  [
    "cannot be combined with a target",
    { jsonValue: thirty, target: { $case: "revision", value: 1 } },
  ],
  ["must be equal for exists", { target: { $case: "exists", value: true } }],
])("a contradictory comparison is refused: %s", (message, fields) => {
  expect(() => txnWith(fields)).toThrow(message);
});

test("JSON numbers compare exactly, however long they are", async () => {
  const { router, call } = await openMachineRouter();
  await router.put({ key, value: Buffer.from("1790000000000000001"), ttlMs: 0 }, call);
  const txn = txnWith({ jsonValue: Buffer.from("1790000000000000002") });
  expect((await router.txn(txn, call)).succeeded).toBe(true);
  const then = "abcdefgh"
    .split("")
    .map((name) => ({ type: "delete", key: Buffer.from(name) }) as const);
  expect((await router.txn({ ...txn, then }, call)).succeeded).toBe(true);
});

test("a JSON comparison uses the precision and the parse limit that its log entry specifies", async () => {
  const fixture = await MachineFixture.open();
  const value = Buffer.from("1790000000000000001");
  for (const one of [key, thirty])
    await fixture.run({ type: "put", keyspace: 1, key: one, value, ttlMs: 0 });
  const txn = txnWith({ jsonValue: Buffer.from("1790000000000000002") });
  const run = (keys: Buffer[], fields: object) => {
    const compares = keys.map((one) => ({ ...txn.compares[0]!, key: one, ...fields }));
    return fixture.run({ type: "txn", keyspace: 1, responseBytes: 1024, ...txn, compares });
  };
  const exact = { exact: true, parseBytes: 10 };
  expect(await run([key], {})).toMatchObject({ succeeded: false });
  expect(await run([key, key], exact)).toMatchObject({ succeeded: true });
  await expect(run([key, thirty], exact)).rejects.toMatchObject({ code: "BATCH_TOO_LARGE" });
});

test("JSON comparisons round fractions on request", async () => {
  const { router, call } = await openMachineRouter();
  await router.put({ key, value: Buffer.from("19.989999999999998"), ttlMs: 0 }, call);
  const fields = { operator: CompareOperator.EQUAL, jsonValue: Buffer.from("19.99") };
  const txn = txnWith({ ...fields, roundFractions: true });
  expect((await router.txn(txn, call)).succeeded).toBe(true);
  expect((await router.txn(txnWith(fields), call)).succeeded).toBe(false);
});

test("a precomputed comparison result is used only while the key's revision is unchanged", async () => {
  const fixture = await MachineFixture.open();
  const put = async (one: Buffer, text: string): Promise<number> => {
    const value = Buffer.from(text);
    const answer = await fixture.run({ type: "put", keyspace: 1, key: one, value, ttlMs: 0 });
    return (answer as { revision: number }).revision;
  };
  const txn = txnWith({ jsonValue: thirty });
  const form = { exact: true, parseBytes: 1, deferrable: true, roundsFractions: false } as const;
  const compares = [];
  for (const one of [key, thirty]) {
    const known = { revision: await put(one, "10"), holds: true };
    compares.push({ ...txn.compares[0]!, key: one, ...form, known });
  }
  const body = { type: "txn", keyspace: 1, responseBytes: 1024, ...txn, compares } as const;
  expect(await fixture.run(body)).toMatchObject({ succeeded: true });
  await put(thirty, "40");
  expect(await fixture.run(body)).toMatchObject({ succeeded: false });
  await put(key, "20");
  await expect(fixture.run(body)).rejects.toMatchObject({ code: "BATCH_TOO_LARGE" });
});
