/** The generated table of calls, by which the SDK routes and retries. */
import { expect, test } from "vitest";
import { BatchRequest, CALLS, METHODS, SERVICES, TakeRequest, TxnRequest } from "../src/index.js";

const [a, b] = [Uint8Array.of(1), Uint8Array.of(2)];
const deletes = (...keys: Uint8Array[]) =>
  keys.map((key) => ({ operation: { $case: "delete" as const, value: { key } } }));

test("the call table lists every method under its service", () => {
  const served = Object.entries(SERVICES).flatMap(([service, { methods }]) =>
    Object.keys(methods).map((name) => [name, service]),
  );
  expect(Object.entries(CALLS).map(([name, { service }]) => [name, service])).toEqual(served);
  expect(Object.keys(METHODS)).toEqual(Object.keys(CALLS));
});

test("the call table marks which methods read, write, carry a write ID or can be pipelined", () => {
  expect(CALLS.get).toMatchObject({ kind: "read", hasWriteId: false, isPipelined: true });
  expect(CALLS.increment).toMatchObject({ kind: "write", hasWriteId: true, isPipelined: true });
  expect(CALLS.expire).toMatchObject({ kind: "write", hasWriteId: true, isPipelined: false });
  expect(CALLS.setQuota).toMatchObject({ kind: "repeatable", isOnKeys: false });
  expect(CALLS.scan).toMatchObject({ kind: "read", isUnary: false, isOnKeys: true });
});

test("a request's routing key is the first key that it contains", () => {
  expect(CALLS.batch.keyOf(BatchRequest.create({ operations: deletes(a, b) }))).toBe(a);
  expect(CALLS.txn.keyOf(TxnRequest.create({ compares: [{ key: a }], then: deletes(b) }))).toBe(a);
  expect(CALLS.txn.keyOf(TxnRequest.create({ otherwise: deletes(b) }))).toBe(b);
  expect(CALLS.txn.keyOf(TxnRequest.create())).toBeUndefined();
  expect(CALLS.take.rangeOf(TakeRequest.create({ range: { prefix: a } }))?.prefix).toBe(a);
});
