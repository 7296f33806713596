/**
 * The bytes of commands, results and peer calls, and the refusals of damaged ones, which shards
 * store. `golden/layouts.json` was recorded from the hand-written codecs. Never change an entry.
 */

import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { KvError } from "../src/model/kv/kv-error.js";
import { toRevision } from "../src/model/kv/requests.js";
import { decode, decodeStart, encode } from "../src/model/layout.js";
import { decodeError, encodeError } from "../src/peer/peer-record.js";
import { WRITE_REQUEST } from "../src/quorum/replication/write-routing.js";
import * as peer from "../src/routing/peer-bodies.js";
import { decodeMemo, encodeMemo } from "../src/routing/transactions/votes.js";
import * as codec from "../src/shard/commands/command-codec.js";
import { KEY_WRITES } from "../src/shard/commands/key-writes.js";
import { SESSION } from "../src/shard/commands/session-table.js";
import { encodeHead, readShardHead } from "../src/shard/state/system-keys.js";
import { VOTE } from "../src/shard/transaction-types.js";

const UNSPLIT = { count: 4, foundingCount: 4 };
const GOLDEN = JSON.parse(
  readFileSync(new URL("golden/layouts.json", import.meta.url), "utf8"),
) as Record<string, unknown>;

const [key, value, id] = [Buffer.from("key"), Buffer.from("value"), Buffer.from("id")];
const [keyspace, revision, nowMs, ttlMs] = [258, toRevision(300), 70_000, 5];
const entry = { value, revision, expiresAtMs: 9 };
const entries = [{ key, ...entry }];
const range = { keyspace, from: key, afterFrom: true, to: value, reverse: false };
const put = { type: "put", key, value, ttlMs } as const;
const txn = {
  keyspace,
  responseBytes: 1000,
  compares: [
    { type: "value", operator: "equal", key, value },
    { type: "value", operator: "not-equal", key, value, json: true },
    { type: "revision", operator: "less", key, revision },
    { type: "exists", operator: "greater", key, exists: true },
  ],
  then: [put, { ...put, keepTtl: true }],
  otherwise: [
    { type: "delete", key },
    { type: "get", key },
  ],
} as const;
const part = { ...txn, ranges: [{ from: key, to: value, entries: [{ key, revision }] }] };
const results = [
  { type: "put" },
  { type: "delete", existed: true },
  { type: "get", entry },
] as const;
const vote = {
  failedKeys: [key],
  ifTrue: { bytes: 7, results },
  ifFalse: { bytes: 8, results: [] },
  revision,
  nowMs,
};
const stage = { phase: "share", plan: [{ shard: 1, limit: 2, maxBytes: 3 }] } as const;
const swap = { type: "compare-and-set", keyspace, key, newValue: value, ttlMs } as const;
const ticket = { shard: 2, ticket: 3, finishedThrough: 4 };
const failure = {
  code: "NOT_LEADER",
  message: "no",
  outcome: "unknown",
  metadata: { leader: "2" },
} as const;

const BODIES: codec.CommandBody[] = [
  { ...put, keyspace },
  { type: "delete", keyspace, key },
  { type: "batch", keyspace, operations: [put, { type: "delete", key }] },
  { ...swap, expected: { type: "value", value }, keepTtl: true },
  { ...swap, expected: { type: "revision", revision }, keepTtl: false },
  { ...swap, expected: { type: "absent", absent: true }, newValue: undefined },
  { type: "increment", keyspace, key, delta: -200, ttlMs, keepTtl: true },
  { type: "txn", ...txn },
  {
    type: "txn",
    ...txn,
    compares: [undefined, { revision, holds: true }].map((known) => ({
      ...txn.compares[1],
      exact: true,
      parseBytes: 1000,
      deferrable: true,
      roundsFractions: true,
      known,
    })),
  },
  { type: "set-ttl", keyspace, key, ttlMs },
  {
    type: "restore-write",
    at: { restoreId: "r", run: 1, step: 2 },
    keyspace,
    onlyAbsent: true,
    operations: [
      { type: "put", key, value, expiresAtMs: 9 },
      { type: "delete", key },
    ],
  },
  { type: "take", range, limit: 4, maxBytes: 5, holdMs: 6, ...stage, stopsAtLock: true },
  { type: "delete-range", range },
  { type: "prepare", id, home: 1, mayWait: true, skipIfFalse: false, patienceMs: 2.5, ...part },
  {
    type: "decide",
    id,
    participants: [ticket],
    others: { hold: true, bytesIfTrue: 5, bytesIfFalse: 6 },
    memo: value,
    ...part,
    credit: { keys: -1, bytes: 2 },
  },
  { type: "finish", parts: [{ ticket: 3, verdict: "otherwise" }], isRecorded: true },
  { type: "resolve", parts: [ticket] },
  { type: "gate", id, closeMs: 2.5 },
  { type: "backup-cut", id, commits: [1, 200] },
  { type: "expire" },
  { type: "drop-keyspace", keyspace },
  { type: "open-session", sessionId: id, idleTimeoutMs: 500 },
  { type: "close-session", sessionId: id },
  { type: "checksum" },
  { type: "raise-revision", floor: 500 },
];

const RESULTS: codec.ShardResult[] = [
  { type: "refused", ...failure },
  { type: "put", revision },
  { type: "delete", existed: true, revision },
  { type: "batch", revision },
  { type: "compare-and-set", nowMs, applied: true, revision },
  { type: "compare-and-set", nowMs, applied: false, current: entry },
  { type: "increment", value: -200, revision },
  { type: "txn", succeeded: true, revision, nowMs, results },
  { type: "set-ttl", existed: false, revision },
  { type: "restore-write", kept: 2 },
  { type: "take", ...stage, nowMs, isUnfinished: true, isRepeated: false, entries },
  { type: "delete-range", deleted: 2, resumeAfter: key },
  { type: "prepare", status: "voted", ...ticket, vote },
  { type: "prepare", status: "locked" },
  { type: "prepare", status: "gated" },
  { type: "decide", status: "aborted" },
  { type: "decide", status: "committed", id, succeeded: false, ...vote, results, memo: value },
  { type: "finish", applied: 1, revision },
  { type: "resolve", verdicts: ["abort", "then", "otherwise", "forgotten"] },
  { type: "gate", prepared: 1, lastCommit: 2 },
  { type: "backup-cut", commits: [1, 200] },
  { type: "expire", isMore: true },
  { type: "drop-keyspace", isMore: false },
  { type: "open-session" },
  { type: "close-session" },
  { type: "checksum", revision },
  { type: "raise-revision" },
];

type Case = readonly [name: string, bytes: Uint8Array, read: (bytes: Uint8Array) => unknown];

const page = { maxKeys: 1, maxBytes: 2, keysOnly: true, freeOnly: true, stopsAtLock: true };
const freshness = { type: "stale", maxStalenessMs: 3, atLeast: 4 } as const;
const changes = [{ kind: "expire", keyspace, key, ...entry }] as const;
const head = { index: 300, nowMs, expiring: 2 };
const readHead = (bytes: Uint8Array) => readShardHead({ getSync: () => bytes });
const quorumWrite = {
  storeKey: key,
  levels: { r: "all", w: 2, sloppy: true },
  seen: new Map([["1.a", 200]]),
  values: [{ value, writeId: id, writtenAtMs: nowMs, expiresAtMs: 9 }],
} as const;
const session = { idleTimeoutMs: 500, usedIndex: 300, usedAtMs: nowMs, acknowledgedBelow: 4 };
const CASES: Case[] = [
  ...BODIES.map(
    (body): Case => [
      `command ${body.type}`,
      codec.encodeCommand({ body, atMs: nowMs, writeId: undefined }),
      codec.decodeCommand,
    ],
  ),
  ...RESULTS.map(
    (one): Case => [`result ${one.type}`, codec.encodeResult(one), codec.decodeResult],
  ),
  [
    "scan",
    peer.SCAN.request.encode({ shard: 1, range, page, freshness }),
    peer.SCAN.request.decode,
  ],
  [
    "page",
    peer.SCAN.answer.encode({ nowMs, shardRevision: revision, isMore: true, entries }),
    peer.SCAN.answer.decode,
  ],
  [
    "changes",
    peer.CHANGES.request.encode({ shard: 1, from: "now", waitMs: 2.5, range }),
    peer.CHANGES.request.decode,
  ],
  [
    "history",
    peer.CHANGES.answer.encode({ type: "changes", progress: 400, changes }),
    peer.CHANGES.answer.decode,
  ],
  [
    "history",
    peer.CHANGES.answer.encode({ type: "compacted", oldest: 400 }),
    peer.CHANGES.answer.decode,
  ],
  [
    "part",
    encode(peer.PART_CALL, { shard: 1, revision, part }),
    (bytes) => decode(peer.PART_CALL, bytes),
  ],
  ["vote", encode(VOTE, vote), (bytes) => decode(VOTE, bytes)],
  ["memo", encodeMemo([{ ...ticket, vote }], true, UNSPLIT), decodeMemo],
  ["memo", encodeMemo([{ ...ticket, vote }], false, UNSPLIT), decodeMemo],
  ["error", encodeError(new KvError(failure)), decodeError],
  ["head", encodeHead(head), readHead],
  ["head", encodeHead({ ...head, revisionOffset: 500 }), readHead],
  [
    "quorum write",
    encode(WRITE_REQUEST, quorumWrite),
    (bytes) => decodeStart(WRITE_REQUEST, bytes),
  ],
  ["session", encode(SESSION, session), (bytes) => decodeStart(SESSION, bytes)],
];

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** What reading gives, as text that does not depend on the order of properties. */
function outcomeOf(read: Case[2], bytes: Uint8Array): string {
  const sorted = (_name: string, one: unknown): unknown => {
    if (one instanceof Uint8Array) return hex(one);
    if (typeof one !== "object" || one === null) return one;
    return Object.fromEntries(Object.entries(one).sort(([a], [b]) => (a < b ? -1 : 1)));
  };
  try {
    return JSON.stringify(read(bytes), sorted);
  } catch (error) {
    return String(error);
  }
}

/** The bytes themselves, each prefix, and each with one byte changed or added. */
function variantsOf(bytes: Uint8Array): Uint8Array[] {
  const longer = Uint8Array.of(...bytes, 0);
  return Array.from(longer).flatMap((_, at) => [
    longer.subarray(0, at),
    ...[0, 9, 0xff].map((byte) =>
      longer.with(at, byte).subarray(0, Math.max(at + 1, bytes.length)),
    ),
  ]);
}

test.each(CASES)("the encoding and validation of %s are unchanged", (name, bytes, read) => {
  const outcomes = variantsOf(bytes).map((variant) => outcomeOf(read, variant));
  const label = `${name} ${hex(bytes)}`;
  const digest = hash("sha256", outcomes.join("\n")).slice(0, 16);
  expect(digest, `"${label}": "${digest}"`).toBe(GOLDEN[label]);
});

test.each(Object.keys(KEY_WRITES))(
  "the write %s has a sample body and result in this file",
  (type) => {
    expect(BODIES.map((body) => body.type)).toContain(type);
    expect(RESULTS.map((result) => result.type)).toContain(type);
  },
);
