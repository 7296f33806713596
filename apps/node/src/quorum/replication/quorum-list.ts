/**
 * Lists the records of a quorum keyspace in key order. Every replica (*holder*) returns a page, which
 * includes tombstones. Once each shard has its read quorum, the pages are merged up to the last key
 * that all of them cover. This file has both the coordinator's side and the replica's.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { toMapKey } from "../../model/kv/keyspace.js";
import { flag, list, struct, trailing, type ValueOf, varint } from "../../model/layout.js";
import type { QuorumSettings } from "../../model/map/cluster-map.js";
import type { ShardLayout } from "../../model/map/shard-layout.js";
import { noMemory, takeMemory } from "../../model/memory-budget.js";
import type { Deadline, RequestScope } from "../../model/request-scope.js";
import { BYTES, lenient } from "../../peer/peer-call.js";
import { behind } from "../../routing/scan-range.js";
import { RANGE_FIELDS } from "../../shard/commands/fields.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { MAX_CALL_BYTES } from "./batched-calls.js";
import { fencedCall, isForkRefusal } from "./epochs.js";
import type { QuorumParts } from "./quorum-parts.js";
import {
  mergeRecords,
  NO_BYTES,
  type QuorumRecord,
  readRecord,
  sizeOfRecord,
  withoutValues,
  writeRecord,
} from "./record-codec.js";
import { checkRecordSize } from "./replica-calls.js";
import { recordKey } from "./store-keys.js";
import { acrossEpochs, limitToReachable, requirementsOf, Tally } from "./tally.js";

/** These limit the work of one page, even if it finds only tombstones or omits the values. */
const MAX_EXAMINED_KEYS = 1024;
const MAX_EXAMINED_BYTES = 16 * 1024 * 1024;
export const MAX_LISTED_PAGES = 4;

/** The space reserved in a page for the flags and the key length that accompany a record. */
const FRAMING_BYTES = 16;

const REQUEST = struct({
  range: struct({ keyspace: varint, ...RANGE_FIELDS }),
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
  shards: list(varint, 1),
  // A multiplier for the number of keys and bytes that a replica may send.
  pages: trailing(varint),
});
/** The response is raw bytes: a replica encodes records as it reads them, until the page is full. */
const QUORUM_LIST = fencedCall(64, "quorumList", lenient(REQUEST), BYTES);

interface RecordPage {
  readonly records: readonly { readonly key: Uint8Array; readonly record: QuorumRecord }[];
  /** The last key that the page covers; undefined if it covers the rest of the range. */
  readonly through: Uint8Array | undefined;
}

/** @param shardsOf selects the shards. Each retry calls it again, since a shard may have split. */
export function listQuorum(
  parts: QuorumParts,
  request: Pick<ValueOf<typeof REQUEST>, "range" | "page"> & {
    readonly pages?: number | undefined;
    readonly onForked?: ((node: number) => void) | undefined;
  },
  shardsOf: (layout: ShardLayout) => readonly number[],
  { r, w, sloppy }: QuorumSettings,
  deadline: Deadline,
): Promise<RecordPage> {
  const { calls, clock, epochs, placement } = parts;
  // If this node's cluster map has diverged (forked) from its peers', their epochs are not comparable.
  // A rescue backup then reads only this node's records.
  const { isForked } = parts.map;
  const reachable = (nodes: readonly number[]) =>
    nodes.filter((node) => (isForked ? node === parts.self : calls.isReachable(node)));
  return acrossEpochs(deadline, async () => {
    const shards = shardsOf(placement.table.layout);
    const { range, page, pages: wanted = 1 } = request;
    const body = { range, page, shards, pages: wanted > 1 ? wanted : undefined };
    const strict =
      isForked && r === 1
        ? [{ nodes: [parts.self], count: 1 }]
        : shards.flatMap((shard) => requirementsOf(placement.ofShard(shard), r, w));
    // Hints are not in key order, so a sloppy quorum lists only the reachable holders.
    const requirements = sloppy && r !== "all" ? limitToReachable(strict, calls) : strict;
    const asked = reachable([...new Set(requirements.flatMap(({ nodes }) => nodes))]);
    const tally = new Tally(requirements, asked, clock, deadline.leftMs);
    const pages: RecordPage[] = [];
    const { memory } = deadline;
    let isShort = false;
    for (const node of asked) {
      const scope = { timeoutMs: Math.max(1, deadline.leftMs), memory };
      epochs
        .call(node, QUORUM_LIST, epochs.current, body, scope)
        .then((response) => {
          if (tally.isSettled) return;
          // The memory for this node's own page was reserved when the page was built.
          const isLarge = node !== parts.self && response.length > 2 * request.page.maxBytes;
          isShort ||= isLarge && memory?.take(response.length) === false;
          if (isShort) throw noMemory();
          pages.push(decodePage(response));
          tally.succeed(node);
        })
        .catch((error: unknown) => {
          if (isForkRefusal(error)) request.onForked?.(node);
          tally.fail(node, error);
        });
    }
    await tally.done.catch((error: unknown) => {
      throw isShort ? noMemory() : error;
    });
    return mergePages(pages, request.range.reverse);
  });
}

function mergePages(pages: readonly RecordPage[], reverse: boolean): RecordPage {
  const order = (a: Uint8Array, b: Uint8Array) =>
    reverse ? Buffer.compare(b, a) : Buffer.compare(a, b);
  const [through] = pages
    .flatMap((page) => (page.through === undefined ? [] : [page.through]))
    .sort(order);
  const merged = new Map<string, RecordPage["records"][number]>();
  for (const { key, record } of pages.flatMap((page) => page.records)) {
    if (through !== undefined && order(key, through) > 0) continue;
    const name = toMapKey(key);
    merged.set(name, { key, record: mergeRecords(merged.get(name)?.record, record) });
  }
  return { records: [...merged.values()].sort((a, b) => order(a.key, b.key)), through };
}

export function serveLists(parts: QuorumParts): void {
  const { epochs, local, placement, salvage, self } = parts;
  const serve = async (
    { range, page, shards, pages: wanted = 1 }: ValueOf<typeof REQUEST>,
    { memory }: RequestScope,
  ) => {
    const held = new Set(shards.filter((shard) => placement.ofShard(shard).holders.includes(self)));
    for (const shard of held) salvage.assertComplete(shard);
    const pages = Math.max(1, Math.min(wanted, MAX_LISTED_PAGES));
    const maxBytes = Math.min(page.maxBytes, MAX_CALL_BYTES);
    const writer = new ByteWriter();
    let through: Uint8Array | undefined;
    let examined = 0;
    let roomBytes = maxBytes;
    let live = 0;
    let examinedBytes = 0;
    for (const key of keysOf(local, range, pages)) {
      examined += 1;
      if (examined === pages * MAX_EXAMINED_KEYS) through = key;
      if (!held.has(placement.table.shardOf(key))) continue;
      const own = local.read(recordKey(range.keyspace, key));
      const record = page.keysOnly ? withoutValues(own) : own;
      checkRecordSize(record);
      const bytes = sizeOfRecord(record);
      // Reserve memory for both the record that was read and its copy in the page.
      if (bytes > maxBytes) takeMemory(memory, 2 * bytes);
      writer.reserve(bytes + 2 * key.length + FRAMING_BYTES);
      writer.flag(true);
      writer.sizedBytes(key);
      writeRecord(writer, record);
      examinedBytes += sizeOfRecord(own);
      if (own.siblings.length > 0) live += 1;
      const wantsRoom =
        writer.length >= roomBytes && roomBytes < Math.min(page.maxBytes, pages * maxBytes);
      if (wantsRoom && memory?.take(maxBytes) !== false)
        roomBytes = Math.min(page.maxBytes, roomBytes + maxBytes);
      if (live < page.maxKeys && writer.length < roomBytes && examinedBytes < MAX_EXAMINED_BYTES)
        continue;
      through = key;
      break;
    }
    writer.flag(false);
    writer.bytes(through ?? NO_BYTES);
    return writer.finish();
  };
  epochs.serve(QUORUM_LIST, serve, undefined, true);
}

/** Lists a page of keys at a time, since large values end a response after a few of them. */
function* keysOf(
  local: QuorumParts["local"],
  range: ShardRange,
  pages: number,
): Generator<Uint8Array> {
  let rest: ShardRange | undefined = range;
  for (let page = 0; page < pages && rest !== undefined; page += 1) {
    const keys = local.keys(rest, MAX_EXAMINED_KEYS);
    yield* keys;
    const last = keys[MAX_EXAMINED_KEYS - 1];
    rest = last && behind(rest, last);
  }
}

function decodePage(response: Uint8Array): RecordPage {
  const reader = new ByteReader(response);
  const records = [];
  while (reader.flag()) records.push({ key: reader.sizedBytes(), record: readRecord(reader) });
  return { records, through: reader.remaining === 0 ? undefined : reader.rest() };
}
