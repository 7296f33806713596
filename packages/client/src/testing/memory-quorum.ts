/**
 * The quorum keyspaces of a test server. They behave like three replicas that are always in sync,
 * so a context is just the shard's revision at the time of the read.
 */

import { createHash } from "node:crypto";
import {
  Consistency,
  type DeleteRequest,
  type GetRequest,
  type KeyValue,
  type PutRequest,
  type QuorumOptions,
  type Versions,
} from "@titan/proto";
import { NO_BYTES, toLatin1 } from "../model/keys.js";
import type { TestMethod } from "./fault-plan.js";
import type { StoredSibling } from "./key-table.js";
import type { MemoryKeyspace } from "./memory-keyspaces.js";
import type { MemoryState, MemoryStore } from "./memory-store.js";
import { invalidField, Refusal } from "./refusal.js";

const REPLICAS = 3;
const MAX_SIBLINGS = 64;
const REVISION_BYTES = 6;
const SERVED: readonly TestMethod[] = ["get", "put", "delete", "batch", "scan", "deleteRange"];

export function checkCounts(counts: Pick<QuorumOptions, "r" | "w">): void {
  for (const name of ["r", "w"] as const) {
    if (counts[name] <= REPLICAS) continue;
    throw invalidField(name, `${counts[name]} is more than the replication factor, ${REPLICAS}`);
  }
}

/** Refuses a call on keys that its kind of keyspace does not serve. */
export function checkKind({ keyspaces }: MemoryState, method: TestMethod, request: object): void {
  const { keyspace, quorum, read, writeId } = request as GetRequest & PutRequest;
  const found = keyspaces.get(keyspace);
  if (found.quorum === undefined) {
    if (quorum === undefined) return;
    const message = `keyspace ${found.name} is a Raft keyspace, and takes no quorum options`;
    throw new Refusal("NOT_QUORUM_KEYSPACE", message, { keyspace: found.name });
  }
  if (!SERVED.includes(method)) throw needsConsensus(method, found);
  if (writeId !== undefined) throw needsConsensus("a write in a session", found);
  if (read && (read.consistency === Consistency.LINEARIZABLE || read.maxStalenessMs > 0)) {
    throw needsConsensus("a read with guaranteed freshness", found);
  }
  if (quorum !== undefined) checkCounts(quorum);
}

export function needsConsensus(what: string, { name }: MemoryKeyspace): Refusal {
  const message = `${what} needs consensus, and ${name} is a quorum keyspace`;
  return new Refusal("NEEDS_CONSENSUS", message, { keyspace: name });
}

export function readVersions(
  store: MemoryStore,
  keyspace: number,
  key: Uint8Array,
  quorum: QuorumOptions | undefined,
): KeyValue & { readonly versions: Versions } {
  const siblings = liveSiblings(store, keyspace, key).map(
    ({ value, writtenAtMs, expiresAtMs }) => ({
      value,
      writtenAtMs,
      expiresAtMs,
      ttlMs: expiresAtMs === undefined ? undefined : expiresAtMs - store.nowMs(),
    }),
  );
  const entry = {
    key,
    value: siblings[0]?.value ?? NO_BYTES,
    ttlMs: siblings[0]?.ttlMs,
    revision: 0,
  };
  const count = siblings.length;
  if (quorum?.siblings !== true) return { ...entry, versions: { count, siblings: [] } };
  const context = contextOf(keyspace, key, store.shardOf(key).revision);
  return { ...entry, value: NO_BYTES, versions: { count, siblings, context } };
}

/** Does a put, or a delete if there is no value, as the current revision of the key's shard. */
export function writeVersion(
  { store, clock }: MemoryState,
  { number, defaultTtlMs }: MemoryKeyspace,
  request: Pick<DeleteRequest, "key"> & Partial<PutRequest>,
): { readonly existed: boolean; readonly revision: number; readonly versions: Versions } {
  const { key, value, quorum } = request;
  const { revision } = store.shardOf(key);
  const seen = quorum?.context ? revisionOf(number, key, quorum.context) : revision;
  const requestId = toLatin1(quorum?.requestId ?? NO_BYTES);
  const before = liveSiblings(store, number, key);
  const siblings = before.filter(
    (one) => one.revision > seen && (requestId === "" || one.requestId !== requestId),
  );
  const others = siblings.length;
  if (value !== undefined) {
    if (others >= MAX_SIBLINGS) {
      const message = `the key has ${others} siblings: read it, and write with its context`;
      throw new Refusal("TOO_MANY_SIBLINGS", message);
    }
    const ttlMs = request.ttlMs || defaultTtlMs;
    const expiresAtMs = ttlMs > 0 ? quorum?.expiresAtMs || store.nowMs() + ttlMs : undefined;
    const writtenAtMs = Math.floor(clock.wallMs?.() ?? store.nowMs());
    siblings.unshift({ value, revision, requestId, writtenAtMs, expiresAtMs });
  }
  const lastMs = Math.max(...siblings.map(({ expiresAtMs }) => expiresAtMs ?? Infinity));
  if (siblings[0] === undefined) store.remove(number, key);
  else
    store.putUntil(
      number,
      key,
      siblings[0].value,
      lastMs < Infinity ? lastMs : undefined,
      siblings,
    );
  const context = quorum?.siblings && others === 0 ? contextOf(number, key, revision) : undefined;
  const versions = { count: siblings.length, siblings: [], context };
  return { existed: before.length > 0, revision: 0, versions };
}

function liveSiblings(store: MemoryStore, keyspace: number, key: Uint8Array): StoredSibling[] {
  const siblings = store.table(keyspace).get(key)?.siblings ?? [];
  return siblings.filter(({ expiresAtMs = Infinity }) => expiresAtMs > store.nowMs());
}

function contextOf(keyspace: number, key: Uint8Array, revision: number): Buffer {
  const context = createHash("sha256").update(`${keyspace} ${revision} `).update(key).digest();
  context.writeUIntBE(revision, 0, REVISION_BYTES);
  return context;
}

function revisionOf(keyspace: number, key: Uint8Array, context: Uint8Array): number {
  if (context.length === 0) return 0;
  const revision = Buffer.concat([context], REVISION_BYTES).readUIntBE(0, REVISION_BYTES);
  if (contextOf(keyspace, key, revision).equals(context)) return revision;
  throw new Refusal("CONTEXT_INVALID", "the context is damaged, or is of another key or keyspace");
}
