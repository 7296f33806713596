/**
 * Sends the puts of `putMany` in batches, each with the keys of one shard, which then logs one
 * command for them. After a refused batch the remaining puts are sent singly, so the limits of
 * batches do not apply, and an error is that of the put which caused it.
 */

import type { BatchRequest, PutRequest } from "@titan/proto";
import { wholeMs } from "../model/call-scope.js";
import { isClientError } from "../model/errors.js";
import type { CallOptions } from "../model/requests.js";
import type { Caller } from "./caller.js";
import { forMany, Writes } from "./many.js";

type Group = readonly PutRequest[];

/** A batch of this size still fits a pipeline. */
const BATCH = { bytes: 60 * 1024, puts: 256, bytesPerPut: 32 };
/** This many batches may be in flight, even if they have more puts than `maxConcurrentCalls`. */
const BATCHES_AT_ONCE = 32;
/** Refusals that may concern only one put of a batch, or the batch as such. */
const REFUSALS: ReadonlySet<string> = new Set([
  "CLIENT_INVALID_ARGUMENT",
  "CLIENT_PERMISSION_DENIED",
  "CLIENT_RESOURCE_EXHAUSTED",
  "CLIENT_UNIMPLEMENTED",
]);

/** The puts share a keyspace. A failure is `"not-applied"` only if that is true of every put. */
export async function putAll(
  caller: Caller,
  puts: Group,
  { retryUnknown, ...options }: CallOptions & { retryUnknown?: boolean | undefined },
): Promise<void> {
  const { clock } = caller.context;
  const { timeoutMs, maxConcurrentCalls } = caller.options;
  const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? timeoutMs);
  const rest = (): CallOptions => ({
    ...options,
    timeoutMs: wholeMs(deadlineMs - clock.monotonicMs()),
  });
  const policy = { writes: true, retryUnknown: retryUnknown === true, isOnOneShard: true };
  const writes = new Writes();
  const refused: Group[] = [];
  const sendOne = (put: PutRequest, one: CallOptions): Promise<unknown> =>
    writes.track(caller.call("put", put, one, policy));
  const sendGroup = async (group: Group, one: CallOptions): Promise<unknown> => {
    if (refused.length > 0) return refused.push(group);
    if (group.length === 1) return sendOne(group[0] as PutRequest, one);
    try {
      return await writes.track(caller.call("batch", batchOf(group), one, policy));
    } catch (error) {
      const isRefused = isClientError(error) && error.outcome === "not-applied";
      if (!isRefused || !REFUSALS.has(error.code)) throw error;
      return refused.push(group);
    }
  };
  try {
    let others = puts;
    if (mayBatch(caller, puts[0])) caller.checkCallable({ timeoutMs: options.timeoutMs });
    else {
      // A new client learns the shards while it sends its first puts.
      const later: PutRequest[] = [];
      const sendOrKeep = async (put: PutRequest, one: CallOptions): Promise<unknown> =>
        mayBatch(caller, put) ? later.push(put) : sendOne(put, one);
      await forMany(caller, puts, sendOrKeep, options);
      if (later.length === 0) return;
      others = later;
    }
    const groups = groupsOf(caller, others);
    const width = Math.max(BATCHES_AT_ONCE, (maxConcurrentCalls * groups.length) / others.length);
    await forMany(caller, groups, sendGroup, rest(), Math.floor(width));
    if (refused.length > 0) await forMany(caller, refused.flat(), sendOne, rest());
  } catch (error) {
    throw writes.failure(error);
  }
}

/** Interceptors expect to see each put with its key. */
function mayBatch(caller: Caller, put: PutRequest | undefined): boolean {
  if (put === undefined || caller.options.interceptors.length > 0) return false;
  return caller.context.routes.combinesPuts && caller.isKnownAsRaft(put);
}

/** The groups come in the order of their first puts, so all shards have work at once. */
function groupsOf({ context, options }: Caller, puts: Group): Group[] {
  const maxBytes = Math.min(BATCH.bytes, options.maxMessageBytes / 2);
  const groups: Group[] = [];
  const open = new Map<number, { readonly puts: PutRequest[]; bytes: number }>();
  for (const put of puts) {
    const shard = context.routes.shardOf(put.key);
    const bytes = BATCH.bytesPerPut + put.key.length + put.value.length;
    let group = open.get(shard);
    if (group === undefined || group.bytes + bytes > maxBytes || group.puts.length >= BATCH.puts) {
      group = { puts: [], bytes: 0 };
      open.set(shard, group);
      groups.push(group.puts);
    }
    group.puts.push(put);
    group.bytes += bytes;
  }
  return groups;
}

/** If the shard has split meanwhile, the server divides the batch, without a transaction. */
function batchOf(group: Group): BatchRequest {
  return {
    operations: group.map((value) => ({ operation: { $case: "put", value } })),
    keyspace: (group[0] as PutRequest).keyspace,
    writeId: undefined,
    allowNonAtomic: true,
  };
}
