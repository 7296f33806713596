/** Encodes the fields that several commands, results and peer calls share. */

import { type Comparison, type TxnStepResult } from "@titan/kv-common";
import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import { fromStoreKey, KEYSPACE_PREFIX_BYTES, keyspaceOf } from "../../model/kv/keyspace.js";
import type { KvError } from "../../model/kv/kv-error.js";
import {
  type Compare,
  type Entry,
  type Expectation,
  type Increment,
  type Revision,
  type TxnOperation,
  toRevision,
} from "../../model/kv/requests.js";
import type { ShardRange } from "../shard-replica.js";

const PUT_STEP = 1;
const DELETE_STEP = 2;
const GET_STEP = 3;
const PUT_KEEPING_TTL_STEP = 4;
const BY_VALUE = 1;
const BY_REVISION = 2;
const BY_PRESENCE = 3;
const BY_JSON = 4;
const OPERATORS: readonly Comparison[] = ["equal", "not-equal", "less", "greater"];
/** A step has at least a tag and a length. */
const MIN_STEP_BYTES = 2;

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
  writer.u8(compare.type === "value" && compare.json ? BY_JSON : type);
  writer.u8(OPERATORS.indexOf(compare.operator));
  writer.sizedBytes(compare.key);
  if (compare.type === "value") writer.sizedBytes(compare.value);
  else if (compare.type === "revision") writer.varint(compare.revision);
  else writer.flag(compare.exists);
}

export function writeSteps(writer: ByteWriter, steps: readonly TxnOperation[]): void {
  writer.varint(steps.length);
  for (const step of steps) {
    const put = step.type === "put" && step.keepTtl === true ? PUT_KEEPING_TTL_STEP : PUT_STEP;
    writer.u8({ put, delete: DELETE_STEP, get: GET_STEP }[step.type]);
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
    case BY_JSON:
      return { type: "value", operator, key, value: reader.sizedBytes(), json: true };
    case BY_REVISION:
      return { type: "revision", operator, key, revision: reader.varint() };
    case BY_PRESENCE:
      return { type: "exists", operator, key, exists: reader.flag() };
    default:
      throw new MalformedBytes(`a comparison of type ${type}`);
  }
}

export function readSteps(reader: ByteReader): TxnOperation[] {
  return readList(reader, MIN_STEP_BYTES, readStep);
}

function readStep(reader: ByteReader): TxnOperation {
  const tag = reader.u8();
  const key = reader.sizedBytes();
  if (tag === PUT_STEP)
    return { type: "put", key, value: reader.sizedBytes(), ttlMs: reader.varint() };
  if (tag === PUT_KEEPING_TTL_STEP)
    return { type: "put", key, value: reader.sizedBytes(), ttlMs: reader.varint(), keepTtl: true };
  if (tag === DELETE_STEP) return { type: "delete", key };
  if (tag === GET_STEP) return { type: "get", key };
  throw new MalformedBytes(`a step of type ${tag}`);
}

export function readKeyspace(reader: ByteReader): number {
  const keyspace = reader.varint();
  if (keyspace > 0xffff) throw new MalformedBytes(`a keyspace of number ${keyspace}`);
  return keyspace;
}

export function writeRange(writer: ByteWriter, range: ShardRange): void {
  writer.varint(range.keyspace);
  writer.sizedBytes(range.from);
  writer.flag(range.afterFrom);
  writer.sizedBytes(range.to);
  writer.flag(range.reverse);
}

export function readRange(reader: ByteReader, keyspace = readKeyspace(reader)): ShardRange {
  return {
    keyspace,
    from: reader.sizedBytes(),
    afterFrom: reader.flag(),
    to: reader.sizedBytes(),
    reverse: reader.flag(),
  };
}

/** @throws MalformedBytes when it is too short to hold a keyspace's number */
export function readStoreKey(reader: ByteReader): Uint8Array {
  const storeKey = reader.sizedBytes();
  if (storeKey.length < KEYSPACE_PREFIX_BYTES) throw new MalformedBytes("a key without keyspace");
  return storeKey;
}

export function writeStoreKey(writer: ByteWriter, keyspace: number, key: Uint8Array): void {
  writer.varint(KEYSPACE_PREFIX_BYTES + key.length);
  writer.u8(keyspace >>> 8);
  writer.u8(keyspace & 0xff);
  writer.bytes(key);
}

export function splitStoreKey(storeKey: Uint8Array): { keyspace: number; key: Uint8Array } {
  return { keyspace: keyspaceOf(storeKey), key: fromStoreKey(storeKey) };
}

type Ttl = Pick<Increment, "ttlMs" | "keepTtl">;

/** Without `keepTtl` no byte is added, so that nodes below feature level 2 can read the command. */
export function writeTtl(writer: ByteWriter, { ttlMs, keepTtl }: Ttl): void {
  writer.varint(ttlMs);
  if (keepTtl === true) writer.flag(true);
}

export function readTtl(reader: ByteReader): Ttl {
  const ttlMs = reader.varint();
  if (reader.remaining === 0) return { ttlMs };
  if (!reader.flag()) throw new MalformedBytes("a byte of 0 after a time to live");
  return { ttlMs, keepTtl: true };
}

/** Reads a byte of 1 that is left out when it is false, so that older nodes can read the rest. */
export function readLastFlag(reader: ByteReader): boolean {
  if (reader.remaining === 0) return false;
  if (!reader.flag()) throw new MalformedBytes("a byte of 0 at the end");
  return true;
}

export function writeStepResult(writer: ByteWriter, step: TxnStepResult<Entry>): void {
  writer.u8({ put: PUT_STEP, delete: DELETE_STEP, get: GET_STEP }[step.type]);
  if (step.type === "delete") writer.flag(step.existed);
  else if (step.type === "get") writeOptionalEntry(writer, step.entry);
}

export function readStepResult(reader: ByteReader): TxnStepResult<Entry> {
  const type = reader.u8();
  if (type === PUT_STEP) return { type: "put" };
  if (type === DELETE_STEP) return { type: "delete", existed: reader.flag() };
  if (type === GET_STEP) return { type: "get", entry: readOptionalEntry(reader) };
  throw new MalformedBytes(`the result of a step of type ${type}`);
}

export function readRevision(reader: ByteReader): Revision {
  return toRevision(reader.varint());
}

export function writeEntry(writer: ByteWriter, { value, revision, expiresAtMs }: Entry): void {
  writer.sizedBytes(value);
  writer.varint(revision);
  // 0 stands for no expiry; as a time it would be long past.
  writer.varint(expiresAtMs ?? 0);
}

export function readEntry(reader: ByteReader): Entry {
  const value = reader.sizedBytes();
  const revision = readRevision(reader);
  const expiresAtMs = reader.varint();
  return { value, revision, expiresAtMs: expiresAtMs === 0 ? undefined : expiresAtMs };
}

export function writeOptionalEntry(writer: ByteWriter, entry: Entry | undefined): void {
  writer.flag(entry !== undefined);
  if (entry !== undefined) writeEntry(writer, entry);
}

export function readOptionalEntry(reader: ByteReader): Entry | undefined {
  return reader.flag() ? readEntry(reader) : undefined;
}

/** Reads a count, then that many items of at least `leastBytes` each. */
export function readList<Item>(
  reader: ByteReader,
  leastBytes: number,
  readItem: (reader: ByteReader) => Item,
): Item[] {
  const items: Item[] = [];
  for (let left = reader.count(leastBytes); left > 0; left -= 1) items.push(readItem(reader));
  return items;
}

export function writeMetadata(writer: ByteWriter, metadata: KvError["metadata"]): void {
  const entries = Object.entries(metadata);
  writer.varint(entries.length);
  for (const [name, value] of entries) {
    writer.text(name);
    writer.text(value);
  }
}

export function readMetadata(reader: ByteReader): KvError["metadata"] {
  const entries = readList(reader, 2, () => [reader.text(), reader.text()] as const);
  // Copying the metadata later could take this name for the prototype.
  if (entries.some(([name]) => name === "__proto__"))
    throw new MalformedBytes("a name that is none");
  return Object.fromEntries(entries);
}
