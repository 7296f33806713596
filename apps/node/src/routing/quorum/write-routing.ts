/**
 * Takes a write to a holder that can assign its dot. A write is sent to only one, since a second dot
 * could revive it after a delete. To avoid a slow holder, it goes to the first that answers a probe.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { QuorumLevel } from "../../model/map/cluster-map.js";
import { Deadline } from "../../model/request-scope.js";
import { isStaleEpoch } from "./epochs.js";
import type { QuorumParts } from "./quorum-parts.js";
import { type QuorumWrite, type WriteResult, writeQuorum } from "./quorum-writes.js";
import {
  readRecord,
  readValue,
  readVector,
  writeRecord,
  writeValue,
  writeVector,
} from "./record-codec.js";
import { checkRecordSize } from "./replica-calls.js";
import { acrossEpochs, Tally } from "./tally.js";

export function routeWrite(
  parts: QuorumParts,
  request: QuorumWrite,
  deadline: Deadline,
): Promise<WriteResult> {
  const { epochs, local, placement, self } = parts;
  if (placement.of(request.storeKey).holders.includes(self) && local.isWritable) {
    return writeQuorum(parts, request, deadline);
  }
  return acrossEpochs(deadline, async () => {
    const epoch = epochs.current;
    const holder = await chooseHolder(parts, placement.of(request.storeKey).holders, deadline);
    const response = await epochs.call(
      holder,
      "quorumWrite",
      epoch,
      encodeWrite(request),
      deadline.limits(),
    );
    const reader = new ByteReader(response);
    return { existed: reader.flag(), record: readRecord(reader) };
  });
}

export function serveWrites(parts: QuorumParts): void {
  parts.epochs.serve(
    "quorumWrite",
    async (_from, body, scope) => {
      const { existed, record } = await writeQuorum(
        parts,
        decodeWrite(body),
        new Deadline(parts.clock, scope),
      );
      checkRecordSize(record, "unknown");
      const writer = new ByteWriter();
      writer.flag(existed);
      writeRecord(writer, record);
      return writer.finish();
    },
    (body) => [decodeWrite(body).storeKey],
  );
}

/** If no holder is writable, any is chosen: it may have recovered, and otherwise reports why not. */
async function chooseHolder(
  { calls, clock, epochs, peers }: QuorumParts,
  holders: readonly number[],
  deadline: Deadline,
): Promise<number> {
  const asked = holders.filter((node) => calls.isReachable(node));
  const tally = new Tally([{ nodes: holders, count: 1 }], asked, clock, deadline.leftMs);
  const writable: number[] = [];
  const others: number[] = [];
  for (const node of asked) {
    peers.probe(node, epochs.current).then(
      (isWritable) => {
        (isWritable ? writable : others).push(node);
        if (isWritable) tally.succeed(node);
        else tally.fail(node, undefined);
      },
      (error: unknown) => tally.fail(node, error),
    );
  }
  await tally.done.catch((error: unknown) => {
    const hasTimedOut = error instanceof KvError && error.code === "TIMED_OUT";
    if (others.length === 0 || hasTimedOut || isStaleEpoch(error)) throw error;
  });
  return (writable[0] ?? others[0]) as number;
}

const NAMED_LEVELS = ["quorum", "all"] as const;

function writeLevel(writer: ByteWriter, level: QuorumLevel): void {
  writer.varint(typeof level === "number" ? level + 1 : NAMED_LEVELS.indexOf(level));
}

function readLevel(reader: ByteReader): QuorumLevel {
  const code = reader.varint();
  return NAMED_LEVELS[code] ?? code - 1;
}

function encodeWrite({ storeKey, seen, values, levels }: QuorumWrite): Uint8Array {
  const writer = new ByteWriter();
  writer.sizedBytes(storeKey);
  writeLevel(writer, levels.r);
  writeLevel(writer, levels.w);
  writer.flag(levels.sloppy);
  writer.flag(seen !== undefined);
  if (seen !== undefined) writeVector(writer, seen);
  writer.varint(values.length);
  for (const value of values) writeValue(writer, value);
  return writer.finish();
}

function decodeWrite(body: Uint8Array): QuorumWrite {
  const reader = new ByteReader(body);
  const storeKey = reader.sizedBytes();
  const levels = { r: readLevel(reader), w: readLevel(reader), sloppy: reader.flag() };
  const seen = reader.flag() ? readVector(reader) : undefined;
  const values = Array.from({ length: reader.count(4) }, () => readValue(reader));
  return { storeKey, seen, values, levels };
}
