import { type Compare, CompareOperator } from "@titan/proto";
import { expect, test } from "vitest";
import { toTxn } from "../../src/services/rpc/kv-codec.js";
import { openMachineRouter } from "../support/machine-router.js";

const key = Buffer.from("k");
const thirty = Buffer.from("30");

function txnWith(fields: Partial<Compare>) {
  const compares = [{ key, operator: CompareOperator.LESS, target: undefined, ...fields }];
  return toTxn({ compares, then: [], otherwise: [], keyspace: "", writeId: undefined });
}

test("a JSON comparison enters the log only at feature level 4", async () => {
  const { router, call, controls } = await openMachineRouter();
  Object.assign(controls, { level: 3, commonLevel: 3 });
  const asJson = txnWith({ jsonValue: thirty });
  await expect(router.txn(asJson, call)).rejects.toMatchObject({
    code: "CLUSTER_STATE",
    outcome: "not-applied",
  });
  expect(controls.asked).toEqual([]);
  await router.put({ key, value: Buffer.from("9"), ttlMs: 0 }, call);
  const asBytes = txnWith({ target: { $case: "value", value: thirty } });
  expect((await router.txn(asBytes, call)).succeeded).toBe(false);
  controls.level = 4;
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
