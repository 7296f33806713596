/** Replicates a keyspace through the Raft groups of its shards, on this node or on peers. */

import { addTo } from "../model/collections.js";
import { type KvLimits, MAX_TAKE_BYTES } from "../model/kv/limits.js";
import type { WriteOperation } from "../model/kv/requests.js";
import { FEATURE_LEVELS } from "../model/map/feature-level.js";
import { levelOf } from "../shard/commands/key-writes.js";
import type { ShardTake } from "../shard/commands/range-commands.js";
import type { RoutingDeps } from "./attempts.js";
import { afterDeleting, Coordinator, settle, settleParts } from "./coordinator.js";
import { raftReads } from "./raft-reads.js";
import type { RangeDeletion, Replication, WriteCall } from "./replication.js";
import { encodeCursor, toShardRange } from "./scan-range.js";
import { runTake } from "./take.js";
import { Transactions, type TransactionsDeps } from "./transactions/transactions.js";
import { HistoryFeeds } from "./watch/history-feed.js";
import { HistoryReader } from "./watch/history-reader.js";
import { ShardWatch } from "./watch/watch.js";

type RaftReplicationDeps = RoutingDeps & TransactionsDeps;

const NOTHING = new Uint8Array(0);

export function raftReplication(deps: RaftReplicationDeps, kvLimits: KvLimits): Replication {
  const { table, requests, features, clock } = deps;
  const reader = new HistoryReader(deps);
  const watches = { reader, feeds: new HistoryFeeds(reader), clock };
  const transactions = new Transactions(deps, kvLimits.responseBytes);
  return {
    ...raftReads(deps, kvLimits),
    commit: (request, call) => transactions.commit(request, call),
    getMany: (keyspace, request, limits) => transactions.getMany(keyspace, request, limits),
    watch: (request) => new ShardWatch(watches, request, table),
    write: (body, call) => requests.write(table.shardOf(body.key), body, call.writeId, call.limits),

    async txn(body, call) {
      const keys = [...body.compares, ...body.then, ...body.otherwise].map(({ key }) => key);
      const shards = new Set(keys.map((key) => table.shardOf(key)));
      if (shards.size > 1) return transactions.txn(body, call);
      const [shard = 0] = shards;
      const level = levelOf(body);
      const limits = features.has(level)
        ? call.limits
        : await features.require(level, "a JSON comparison", call.limits);
      return requests.write(shard, body, call.writeId, limits);
    },

    async batch(operations, allowNonAtomic, call) {
      const { keyspace, writeId, limits } = call;
      const parts = new Map<number, WriteOperation[]>();
      for (const operation of operations) addTo(parts, table.shardOf(operation.key), operation);
      if (parts.size > 1 && !allowNonAtomic) return transactions.batch(operations, call);
      const writes = [...parts].map(([shard, part]) => {
        const body = { type: "batch", keyspace: keyspace.number, operations: part } as const;
        const done = requests.write(shard, body, writeId, limits).then(({ revision }) => revision);
        return { shard, done };
      });
      const [only] = writes;
      if (only === undefined || writes.length > 1) return settleParts(writes);
      return [{ shard: only.shard, revision: await only.done }];
    },

    async take(request, call) {
      const range = toShardRange({ ...request, keyspace: call.keyspace.number, cursor: NOTHING });
      const limits = await features.require(FEATURE_LEVELS.expireAndTake, "take", call.limits);
      if (range === undefined) return [];
      const take: ShardTake = {
        type: "take",
        range,
        limit: Math.max(1, request.limit),
        maxBytes: Math.min(MAX_TAKE_BYTES, kvLimits.responseBytes),
        holdMs: request.holdMs,
        phase: "whole",
        plan: [],
        stopsAtLock: features.has(FEATURE_LEVELS.corrections),
      };
      const coordinator = new Coordinator(requests, clock, { ...call, limits });
      return runTake(coordinator, take, table.shardsOf(request));
    },

    deleteRange: (request, call) => deleteRange(deps, request, call),
  };
}

async function deleteRange(deps: RaftReplicationDeps, request: RangeDeletion, call: WriteCall) {
  const { table, features, requests } = deps;
  const range = toShardRange({ ...request, keyspace: call.keyspace.number, reverse: false });
  const limits = await features.require(FEATURE_LEVELS.expireAndTake, "deleteRange", call.limits);
  if (range === undefined) return { deleted: 0, cursor: NOTHING };
  const body = { type: "delete-range", range } as const;
  const { answers, failures } = await settle(
    table.shardsOf(request).map((shard) => requests.write(shard, body, undefined, limits)),
  );
  const deleted = answers.reduce((sum, answer) => sum + answer.deleted, 0);
  const [failure] = failures;
  if (failure !== undefined) throw afterDeleting(deleted, failure);
  const [lowest] = answers
    .map(({ resumeAfter }) => resumeAfter)
    .filter((key) => key.length > 0)
    .sort((a, b) => Buffer.compare(a, b));
  return { deleted, cursor: lowest === undefined ? NOTHING : encodeCursor(lowest, false) };
}
