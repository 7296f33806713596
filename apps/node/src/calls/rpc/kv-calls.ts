/** Serves the calls on keys that have one request and one answer, alone or in a pipeline. */

import { fromEntry, fromRead } from "@titan/kv-common";
import type {
  CommitRequest,
  CompareAndSetRequest,
  GetResponse,
  KeyRange,
  PipelineAnswer,
  PutRequest,
  SERVICES,
  TxnRequest,
} from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { ClusterTime } from "../../model/time/cluster-clock.js";
import type { WriteCall } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";
import { answerSizeOf } from "./response-sizes.js";
import type { RequestOf, ResponseOf } from "./calls.js";
import {
  checkSessionId,
  fromTxnAnswer,
  toBounds,
  toCommit,
  toCompareAndSet,
  toTxn,
  toWriteId,
  toWriteOperation,
} from "./kv-codec.js";
import { quorumDelete, quorumPut } from "./quorum-calls.js";
import { fromQuorumRead, needsRaft, toKeyspaceLevel, toLevels } from "./quorum-codec.js";
import { firstPage } from "./scan-pages.js";

/** The way to the shards, once the node is part of a cluster. */
export interface Shards {
  readonly router: Router;
  readonly clusterClock: Pick<ClusterTime, "nowMs">;
}

/** How a call is served. It fails with a `KvError`. */
export interface KvCall<Request, Response> {
  readonly kind: "read" | "write";
  /** Bytes that the request holds while it is in flight. */
  weigh(request: Request): number;
  serve(request: Request, limits: RequestScope): Promise<Response>;
}

/** A service that is added to the contract counts as one on keys until it is named here. */
type KeyServices = Omit<
  typeof SERVICES,
  | "access"
  | "alter"
  | "backup"
  | "cluster"
  | "feed"
  | "monitoring"
  | "pipeline"
  | "quorum"
  | "quota"
  | "snapshot"
  | "rescue"
  | "restore"
  | "standby"
>;
type MethodsOf<Service> = Service extends { readonly methods: infer All } ? keyof All : never;
export type KvMethod = Exclude<
  MethodsOf<KeyServices[keyof KeyServices]>,
  "scan" | "watch" | "watchMany"
>;
type Call<Name extends KvMethod> = KvCall<RequestOf<Name>, ResponseOf<Name>>;
export type KvCallTable = { readonly [Name in KvMethod]: Call<Name> };

/** What a result takes beside its value. */
const RESULT_BYTES = 24;
const DEFAULT_SESSION_IDLE_MS = 60_000;
const MIN_SESSION_IDLE_MS = 1_000;
const MAX_SESSION_IDLE_MS = 24 * 3_600_000;

/** One field for each method of the contract: the compiler asks for a missing one. */
export class KvCalls implements KvCallTable {
  readonly #shards: () => Shards;

  /** @param shards throws `NOT_SERVING` until the node is part of a cluster */
  constructor(shards: () => Shards) {
    this.#shards = shards;
  }

  readonly put: Call<"put"> = {
    kind: "write",
    weigh: ({ key, value }) => key.length + value.length,
    serve: async (request, limits) => {
      const call = this.#call("put", request, limits);
      if (call.keyspace.quorum) return quorumPut(this.#router, request, call);
      const { revision, shard } = await this.#router.put(request, call);
      return { revision, shard };
    },
  };

  readonly get: Call<"get"> = {
    kind: "read",
    weigh: () => 0,
    serve: async (request, limits) => {
      const router = this.#router;
      const keyspace = router.keyspace(request.keyspace);
      const catchingUp = request.read && router.awaitShards(request.read.atLeast, limits);
      if (catchingUp !== undefined) await catchingUp;
      const level = toKeyspaceLevel(request, keyspace, router);
      if (keyspace.quorum) {
        const versions = await router.quorum.get(keyspace, request.key, level, limits);
        return fromQuorumRead(versions, request.quorum);
      }
      const { entry, shard, shardRevision, nowMs } = await router.get(
        keyspace,
        request.key,
        level,
        limits,
      );
      return fromRead(entry, { shard, shardRevision, nowMs: this.#later(nowMs) });
    },
  };

  readonly delete: Call<"delete"> = {
    kind: "write",
    weigh: bytesOfKey,
    serve: async (request, limits) => {
      const call = this.#call("delete", request, limits);
      if (call.keyspace.quorum) return quorumDelete(this.#router, request, call);
      const { existed, revision, shard } = await this.#router.delete(request.key, call);
      return { existed, revision, shard };
    },
  };

  readonly batch: Call<"batch"> = {
    kind: "write",
    weigh: ({ operations }) => bytesOfSteps(operations),
    serve: async (request, limits) => {
      refuseContext(request.quorum);
      const operations = request.operations.map(toWriteOperation);
      const call = this.#call("batch", request, limits);
      const positions = await this.#router.batch(operations, request.allowNonAtomic, call);
      return { revisions: [...positions] };
    },
  };

  readonly compareAndSet: Call<"compareAndSet"> = {
    kind: "write",
    weigh: bytesOfCas,
    serve: async (request, limits) => {
      const call = this.#call("compareAndSet", request, limits);
      const { skipDefaultTtl: skippedDefaultTtl } = request;
      const result = await this.#router.compareAndSet(
        toCompareAndSet(request),
        skippedDefaultTtl ? { ...call, keyspace: { ...call.keyspace, defaultTtlMs: 0 } } : call,
      );
      const { applied, shard, nowMs } = result;
      if (applied)
        return { applied, revision: result.revision, current: undefined, shard, skippedDefaultTtl };
      const current = result.current && fromEntry(request.key, result.current, this.#later(nowMs));
      return { applied, revision: 0, current, shard };
    },
  };

  readonly increment: Call<"increment"> = {
    kind: "write",
    weigh: bytesOfKey,
    serve: async (request, limits) => {
      const call = this.#call("increment", request, limits);
      const { value, revision, shard } = await this.#router.increment(request, call);
      return { value, revision, shard };
    },
  };

  readonly expire: Call<"expire"> = {
    kind: "write",
    weigh: bytesOfKey,
    serve: async (request, limits) => {
      const call = this.#call("expire", request, limits);
      const { existed, revision, shard } = await this.#router.expire(request, call);
      return { existed, revision, shard };
    },
  };

  readonly txn: Call<"txn"> = {
    kind: "write",
    weigh: bytesOfTxn,
    serve: async (request, limits) => {
      const result = await this.#router.txn(toTxn(request), this.#call("txn", request, limits));
      return fromTxnAnswer(result, this.#later(result.nowMs));
    },
  };

  readonly commit: Call<"commit"> = {
    kind: "write",
    weigh: bytesOfCommit,
    serve: (request, limits) => {
      // A quorum keyspace should refuse the transaction, not its write id.
      const keyspace = this.#router.keyspace(request.keyspace);
      const writeId = toWriteId("commit", request, keyspace.name);
      const call = { keyspace, writeId, reservesId: request.writeId?.reserve, limits };
      return this.#router.commit(toCommit(request), call);
    },
  };

  readonly getMany: Call<"getMany"> = {
    kind: "read",
    weigh: ({ gets, ranges }) =>
      ranges.reduce((bytes, range) => bytes + bytesOfRange({ range }), bytesOfKeys(gets)),
    serve: async ({ keyspace, gets, ranges }, limits) => {
      const router = this.#router;
      const request = { keys: gets.map(({ key }) => key), ranges: ranges.map(toBounds) };
      const reads = await router.getMany(router.keyspace(keyspace), request, limits);
      if (reads === undefined) return { results: [], rangesDiffer: true };
      const nowMs = this.#later(reads[0]?.nowMs ?? 0);
      return {
        results: reads.map((read) => fromRead(read.entry, { ...read, nowMs })),
        rangesDiffer: false,
      };
    },
  };

  readonly take: Call<"take"> = {
    kind: "write",
    weigh: bytesOfRange,
    serve: async (request, limits) => {
      const { range, reverse, limit, holdMs } = request;
      const take = { ...toBounds(range), reverse, limit, holdMs };
      const taken = await this.#router.take(take, this.#call("take", request, limits));
      return { entries: taken.map((one) => fromEntry(one.key, one, this.#later(one.nowMs))) };
    },
  };

  readonly deleteRange: Call<"deleteRange"> = {
    kind: "write",
    weigh: bytesOfRange,
    serve: ({ range, cursor, keyspace, quorum }, limits) => {
      refuseContext(quorum);
      const call = this.#call("deleteRange", { keyspace, writeId: undefined, quorum }, limits);
      return this.#router.deleteRange({ ...toBounds(range), cursor }, call);
    },
  };

  readonly openSession: Call<"openSession"> = {
    kind: "write",
    weigh: () => 0,
    serve: async (request, limits) => {
      const idleTimeoutMs = toIdleTimeout(request.idleTimeoutMs);
      const router = this.#router;
      if (request.extend !== undefined) {
        const { sessionId, shard, shardCount } = request.extend;
        checkSessionId("extend.session_id", sessionId);
        const session = await router.extendSession(
          sessionId,
          shard,
          idleTimeoutMs,
          limits,
          shardCount,
        );
        return { ...session, idleTimeoutMs };
      }
      if (request.allowPartial === true) {
        return { ...(await router.openPartialSession(idleTimeoutMs, limits)), idleTimeoutMs };
      }
      return { sessionId: await router.openSession(idleTimeoutMs, limits), idleTimeoutMs };
    },
  };

  readonly closeSession: Call<"closeSession"> = {
    kind: "write",
    weigh: () => 0,
    serve: async ({ sessionId }, limits) => {
      checkSessionId("session_id", sessionId);
      await this.#router.closeSession(sessionId, limits);
      return {};
    },
  };

  /** The first page of a scan, for a pipeline. @returns undefined if it is too large */
  firstPage(
    request: RequestOf<"scan">,
    limits: RequestScope,
  ): Promise<ResponseOf<"scan"> | undefined> {
    return firstPage(this.#shards(), request, limits);
  }

  get #router(): Router {
    return this.#shards().router;
  }

  /** A shard's clock stands still while nothing is written to it, but times to live run on. */
  #later(shardMs: number): number {
    return Math.max(shardMs, this.#shards().clusterClock.nowMs());
  }

  /** @throws KvError `KEYSPACE_UNKNOWN`, `FIELD_INVALID`, or for the wrong kind of keyspace */
  #call(
    method: KvMethod,
    request: Pick<PutRequest, "keyspace" | "writeId" | "quorum">,
    limits: RequestScope,
  ): WriteCall {
    const keyspace = this.#router.keyspace(request.keyspace);
    const { r, w } = toLevels(request.quorum, keyspace);
    if (keyspace.quorum && request.writeId) {
      throw needsRaft(
        "an exactly-once write",
        keyspace,
        "turn off exactlyOnce, or upgrade the SDK",
      );
    }
    const writeId = toWriteId(method, request, keyspace.name);
    return { keyspace, writeId, reservesId: request.writeId?.reserve, limits, r, w };
  }
}

/** The bytes of the values in an answer of a pipeline; everything else in it is small. */
export function bytesOfAnswer(reply: PipelineAnswer): number {
  const { answer, commit, getMany } = reply;
  if (reply.firstPage) return answerSizeOf("scan")?.of(reply.firstPage) ?? 0;
  if (commit) return commit.conflicts.reduce((bytes, key) => bytes + key.length, 0);
  if (getMany)
    return getMany.results.reduce((bytes, { value }) => bytes + value.length + RESULT_BYTES, 0);
  switch (answer?.$case) {
    case "get":
      return answer.value.value.length + bytesOfSiblings(answer.value);
    case "compareAndSet":
      return answer.value.current?.value.length ?? 0;
    case "txn":
      return answer.value.results.reduce(
        (bytes, { result }) => bytes + (result?.$case === "get" ? result.value.value.length : 0),
        0,
      );
    case "put":
    case "delete":
    case "batch":
    case "increment":
    case "failure":
    case "tooLarge":
    case undefined:
      return 0;
  }
}

function bytesOfSiblings({ versions }: GetResponse): number {
  return versions?.siblings.reduce((bytes, { value }) => bytes + value.length, 0) ?? 0;
}

/** Ignoring it would replace values that the caller meant to keep. */
function refuseContext(quorum: PutRequest["quorum"]): void {
  if (quorum?.context) throw invalidField("quorum.context", "applies only to Put and Delete");
}

function toIdleTimeout(askedMs: number): number {
  if (askedMs > MAX_SESSION_IDLE_MS) {
    throw invalidField("idle_timeout_ms", `${askedMs} is more than ${MAX_SESSION_IDLE_MS}`);
  }
  return askedMs === 0 ? DEFAULT_SESSION_IDLE_MS : Math.max(MIN_SESSION_IDLE_MS, askedMs);
}

function bytesOfKey(request: { readonly key: Uint8Array }): number {
  return request.key.length;
}

function bytesOfKeys(items: readonly { readonly key: Uint8Array }[]): number {
  return items.reduce((bytes, { key }) => bytes + key.length, 0);
}

function bytesOfCommit({ reads, ranges, operations }: CommitRequest): number {
  let bytes = bytesOfKeys(reads) + bytesOfSteps(operations);
  for (const { putKeepingTtl: put } of operations)
    if (put) bytes += put.key.length + put.value.length;
  for (const range of ranges) bytes += bytesOfRange(range) + bytesOfKeys(range.entries);
  return bytes;
}

function bytesOfRange({ range }: { readonly range: KeyRange | undefined }): number {
  return range === undefined ? 0 : range.prefix.length + range.start.length + range.end.length;
}

function bytesOfCas({ key, expected, update }: CompareAndSetRequest): number {
  const expectedBytes = expected?.$case === "value" ? expected.value.length : 0;
  return key.length + expectedBytes + (update?.$case === "newValue" ? update.value.length : 0);
}

function bytesOfTxn({ compares, then, otherwise }: TxnRequest): number {
  let bytes = bytesOfSteps(then) + bytesOfSteps(otherwise);
  for (const { key, target, jsonValue } of compares) {
    bytes +=
      key.length + (target?.$case === "value" ? target.value.length : (jsonValue?.length ?? 0));
  }
  return bytes;
}

/** A step that is not set weighs nothing. */
function bytesOfSteps(steps: readonly TxnRequest["then"][number][]): number {
  let bytes = 0;
  for (const { operation } of steps) {
    if (operation === undefined) continue;
    bytes += operation.value.key.length;
    if (operation.$case === "put") bytes += operation.value.value.length;
  }
  return bytes;
}
