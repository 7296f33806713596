/** Builds the commands of transactions on keyspace 1. */

import assert from "node:assert/strict";
import type { Compare, TxnOperation } from "../../src/model/kv/requests.js";
import type { ShardAnswer } from "../../src/shard/commands/command-codec.js";
import type { ShardRange } from "../../src/shard/shard-replica.js";
import type {
  Decide,
  Finish,
  Part,
  PartRange,
  Prepare,
  Verdict,
} from "../../src/shard/transaction-types.js";

let attempts = 0;

export const put = (key: string, value: string, ttlMs = 0) =>
  ({ type: "put", keyspace: 1, key: Buffer.from(key), value: Buffer.from(value), ttlMs }) as const;
export const remove = (key: string) =>
  ({ type: "delete", keyspace: 1, key: Buffer.from(key) }) as const;
export const get = (key: string): TxnOperation => ({ type: "get", key: Buffer.from(key) });

export function hasRevision(key: string, revision: number): Compare {
  return { type: "revision", operator: "equal", key: Buffer.from(key), revision };
}

export function range(
  from: string,
  to: string,
  keys: Record<string, number> = {},
): PartRange & ShardRange {
  const entries = Object.entries(keys).map(([key, revision]) => ({
    key: Buffer.from(key),
    revision,
  }));
  return {
    keyspace: 1,
    from: Buffer.from(from),
    to: Buffer.from(to),
    afterFrom: false,
    reverse: false,
    entries,
  };
}

export function part(then: readonly TxnOperation[], more: Partial<Part> = {}): Part {
  return {
    keyspace: 1,
    responseBytes: 4096,
    compares: [],
    ranges: [],
    then,
    otherwise: [],
    ...more,
  };
}

export function prepare(then: readonly TxnOperation[], more: Partial<Prepare> = {}): Prepare {
  const fields = { id: newId(), home: 9, mayWait: true, skipIfFalse: false, patienceMs: 1000 };
  return { type: "prepare", ...fields, ...part(then), ...more };
}

export function decide(then: readonly TxnOperation[], more: Partial<Decide> = {}): Decide {
  const others = { hold: true, bytesIfTrue: 0, bytesIfFalse: 0 };
  const fields = { id: newId(), participants: [], others, memo: Buffer.alloc(0) };
  return { type: "decide", ...fields, ...part(then), ...more };
}

export function finish(prepared: ShardAnswer, verdict: Verdict = "then"): Finish {
  assert(prepared.type === "prepare" && prepared.status === "voted");
  return { type: "finish", parts: [{ ticket: prepared.ticket, verdict }] };
}

function newId(): Uint8Array {
  attempts += 1;
  return Buffer.from(String(attempts));
}
