/**
 * Implements the versioned calls on quorum keyspaces. A read returns a key's concurrent values
 * (*siblings*) and a *context*, a token that a later write passes to replace exactly those values. All
 * failures are `KvError`s.
 */

import type { VersionVector } from "@titan/versions";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { checkKey, checkPut, checkValue, type KvLimits } from "../../model/kv/limits.js";
import type { Versions } from "../../model/kv/versions.js";
import type { MapKeyspace, QuorumSettings } from "../../model/map/cluster-map.js";
import type { ShardLayout } from "../../model/map/shard-layout.js";
import { checkScope, Deadline, type RequestScope } from "../../model/request-scope.js";
import { UNCONFIRMED_TIME } from "../../model/time/expiry-clock.js";
import { waitFor } from "../../model/waiting.js";
import type {
  DeleteRequest,
  ListRequest,
  PutRequest,
  VersionedKeys,
  WriteRequest,
  WrittenVersions,
} from "../../routing/quorum-keyspaces.js";
import type { QuorumLevels } from "../../routing/replication.js";
import { behind } from "../../routing/scan-range.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { Contexts } from "./contexts.js";
import { listQuorum } from "./quorum-list.js";
import type { QuorumParts } from "./quorum-parts.js";
import { readQuorum } from "./quorum-reads.js";
import { NO_BYTES, type QuorumRecord, type QuorumValue, valueBytesOf } from "./record-codec.js";
import {
  assertUnexpired,
  expiryTime,
  isSameWrite,
  latestExpiry,
  MAX_QUORUM_VALUE_BYTES,
  visibleValues,
} from "./siblings.js";
import { recordKey, userKeyOf } from "./store-keys.js";
import { checkLevel } from "./tally.js";
import { routeWrite } from "./write-routing.js";

export type { Versions };

const MAX_WRITE_ID_BYTES = 48;
/**
 * The prefix of the write IDs of restored values. Clients may not use it, because a put with such an ID
 * would reveal whether its value equals the restored one.
 */
const RESTORE_ID = Buffer.from("restore ");
const OPEN_WAIT_MS = 100;

/** Whether `stored` comes from the same write. A retry has the same ID but a later expiry time. */
function isCopyOf(stored: QuorumValue, written: QuorumValue): boolean {
  if (stored === written) return true;
  if (written.writeId.length > 0) return isSameWrite(stored, written);
  return (
    stored.expiresAtMs === written.expiresAtMs && Buffer.compare(stored.value, written.value) === 0
  );
}

class KeyVersions implements Versions {
  readonly siblings: readonly QuorumValue[];
  readonly shard: number;
  readonly nowMs: number;
  /** When the last hidden sibling expired, or 0. */
  readonly expiredAtMs: number;
  existed = false;
  hasOthers = false;
  readonly #contexts: Contexts;
  readonly #storeKey: Uint8Array;
  readonly #vector: VersionVector;

  constructor(
    { clusterClock, placement }: QuorumParts,
    contexts: Contexts,
    storeKey: Uint8Array,
    record: QuorumRecord,
  ) {
    this.nowMs = clusterClock.nowMs();
    const reachedMs = expiryTime(clusterClock);
    this.siblings = visibleValues(record, reachedMs);
    this.expiredAtMs = latestExpiry(record, reachedMs);
    this.shard = placement.of(storeKey).shard;
    this.#contexts = contexts;
    this.#storeKey = storeKey;
    this.#vector = record.context;
  }

  get key(): Uint8Array {
    return userKeyOf(this.#storeKey);
  }

  get context(): Uint8Array {
    return this.#contexts.seal(this.#storeKey, this.#vector);
  }
}

export class VersionedCalls implements VersionedKeys {
  readonly #parts: QuorumParts;
  readonly #limits: KvLimits;
  #cachedContexts: Contexts | undefined;

  constructor(parts: QuorumParts, limits: KvLimits) {
    this.#parts = parts;
    this.#limits = { ...limits, valueBytes: Math.min(limits.valueBytes, MAX_QUORUM_VALUE_BYTES) };
  }

  async get(
    keyspace: MapKeyspace,
    key: Uint8Array,
    given: QuorumLevels,
    scope: RequestScope,
  ): Promise<Versions> {
    const parts = this.#parts;
    checkKey(key, this.#limits);
    const levels = this.#levels(keyspace, given);
    const deadline = this.#deadline(scope);
    const storeKey = recordKey(keyspace.number, key);
    const loading = parts.store.isOpen ? parts.store.prefetch(storeKey) : this.#open(deadline);
    if (loading !== undefined) await loading;
    parts.stats.reads += 1;
    try {
      const record = await readQuorum(parts, storeKey, levels, deadline);
      const versions = new KeyVersions(parts, this.#contexts, storeKey, record);
      assertUnexpired(parts.clusterClock, versions.siblings);
      parts.stats.countSiblings(versions.siblings.length);
      const saving = parts.clusterClock.expiry?.remember(versions.expiredAtMs);
      if (saving !== undefined) await saving;
      parts.onRequest?.(versions.shard);
      return versions;
    } catch (error) {
      throw this.#counted(error);
    }
  }

  async put(keyspace: MapKeyspace, request: PutRequest, scope: RequestScope): WrittenVersions {
    const { clusterClock } = this.#parts;
    checkPut(request, this.#limits);
    const { value, writeId = NO_BYTES } = request;
    if (writeId.length > MAX_WRITE_ID_BYTES)
      throw invalidField("quorum.request_id", `has at most ${MAX_WRITE_ID_BYTES} bytes`);
    if (writeId.length > 0 && RESTORE_ID.equals(writeId.subarray(0, RESTORE_ID.length)))
      throw invalidField("quorum.request_id", "is reserved: use random bytes");
    const ttlMs = request.ttlMs > 0 ? request.ttlMs : keyspace.defaultTtlMs;
    if (ttlMs > 0 && request.expiresAtMs === undefined && clusterClock.isGuess) {
      const message = `a write with a time to live needs a deadline, and ${UNCONFIRMED_TIME}`;
      throw new KvError({ code: "QUORUM_UNAVAILABLE", message });
    }
    const writtenAtMs = Math.max(0, clusterClock.nowMs());
    const expiresAtMs = request.expiresAtMs ?? (ttlMs > 0 ? writtenAtMs + ttlMs : undefined);
    return await this.#write(
      keyspace,
      request,
      [{ value, writeId, writtenAtMs, expiresAtMs }],
      scope,
    );
  }

  delete(keyspace: MapKeyspace, request: DeleteRequest, scope: RequestScope): WrittenVersions {
    return this.#write(keyspace, request, [], scope);
  }

  async restore(
    keyspace: MapKeyspace,
    key: Uint8Array,
    values: readonly Omit<QuorumValue, "writeId">[],
    scope: RequestScope,
    how: Pick<WriteRequest, "context" | "admittedAt"> = {},
  ): Promise<void> {
    for (const { value } of values) checkValue(value, this.#limits);
    const siblings = values
      .map((value, at) => ({
        ...value,
        writeId: Buffer.concat([RESTORE_ID, Buffer.from(String(at))]),
      }))
      .reverse();
    await this.#write(keyspace, { key, ...how }, siblings, scope);
  }

  async list(
    keyspace: MapKeyspace,
    request: ListRequest,
    scope: RequestScope,
  ): Promise<{ entries: Versions[]; isMore: boolean; nowMs: number }> {
    const parts = this.#parts;
    const { page, shard, shardCount = parts.placement.table.count } = request;
    const levels = this.#levels(keyspace, request);
    const shardsOf = (layout: ShardLayout): readonly number[] =>
      shard === undefined ? layout.order : [shard, ...layout.descendantsOf(shard, shardCount - 1)];
    const nowMs = parts.clusterClock.nowMs();
    const entries: Versions[] = [];
    let bytes = 0;
    let expiredAtMs = 0;
    let isFull = false;
    let range: ShardRange | undefined = request.range;
    while (range !== undefined && entries.length === 0 && !isFull) {
      const { records, through } = await listQuorum(
        parts,
        { range, page, pages: request.pages, onForked: request.onForked },
        shardsOf,
        levels,
        this.#deadline(scope),
      );
      for (const { key, record } of records) {
        const versions = new KeyVersions(
          parts,
          this.#contexts,
          recordKey(keyspace.number, key),
          record,
        );
        expiredAtMs = Math.max(expiredAtMs, versions.expiredAtMs);
        if (versions.siblings.length === 0) continue;
        isFull = entries.length >= page.maxKeys || bytes >= page.maxBytes;
        if (isFull) break;
        if (request.isForDeletion !== true) assertUnexpired(parts.clusterClock, versions.siblings);
        entries.push(versions);
        bytes += key.length + valueBytesOf(record);
      }
      range = through && behind(range, through);
      // A long run of local tombstones would otherwise block the event loop.
      if (entries.length === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await parts.clusterClock.expiry?.remember(expiredAtMs);
    return { entries, isMore: isFull || range !== undefined, nowMs };
  }

  async #write(
    keyspace: MapKeyspace,
    request: WriteRequest,
    values: readonly QuorumValue[],
    scope: RequestScope,
  ): WrittenVersions {
    const parts = this.#parts;
    checkKey(request.key, this.#limits);
    const levels = this.#levels(keyspace, request);
    const deadline = this.#deadline(scope);
    const storeKey = recordKey(keyspace.number, request.key);
    const seen = request.context && this.#contexts.open(storeKey, request.context);
    const loading = parts.store.isOpen ? parts.store.prefetch(storeKey) : this.#open(deadline);
    if (loading !== undefined) await loading;
    parts.stats.writes += 1;
    try {
      const { record, existed } = await routeWrite(
        parts,
        { storeKey, seen, values, levels, admittedAt: request.admittedAt },
        deadline,
      );
      const versions = new KeyVersions(parts, this.#contexts, storeKey, record);
      versions.existed = existed;
      versions.hasOthers =
        versions.siblings.length > values.length ||
        !versions.siblings.every((one) => values.some((own) => isCopyOf(one, own)));
      parts.onRequest?.(versions.shard);
      return versions;
    } catch (error) {
      throw this.#counted(error);
    }
  }

  get #contexts(): Contexts {
    const secret = this.#parts.map.current.quorumSecret;
    if (secret === undefined)
      throw new Error("assertion: a map with a quorum keyspace has a secret");
    this.#cachedContexts ??= new Contexts(secret);
    return this.#cachedContexts;
  }

  #levels({ name, quorum }: MapKeyspace, given: QuorumLevels): QuorumSettings {
    if (quorum === undefined) {
      const message = `keyspace ${name} is replicated by Raft: quorums, siblings and contexts need a quorum keyspace`;
      throw new KvError({ code: "NOT_QUORUM_KEYSPACE", message, metadata: { keyspace: name } });
    }
    const { r = quorum.r, w = quorum.w } = given;
    const { replicationFactor } = this.#parts.map.current;
    // Check only the request's own levels. A backup sets the keyspace's level above the replication
    // factor while that factor is being lowered.
    if (given.r !== undefined) checkLevel("r", r, replicationFactor);
    if (given.w !== undefined) checkLevel("w", w, replicationFactor);
    return { r, w, sloppy: quorum.sloppy };
  }

  #deadline(scope: RequestScope): Deadline {
    checkScope(scope);
    return new Deadline(this.#parts.clock, scope);
  }

  /** Waits briefly for the local store. Without it, the other holders can still form a quorum. */
  #open(deadline: Deadline): Promise<void> {
    const { clock, store } = this.#parts;
    return waitFor(clock, Math.min(deadline.leftMs, OPEN_WAIT_MS), undefined, (wake) => {
      store.open().then(wake, wake);
    });
  }

  #counted(error: unknown): unknown {
    if (error instanceof KvError && (error.code === "TIMED_OUT" || "required" in error.metadata)) {
      this.#parts.stats.failedQuorums += 1;
    }
    return error;
  }
}
