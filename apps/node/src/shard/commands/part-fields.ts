/** Encodes the parts of transactions and their votes, for commands and peer calls. */

import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import type { BranchResults, Part, PartRange, Verdict, Vote } from "../transaction-types.js";
import {
  readCompare,
  readKeyspace,
  readLastFlag,
  readList,
  readRevision,
  readStepResult,
  readSteps,
  writeCompare,
  writeStepResult,
  writeSteps,
} from "./fields.js";

const VERDICTS: readonly Verdict[] = ["abort", "then", "otherwise", "forgotten"];
const MAX_ID_BYTES = 32;
const MAX_SHARD = 0xffff;

export function writeList<Item>(
  writer: ByteWriter,
  items: readonly Item[],
  writeItem: (writer: ByteWriter, item: Item) => void,
): void {
  writer.varint(items.length);
  for (const item of items) writeItem(writer, item);
}

export function writePart(writer: ByteWriter, part: Part): void {
  writer.varint(part.keyspace);
  writer.varint(part.responseBytes);
  writeList(writer, part.compares, writeCompare);
  writeSteps(writer, part.then);
  writeSteps(writer, part.otherwise);
  writeList(writer, part.ranges, writePartRange);
}

export function readPart(reader: ByteReader): Part {
  return {
    keyspace: readKeyspace(reader),
    responseBytes: reader.varint(),
    compares: readList(reader, 4, readCompare),
    then: readSteps(reader),
    otherwise: readSteps(reader),
    ranges: readList(reader, 3, readPartRange),
  };
}

/** It ends a command, and takes no byte if there is none. */
export function writeCredit(writer: ByteWriter, { credit }: Part): void {
  if (credit === undefined) return;
  writer.flag(true);
  writer.signed(credit.keys);
  writer.signed(credit.bytes);
}

export function readCredit(reader: ByteReader): Pick<Part, "credit"> {
  return readLastFlag(reader) ? { credit: { keys: reader.signed(), bytes: reader.signed() } } : {};
}

function writePartRange(writer: ByteWriter, { from, to, entries }: PartRange): void {
  writer.sizedBytes(from);
  writer.sizedBytes(to);
  writeList(writer, entries, (_, { key, revision }) => {
    writer.sizedBytes(key);
    writer.varint(revision);
  });
}

function readPartRange(reader: ByteReader): PartRange {
  return {
    from: reader.sizedBytes(),
    to: reader.sizedBytes(),
    entries: readList(reader, 2, () => ({ key: reader.sizedBytes(), revision: reader.varint() })),
  };
}

export function writeVote(writer: ByteWriter, vote: Vote): void {
  writeKeys(writer, vote.failedKeys);
  for (const { bytes, results } of [vote.ifTrue, vote.ifFalse]) {
    writer.varint(bytes);
    writeList(writer, results, writeStepResult);
  }
  writer.varint(vote.revision);
  writer.varint(vote.nowMs);
}

export function readVote(reader: ByteReader): Vote {
  return {
    failedKeys: readKeys(reader),
    ifTrue: readBranch(reader),
    ifFalse: readBranch(reader),
    revision: readRevision(reader),
    nowMs: reader.varint(),
  };
}

function readBranch(reader: ByteReader): BranchResults {
  return { bytes: reader.varint(), results: readList(reader, 1, readStepResult) };
}

export function writeKeys(writer: ByteWriter, keys: readonly Uint8Array[]): void {
  writeList(writer, keys, (_, key) => writer.sizedBytes(key));
}

export function readKeys(reader: ByteReader): Uint8Array[] {
  return readList(reader, 1, () => reader.sizedBytes());
}

export function writeVerdict(writer: ByteWriter, verdict: Verdict): void {
  writer.u8(VERDICTS.indexOf(verdict));
}

export function readVerdict(reader: ByteReader): Verdict {
  const verdict = VERDICTS[reader.u8()];
  if (verdict === undefined) throw new MalformedBytes("an unknown verdict");
  return verdict;
}

export function readId(reader: ByteReader): Uint8Array {
  const id = reader.sizedBytes();
  if (id.length > MAX_ID_BYTES) throw new MalformedBytes(`an id of ${id.length} bytes`);
  return id;
}

export function readShard(reader: ByteReader): number {
  const shard = reader.varint();
  if (shard > MAX_SHARD) throw new MalformedBytes(`a shard of number ${shard}`);
  return shard;
}
