/** Steps, expectations and comparisons within commands; `command-codec.ts` has their layout. */

import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import type { Compare, CompareOperator, Expectation, TxnOperation } from "../kv/requests.js";

const PUT_STEP = 1;
const DELETE_STEP = 2;
const GET_STEP = 3;
const BY_VALUE = 1;
const BY_REVISION = 2;
const BY_PRESENCE = 3;
const OPERATORS: readonly CompareOperator[] = ["equal", "not-equal", "less", "greater"];
/** A step takes a tag and a length at least; so a lie about a count cannot cost memory. */
const LEAST_STEP_BYTES = 2;

export function writeExpectation(writer: ByteWriter, expected: Expectation): void {
  switch (expected.type) {
    case "value":
      writer.u8(BY_VALUE);
      writer.sizedBytes(expected.value);
      return;
    case "revision":
      writer.u8(BY_REVISION);
      writer.varint(expected.revision);
      return;
    case "absent":
      writer.u8(BY_PRESENCE);
      writer.flag(expected.absent);
  }
}

export function writeCompare(writer: ByteWriter, compare: Compare): void {
  const type = { value: BY_VALUE, revision: BY_REVISION, exists: BY_PRESENCE }[compare.type];
  writer.u8(type);
  writer.u8(OPERATORS.indexOf(compare.operator));
  writer.sizedBytes(compare.key);
  if (compare.type === "value") writer.sizedBytes(compare.value);
  else if (compare.type === "revision") writer.varint(compare.revision);
  else writer.flag(compare.exists);
}

export function writeSteps(writer: ByteWriter, steps: readonly TxnOperation[]): void {
  writer.varint(steps.length);
  for (const step of steps) {
    writer.u8({ put: PUT_STEP, delete: DELETE_STEP, get: GET_STEP }[step.type]);
    writer.sizedBytes(step.key);
    if (step.type !== "put") continue;
    writer.sizedBytes(step.value);
    writer.varint(step.ttlMs);
  }
}

export function readExpectation(reader: ByteReader): Expectation {
  const type = reader.u8();
  switch (type) {
    case BY_VALUE:
      return { type: "value", value: reader.sizedBytes() };
    case BY_REVISION:
      return { type: "revision", revision: reader.varint() };
    case BY_PRESENCE:
      return { type: "absent", absent: reader.flag() };
    default:
      throw new MalformedBytes(`an expectation of type ${type}`);
  }
}

export function readCompare(reader: ByteReader): Compare {
  const type = reader.u8();
  const operator = OPERATORS[reader.u8()];
  if (operator === undefined) throw new MalformedBytes("an unknown operator");
  const key = reader.sizedBytes();
  switch (type) {
    case BY_VALUE:
      return { type: "value", operator, key, value: reader.sizedBytes() };
    case BY_REVISION:
      return { type: "revision", operator, key, revision: reader.varint() };
    case BY_PRESENCE:
      return { type: "exists", operator, key, exists: reader.flag() };
    default:
      throw new MalformedBytes(`a comparison of type ${type}`);
  }
}

export function readSteps(reader: ByteReader): TxnOperation[] {
  const count = reader.count(LEAST_STEP_BYTES);
  const steps: TxnOperation[] = [];
  for (let at = 0; at < count; at += 1) {
    const tag = reader.u8();
    const key = reader.sizedBytes();
    if (tag === PUT_STEP) {
      const value = reader.sizedBytes();
      steps.push({ type: "put", key, value, ttlMs: reader.varint() });
    } else if (tag === DELETE_STEP) steps.push({ type: "delete", key });
    else if (tag === GET_STEP) steps.push({ type: "get", key });
    else throw new MalformedBytes(`a step of type ${tag}`);
  }
  return steps;
}
