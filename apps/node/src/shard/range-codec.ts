/** Ranges and takes as parts of commands and results; see docs/formats/shard.md. */
import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
import { type ShardTake, TAKE_PHASES, type TakeStage } from "./shard-command.js";
import type { ShardRange } from "./shard-replica.js";

const LEAST_SHARE_BYTES = 3;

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

export function readRange(reader: ByteReader): ShardRange {
  return {
    keyspace: readKeyspace(reader),
    from: reader.sizedBytes(),
    afterFrom: reader.flag(),
    to: reader.sizedBytes(),
    reverse: reader.flag(),
  };
}

export function writeTake(writer: ByteWriter, take: ShardTake): void {
  writeRange(writer, take.range);
  writer.varint(take.limit);
  writer.varint(take.maxBytes);
  writer.varint(take.holdMs);
  writeStage(writer, take);
}

export function readTake(reader: ByteReader): ShardTake {
  return {
    type: "take",
    range: readRange(reader),
    limit: reader.varint(),
    maxBytes: reader.varint(),
    holdMs: reader.varint(),
    ...readStage(reader),
  };
}

export function writeStage(writer: ByteWriter, { phase, plan }: TakeStage): void {
  writer.u8(TAKE_PHASES.indexOf(phase));
  writer.varint(plan.length);
  for (const { shard, limit, maxBytes } of plan) {
    writer.varint(shard);
    writer.varint(limit);
    writer.varint(maxBytes);
  }
}

export function readStage(reader: ByteReader): TakeStage {
  const phase = TAKE_PHASES[reader.u8()];
  if (phase === undefined) throw new MalformedBytes("an unknown phase of a take");
  const plan = Array.from({ length: reader.count(LEAST_SHARE_BYTES) }, () => ({
    shard: reader.varint(),
    limit: reader.varint(),
    maxBytes: reader.varint(),
  }));
  return { phase, plan };
}
