/** Checks that what a restore is about to write fits the limits of the cluster. */

import { deflateRawSync } from "node:zlib";
import type {
  GetStatusResponse,
  KeyspaceQuota,
  KeyValue,
  NodeCapacity,
  ShardStatus,
} from "@titan/proto";
import { sizeOf } from "../model/entries.js";
import { mismatch } from "../model/errors.js";

/**
 * Each key takes a slot in a node's index. A key longer than `inlineBytes` is stored outside its
 * slot.
 */
const INDEX = { slotBytes: 64, inlineBytes: 14 };
/** A key with a time to live or in a quorum keyspace has a second, longer entry in the index. */
const SECOND_KEY_BYTES = 11;
/** The disk overhead of a record, in addition to its key and value. */
const RECORD_BYTES = 32;
/** How much of a batch's largest value is compressed, to estimate the rest. */
const SAMPLE_BYTES = 32 * 1024;

type Usage = Record<"keys" | "bytes", { all: number; added: number }>;

interface Demand {
  readonly largest: Record<"keyBytes" | "valueBytes" | "batchBytes" | "siblingBytes", number>;
  readonly keyspaces: Map<string, Usage>;
  indexBytes: number;
  bytes: number;
  /** The estimated part of `bytes` that a node saves by compressing values. */
  savedBytes: number;
  keys: number;
}

export interface PlannedWrites {
  readonly keyspace: string;
  readonly entries: readonly KeyValue[];
  /** The keys exist already, so they need no more room. */
  readonly overwrites?: boolean;
}

interface Capacity {
  readonly status: GetStatusResponse;
  readonly quotas: readonly KeyspaceQuota[];
  readonly maxSiblingBytes?: number;
  /** The capacity of all nodes. If absent, only the node that gave `status` is checked. */
  readonly nodes?: readonly NodeCapacity[] | undefined;
  readonly spaceCheck?: boolean | undefined;
}

/**
 * Checks the planned writes against the cluster's size limits, quotas, memory and disk space.
 * @param batches all writes that remain
 * @param mayExist how many of the first batches an interrupted run may have written already
 * @returns warnings about limits that could not be checked, or that are nearly reached
 * @throws BackupError `BACKUP_MISMATCH`, which names every limit that is too low
 */
export async function checkLimits(
  batches: AsyncIterable<PlannedWrites>,
  mayExist: number,
  { status, quotas, maxSiblingBytes = 0, nodes = [], spaceCheck = true }: Capacity,
): Promise<string[]> {
  const demand = await measure(
    batches,
    mayExist,
    nodes.some(({ compresses }) => compresses),
  );
  const node = status.cluster?.nodeNumber ?? 0;
  const known = nodes.some((one) => one.node === node)
    ? nodes
    : [{ node, status, minFreeBytes: 0 }, ...nodes];
  const warnings = [...unchecked(status, known)];
  const problems = [
    ...sizeProblems(demand, known),
    ...quotaProblems(demand, quotas),
    ...known.flatMap((one) => [...spaceProblems(demand, status, one, warnings, spaceCheck)]),
  ];
  const { siblingBytes } = demand.largest;
  if (siblingBytes > maxSiblingBytes) {
    problems.push(
      `the largest key with its siblings has ${siblingBytes} bytes, so raise --max-batch-bytes to that on every node`,
    );
  }
  if (problems.length === 0) return warnings;
  throw mismatch(`the backup does not fit this cluster: ${problems.join("; ")}`);
}

async function measure(
  batches: AsyncIterable<PlannedWrites>,
  mayExist: number,
  isCompressed: boolean,
): Promise<Demand> {
  const largest = { keyBytes: 0, valueBytes: 0, batchBytes: 0, siblingBytes: 0 };
  const demand: Demand = {
    largest,
    keyspaces: new Map(),
    indexBytes: 0,
    bytes: 0,
    savedBytes: 0,
    keys: 0,
  };
  let count = 0;
  for await (const { keyspace, entries, overwrites } of batches) {
    count += 1;
    const isNew = count > mayExist && overwrites !== true;
    const usage = demand.keyspaces.getOrInsert(keyspace, {
      keys: { all: 0, added: 0 },
      bytes: { all: 0, added: 0 },
    });
    if (isCompressed && isNew) demand.savedBytes += savedByCompression(entries);
    for (const entry of entries) {
      const { key, ttlMs, versions } = entry;
      const bytes = sizeOf(entry);
      largest.keyBytes = Math.max(largest.keyBytes, key.length);
      for (const { value } of versions?.siblings ?? [entry]) {
        largest.valueBytes = Math.max(largest.valueBytes, value.length);
      }
      const whole = versions === undefined ? "batchBytes" : "siblingBytes";
      largest[whole] = Math.max(largest[whole], bytes);
      usage.keys.all += 1;
      usage.bytes.all += bytes;
      if (!isNew) continue;
      usage.keys.added += 1;
      usage.bytes.added += bytes;
      demand.bytes += bytes;
      demand.keys += 1;
      demand.indexBytes += indexBytes(key.length);
      if (ttlMs === undefined && versions === undefined) continue;
      demand.indexBytes += indexBytes(key.length + SECOND_KEY_BYTES);
    }
  }
  return demand;
}

function savedByCompression(entries: PlannedWrites["entries"]): number {
  const values = entries.flatMap(
    ({ value, versions }) => versions?.siblings.map((one) => one.value) ?? [value],
  );
  const largest = values.reduce((a, b) => (b.length > a.length ? b : a), new Uint8Array(0));
  const sample = largest.subarray(0, SAMPLE_BYTES);
  const share = Math.max(0, 1 - deflateRawSync(sample).length / sample.length);
  return Math.floor(share * values.reduce((sum, { length }) => sum + length, 0));
}

function indexBytes(keyBytes: number): number {
  return INDEX.slotBytes + (keyBytes > INDEX.inlineBytes ? keyBytes : 0);
}

const SIZE_LIMITS = [
  ["keyBytes", "key", "--max-key-bytes"],
  ["valueBytes", "value", "--max-value-bytes"],
  ["batchBytes", "key with its value", "--max-batch-bytes"],
] as const;

function* unchecked(
  { cluster }: GetStatusResponse,
  known: readonly NodeCapacity[],
): Generator<string> {
  const others = cluster?.nodes?.filter(
    ({ node }) => !known.some((one) => one.node === node?.number),
  );
  if (!others?.length) return;
  const names = others.map(({ node }) => node?.nodeId).join(", ");
  yield `the limits and free space of these nodes could not be checked: ${names}`;
}

export function* sizeProblems(
  { largest }: { readonly largest: Record<"keyBytes" | "valueBytes" | "batchBytes", number> },
  nodes: readonly Pick<NodeCapacity, "status">[],
): Generator<string> {
  for (const [field, what, flag] of SIZE_LIMITS) {
    const limit = Math.min(...nodes.map(({ status }) => status?.limits?.[field] ?? Infinity));
    if (largest[field] <= limit) continue;
    yield `the largest ${what} has ${largest[field]} bytes, so raise ${flag} from ${limit} on every node`;
  }
}

function* quotaProblems(demand: Demand, quotas: readonly KeyspaceQuota[]): Generator<string> {
  for (const { keyspace, maxKeys, maxBytes, usedKeys, usedBytes } of quotas) {
    const usage = demand.keyspaces.get(keyspace);
    if (usage === undefined) continue;
    const totals = [
      ["keys", usedKeys, maxKeys],
      ["bytes", usedBytes, maxBytes],
    ] as const;
    for (const [unit, used, max] of totals) {
      const total = Math.max(usage[unit].all, used + usage[unit].added);
      if (max === 0 || total <= max) continue;
      yield `keyspace "${keyspace}" would have ${total} ${unit}, so raise its quota from ${max} (titan quota)`;
    }
  }
}

/**
 * The relative width of each shard's token range. Initial shards start at 1, and a split halves the
 * parent's width.
 */
function widthsOf(shards: readonly ShardStatus[]): number[] {
  const widths: number[] = [];
  for (const { shard, origin } of shards) {
    widths[shard] = origin === undefined ? 1 : (widths[origin.parent] ?? 0) / 2;
    if (origin !== undefined) widths[origin.parent] = widths[shard];
  }
  return widths;
}

/** Assumes that keys spread evenly over the tokens. */
function* spaceProblems(
  demand: Demand,
  { cluster }: GetStatusResponse,
  { node, status, minFreeBytes, compresses }: NodeCapacity,
  warnings: string[],
  spaceCheck: boolean,
): Generator<string> {
  const { store, nodeId } = status ?? {};
  if (store === undefined || cluster === undefined || demand.bytes === 0) return;
  const own = cluster.shards.filter(({ replicas }) =>
    replicas.some(({ nodeNumber }) => nodeNumber === node),
  );
  if (own.length === 0) return;
  const widths = widthsOf(cluster.shards);
  const widthOf = (some: readonly ShardStatus[]): number =>
    some.reduce((sum, { shard }) => sum + (widths[shard] ?? 0), 0);
  const share = widthOf(own) / widthOf(cluster.shards);
  const memory = store.keyMemoryBytes + Math.ceil(demand.indexBytes * share);
  if (store.index === undefined && memory > store.maxKeyMemoryBytes) {
    yield `keys would take about ${memory} bytes of memory on node ${nodeId}, so raise --max-key-memory from ${store.maxKeyMemoryBytes}, add nodes or use --index disk`;
  }
  const log = Math.ceil((demand.bytes + demand.keys * RECORD_BYTES) * share);
  const disk = compresses ? log - Math.floor(demand.savedBytes * share) : log;
  const room = Math.max(0, store.diskFreeBytes - minFreeBytes);
  const has = `${room}${minFreeBytes > 0 ? " above --min-free-bytes" : ""}`;
  if (disk > room && spaceCheck) {
    const need = compresses ? "about" : "at least";
    yield `node ${nodeId} needs ${need} ${disk} bytes of disk space and has ${has}, so free some, add nodes, or pass --no-space-check if the data will take less`;
  } else if (disk + log > room) {
    warnings.push(
      `with its log, node ${nodeId} may need up to ${disk + log} bytes of disk space and has ${has}: if the restore stops, free some and continue with --resume`,
    );
  }
}
