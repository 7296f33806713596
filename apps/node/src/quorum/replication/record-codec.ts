/**
 * Encodes quorum records for the disk and the network (docs/formats/quorum.md). A record consists of a
 * key's concurrent values (*siblings*) and a version vector (*context*), which has a counter for each
 * writer (*actor*).
 *
 * Records are written directly into the enclosing message, which avoids the allocations of
 * `encodeVersioned` on the write path.
 */

import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import { merge, type Sibling, type Versioned, type VersionVector } from "@titan/versions";
import type { QuorumValue } from "../../model/kv/versions.js";
import type { Layout } from "../../model/layout.js";

export type { QuorumValue };
export type QuorumRecord = Versioned<QuorumValue>;

export const VECTOR: Layout<VersionVector> = { write: writeVector, read: readVector };
export const VALUE: Layout<QuorumValue> = { write: writeValue, read: readValue };
export const RECORD: Layout<QuorumRecord> = { write: writeRecord, read: readRecord };

export const NO_BYTES = new Uint8Array(0);
/**
 * A larger record is sent in pieces. Siblings that were written on different sides of a network
 * partition can together exceed the size limit of a peer call.
 */
const MAX_WHOLE_BYTES = 32 * 1024 * 1024;

/** Scratch arrays for decoding actors, by length. */
const ACTOR_CODES: number[][] = [];

/** @returns `a` itself if `b` adds nothing */
export function mergeRecords(a: QuorumRecord | undefined, b: QuorumRecord): QuorumRecord {
  return a === undefined ? b : merge(a, b);
}

export function valueBytesOf({ siblings }: QuorumRecord): number {
  let bytes = 0;
  for (const { value } of siblings) bytes += value.value.length;
  return bytes;
}

/** The approximate encoded size. */
export function sizeOfRecord(record: QuorumRecord): number {
  return 16 + 20 * record.context.size + 48 * record.siblings.length + valueBytesOf(record);
}

/**
 * Splits an oversized record into one record per actor, which merge back into the original. The records
 * that only remove siblings come last.
 */
export function splitForTransfer(record: QuorumRecord): QuorumRecord[] {
  if (sizeOfRecord(record) <= MAX_WHOLE_BYTES) return [record];
  const { context, siblings } = record;
  return [...context]
    .map(([actor, counter]) => ({
      context: new Map([[actor, counter]]),
      siblings: siblings.filter(({ dot }) => dot.actor === actor),
    }))
    .toSorted((a, b) => b.siblings.length - a.siblings.length);
}

/** Returns a copy with empty values, which shows only which versions exist. It must never be stored. */
export function withoutValues({ context, siblings }: QuorumRecord): QuorumRecord {
  return {
    context,
    siblings: siblings.map(({ dot, value }) => ({ dot, value: { ...value, value: NO_BYTES } })),
  };
}

export function writeVector(writer: ByteWriter, context: VersionVector): void {
  writer.varint(context.size);
  for (const actor of context.keys()) {
    writer.u8(actor.length);
    for (let at = 0; at < actor.length; at += 1) writer.u8(actor.charCodeAt(at));
    writer.varint(context.get(actor) as number);
  }
}

export function readVector(reader: ByteReader): VersionVector {
  const context = new Map<string, number>();
  for (let left = reader.count(3); left > 0; left -= 1) {
    const length = reader.u8();
    const codes = (ACTOR_CODES[length] ??= Array.from({ length }, () => 0));
    for (let at = 0; at < length; at += 1) codes[at] = reader.u8();
    context.set(String.fromCharCode.apply(undefined, codes), reader.varint());
  }
  return context;
}

function writeValue(writer: ByteWriter, value: QuorumValue): void {
  writer.varint(value.writtenAtMs);
  writer.varint(value.expiresAtMs ?? 0);
  writer.sizedBytes(value.writeId);
  writer.sizedBytes(value.value);
}

function readValue(reader: ByteReader): QuorumValue {
  const writtenAtMs = reader.varint();
  const expiry = reader.varint();
  const writeId = reader.sizedBytes();
  const value = reader.sizedBytes();
  return { value, writeId, writtenAtMs, expiresAtMs: expiry === 0 ? undefined : expiry };
}

export function writeRecord(writer: ByteWriter, { context, siblings }: QuorumRecord): void {
  writeVector(writer, context);
  const actors = context.size === 1 ? undefined : [...context.keys()];
  writer.varint(siblings.length);
  for (const { dot, value } of siblings) {
    writer.varint(actors?.indexOf(dot.actor) ?? 0);
    writer.varint(dot.counter);
    writeValue(writer, value);
  }
}

/** Values are views of the input. @throws MalformedBytes */
export function readRecord(reader: ByteReader): QuorumRecord {
  const context = readVector(reader);
  const actors = [...context.keys()];
  const siblings: Sibling<QuorumValue>[] = [];
  for (let left = reader.count(6); left > 0; left -= 1) {
    const actor = actors[reader.varint()];
    const counter = reader.varint();
    if (actor === undefined || counter > (context.get(actor) ?? 0)) {
      throw new MalformedBytes("a sibling is not covered by its context");
    }
    siblings.push({ dot: { actor, counter }, value: readValue(reader) });
  }
  return { context, siblings };
}
