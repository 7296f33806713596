/** The test server's handlers of unary calls. They are synchronous, and refuse by throwing. */

import { randomBytes } from "node:crypto";
import { conditionHolds, counterSum, fromEntry, fromRead } from "@titan/kv-common";
import {
  type BatchRequest,
  type BatchResponse,
  type CompareAndSetRequest,
  type CompareAndSetResponse,
  Consistency,
  type ReadOptions,
  type ShardRevision,
  type WriteId,
  type WriteOperation,
} from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { toLatin1 } from "../model/keys.js";
import type { CallOnKeys } from "../model/ports.js";
import type { StoredEntry } from "./key-table.js";
import { getClusterMap, getStatus, NODE_ID } from "./memory-cluster.js";
import type { MemoryKeyspace } from "./memory-keyspaces.js";
import { checkCounts, needsConsensus, readVersions, writeVersion } from "./memory-quorum.js";
import { deleteRange, take } from "./memory-ranges.js";
import type { MemoryShard, MemoryState, MemoryStore } from "./memory-store.js";
import { commit, getMany, operationsOf, txn } from "./memory-txn.js";
import { checkKey, checkPart, checkTogether, invalidField, type Part, Refusal } from "./refusal.js";

export type Handlers = {
  readonly [M in keyof UnaryCalls]: (
    state: MemoryState,
    request: UnaryCalls[M][0],
  ) => UnaryCalls[M][1];
};
type Operation = NonNullable<WriteOperation["operation"]>;

const NO_SPLITS = "the in-memory server does not split shards: use TestCluster of @titan/node";
const SESSION_ID_BYTES = 16;
const DEFAULT_SESSION_IDLE_MS = 60_000;
const MIN_SESSION_IDLE_MS = 1_000;
const MAX_SESSION_IDLE_MS = 24 * 3_600_000;

/** Every call on keys has to be here. Others that are left out fail with `NOT_IMPLEMENTED`. */
export const HANDLERS: Pick<Handlers, CallOnKeys> & Partial<Handlers> = {
  get({ store, keyspaces, limits }, { key, keyspace, read, quorum }) {
    const { number, quorum: settings } = keyspaces.get(keyspace);
    checkRead(read);
    checkKey(key, limits);
    const shard = store.shardOf(key);
    if (settings !== undefined) {
      const entry = readVersions(store, number, key, quorum);
      return { ...entry, found: entry.versions.count > 0, shard: shard.number, shardRevision: 0 };
    }
    const from = { shard: shard.number, shardRevision: shard.revision, nowMs: store.nowMs() };
    return fromRead(store.table(number).get(key), from);
  },
  put: (state, request) =>
    writeKey(state, request, (keyspace) => {
      const { number, defaultTtlMs, quorum } = keyspace;
      if (quorum) return writeVersion(state, keyspace, request);
      state.store.put(number, request.key, request.value, request.ttlMs || defaultTtlMs);
      return {};
    }),
  delete: (state, request) =>
    writeKey(state, request, (keyspace) =>
      keyspace.quorum
        ? writeVersion(state, keyspace, request)
        : { existed: state.store.remove(keyspace.number, request.key) },
    ),
  increment: (state, request) =>
    writeKey(state, request, ({ number, defaultTtlMs }, entry) => {
      const { key, delta, keepTtl = false } = request;
      const value = counterSum(entry?.value, delta, (why) => new Refusal("NOT_A_COUNTER", why));
      const ttlMs = keepTtl ? request.ttlMs || defaultTtlMs : request.ttlMs;
      const keepsExpiry = ttlMs === 0 || (keepTtl && entry !== undefined);
      const expiresAtMs = keepsExpiry ? entry?.expiresAtMs : state.store.nowMs() + ttlMs;
      state.store.putUntil(number, key, Buffer.from(String(value)), expiresAtMs);
      return { value };
    }),
  // A `ttlMs` of 0 removes the expiry, whatever the keyspace's default is.
  expire: (state, request) =>
    writeKey(state, request, ({ number }, entry) => {
      if (entry !== undefined) state.store.put(number, request.key, entry.value, request.ttlMs);
      return { existed: entry !== undefined };
    }),
  batch,
  compareAndSet,
  txn,
  commit,
  getMany,
  take,
  deleteRange,
  openSnapshot: ({ snapshots }, request) => snapshots.open(request),
  renewSnapshot({ snapshots }, { snapshotId }) {
    snapshots.renew(snapshotId);
    return {};
  },
  releaseSnapshot({ snapshots }, { snapshotId }) {
    snapshots.release(snapshotId);
    return {};
  },
  readSnapshot: ({ snapshots, limits }, request) => snapshots.read(request, limits),
  scanSnapshot: ({ snapshots, limits }, request) => snapshots.scan(request, limits),
  openSession({ store }, { idleTimeoutMs: askedMs }) {
    if (askedMs > MAX_SESSION_IDLE_MS) {
      const problem = `${askedMs} is more than ${MAX_SESSION_IDLE_MS}`;
      throw invalidField("idle_timeout_ms", problem);
    }
    const idleTimeoutMs = Math.max(MIN_SESSION_IDLE_MS, askedMs || DEFAULT_SESSION_IDLE_MS);
    const sessionId = randomBytes(SESSION_ID_BYTES);
    store.sessions.open(sessionId, idleTimeoutMs);
    return { sessionId, idleTimeoutMs };
  },
  closeSession({ store }, { sessionId }) {
    store.sessions.close(sessionId);
    return {};
  },
  listKeyspaces: ({ keyspaces }) => ({ keyspaces: [...keyspaces.list()] }),
  createQuorumKeyspace({ keyspaces }, { keyspace }) {
    const quorum = keyspace?.quorum ?? { r: 0, w: 0, sloppy: false, savedRules: false };
    checkCounts(quorum);
    keyspaces.create(keyspace?.name ?? "", keyspace?.defaultTtlMs ?? 0, quorum);
    return {};
  },
  createKeyspace({ keyspaces }, { keyspace }) {
    keyspaces.create(keyspace?.name ?? "", keyspace?.defaultTtlMs ?? 0);
    return {};
  },
  alterKeyspace({ keyspaces }, request) {
    checkCounts({ r: request.r ?? 0, w: request.w ?? 0 });
    keyspaces.alter(request);
    return {};
  },
  setReplicationFactor(_state, { replicationFactor: factor }) {
    if (factor === 1) return {};
    const message = `a replication factor of ${factor} needs ${factor} active nodes, and the cluster has 1: add nodes first`;
    throw new Refusal("CLUSTER_STATE", message);
  },
  growShards({ store: { shards } }, { count }) {
    if (count === shards.length) return {};
    if (count > shards.length) throw new Refusal("CLUSTER_STATE", NO_SPLITS);
    throw invalidField(
      "count",
      `the cluster has ${shards.length} shards, and shards cannot be merged`,
    );
  },
  setAutoSplit(_state, { enabled }) {
    if (enabled) throw new Refusal("CLUSTER_STATE", NO_SPLITS);
    return {};
  },
  forgetBackups: () => ({}),
  dropKeyspace({ store, keyspaces }, { name }) {
    store.drop(keyspaces.drop(name).number);
    return {};
  },
  getStatus,
  getClusterMap,
  initCluster: ({ clusterId }) => ({ clusterId, serving: true, founders: [], missing: [] }),
  leave({ store }, { nodeId, cancel }) {
    checkNode(nodeId);
    if (cancel) return { replicas: store.shards.length };
    const message = `node ${NODE_ID} is the last active node: add another one first`;
    throw new Refusal("CLUSTER_STATE", message);
  },
  transferLeader({ store }, { shard, nodeId }) {
    checkNode(nodeId);
    if (shard < store.shards.length) return {};
    throw invalidField("shard", `must be from 0 to ${store.shards.length - 1}`);
  },
  setBalancer(state, { paused }) {
    state.isBalancerPaused = paused;
    return {};
  },
};

/** Checks a write of one key, and does it as the next revision of the key's shard. */
function writeKey<Result>(
  { store, keyspaces, limits }: MemoryState,
  request: Part & { readonly keyspace: string; readonly writeId: WriteId | undefined },
  write: (keyspace: MemoryKeyspace, entry: StoredEntry | undefined) => Result,
): Result & ShardRevision {
  const keyspace = keyspaces.get(request.keyspace);
  checkPart(request, limits);
  const shard = store.shardOf(request.key);
  return shard.write(request.writeId, (revision) => {
    const result = write(keyspace, store.table(keyspace.number).get(request.key));
    return { revision, ...result, shard: shard.number };
  });
}

/** In a non-atomic batch, each shard's part is done, or refused, by itself. */
function batch(state: MemoryState, request: BatchRequest): BatchResponse {
  const { store, keyspaces, limits } = state;
  const operations = operationsOf(request.operations, "operations");
  const keyspace = keyspaces.get(request.keyspace);
  const { number, defaultTtlMs, quorum } = keyspace;
  const writes = operations.map(({ value }) => value);
  checkTogether(writes, limits);
  const keys = new Set(quorum && writes.map(({ key }) => toLatin1(key)));
  if (keys.size > 1 && !request.allowNonAtomic) throw needsConsensus("an atomic batch", keyspace);
  const parts = [...partsOf(operations, store)];
  if (parts.length > 1 && !request.allowNonAtomic) {
    return { revisions: commit(state, { ...request, reads: [], ranges: [] }).revisions };
  }
  const revisions = parts.map(([shard, part]) =>
    shard.write(request.writeId, (revision) => {
      for (const { $case, value } of part) {
        if (quorum) writeVersion(state, keyspace, value);
        else if ($case === "delete") store.remove(number, value.key);
        else
          store.put(
            number,
            value.key,
            value.value,
            value.ttlMs || (value.skipDefaultTtl ? 0 : defaultTtlMs),
          );
      }
      return { shard: shard.number, revision: quorum ? 0 : revision };
    }),
  );
  return { revisions: revisions.sort((a, b) => a.shard - b.shard) };
}

function compareAndSet(
  { store, keyspaces, limits }: MemoryState,
  request: CompareAndSetRequest,
): CompareAndSetResponse {
  const { key, update, writeId } = request;
  const keyspace = keyspaces.get(request.keyspace);
  if (update === undefined) throw invalidField("update", "is not set");
  const value = update.$case === "newValue" ? update.value : undefined;
  const { skipDefaultTtl: skippedDefaultTtl } = request;
  const ttlMs = request.ttlMs || (skippedDefaultTtl ? 0 : keyspace.defaultTtlMs);
  checkPart({ key, value, ttlMs: value === undefined ? 0 : ttlMs }, limits);
  const shard = store.shardOf(key);
  const result = shard.write(writeId, (revision) => {
    const current = store.table(keyspace.number).get(key);
    if (!meets(current, request.expected)) return { applied: false as const, current };
    if (value === undefined) store.remove(keyspace.number, key);
    else if (request.keepTtl === true && current !== undefined) {
      store.putUntil(keyspace.number, key, value, current.expiresAtMs);
    } else store.put(keyspace.number, key, value, ttlMs);
    return { applied: true as const, revision };
  });
  const answer = { shard: shard.number, revision: 0, current: undefined };
  if (result.applied) return { ...answer, ...result, skippedDefaultTtl };
  const current = result.current && fromEntry(result.current.key, result.current, store.nowMs());
  return { ...answer, applied: false, current };
}

/** Groups the operations by shard, keeping their order. */
function partsOf(operations: readonly Operation[], store: MemoryStore) {
  const parts = new Map<MemoryShard, Operation[]>();
  for (const operation of operations) {
    const shard = store.shardOf(operation.value.key);
    const part = parts.get(shard);
    if (part === undefined) parts.set(shard, [operation]);
    else part.push(operation);
  }
  return parts;
}

function meets(
  entry: StoredEntry | undefined,
  expected: CompareAndSetRequest["expected"],
): boolean {
  const operator = "equal";
  switch (expected?.$case) {
    case "absent":
      return conditionHolds({ type: "exists", operator, exists: !expected.value }, entry);
    case "revision":
      return conditionHolds({ type: "revision", operator, revision: expected.value }, entry);
    case "value":
      return conditionHolds({ type: "value", operator, value: expected.value }, entry);
    case undefined:
      throw invalidField("expected", "is not set");
  }
}

function checkNode(nodeId: string): void {
  if (nodeId === "" || nodeId === NODE_ID) return;
  const message = `there is no node ${JSON.stringify(nodeId)}`;
  throw new Refusal("NODE_UNKNOWN", message, { node_id: nodeId });
}

/** Validates the read options. They have no effect, since a single node is never stale. */
function checkRead(read: ReadOptions | undefined): void {
  const known: readonly number[] = Object.values(Consistency);
  if (read === undefined || known.includes(read.consistency)) return;
  throw invalidField("read.consistency", `${String(read.consistency)} is not a known value`);
}
