/** `GET`, `PUT` and `DELETE` of one key, whose value is the raw body. */

import type { DeleteResponse, GetResponse, PutResponse, TxnOperation } from "@titan/proto";
import { z } from "zod";
import { HttpError, httpFailure } from "../../http-server/http-failure.js";
import type { BodyLimit } from "../../http-server/request-body.js";
import { invalidField, KvError, reusedWriteId } from "../../model/kv/kv-error.js";
import { keyOfUrl } from "./byte-fields.js";
import { REVISION, SHARD, toVersions, VERSIONS } from "./entries.js";
import type { Exchange } from "./exchange.js";
import {
  BASE64,
  duration,
  KEY_ENCODING,
  KEY_WRITE,
  KEYSPACE,
  READ,
  TIMEOUT,
  text,
  toQuorumOptions,
  toReadOptions,
  WRITE_HEADERS,
  writeIdOf,
} from "./parameters.js";
import {
  CONDITION_HEADERS,
  etagOf,
  includesRevision,
  type Preconditions,
  preconditionsOf,
  toCompares,
} from "./preconditions.js";
import { checkPlainBody, json, type QueryOf, route } from "./route.js";
import { SNAPSHOT, snapshotIdOf } from "./snapshot-routes.js";

const PATH = "/v1/kv/{key}";
const OF_KEY = { ...KEYSPACE, ...KEY_ENCODING, ...TIMEOUT };
const OF_READ = { ...OF_KEY, ...READ, ...SNAPSHOT };
const OF_WRITE = { ...OF_KEY, ...KEY_WRITE };
const RAW = { "application/octet-stream": z.string().meta({ format: "binary" }) };
const ETAG = { ETag: text("The value's revision, in quotes. Absent in a quorum keyspace.") };
const WRITTEN = { revision: REVISION, shard: SHARD, ...VERSIONS.omit({ siblings: true }).shape };
const NOT_FOUND = httpFailure("KEY_NOT_FOUND", "the key has no value");

/**
 * This header stops nginx from compressing a response. nginx ignores `no-transform`, and it weakens
 * the ETag of a response that it compresses. A weak ETag never satisfies If-Match.
 */
const UNCOMPRESSED = ["content-encoding", "identity"];

/** Whatever a value holds, a browser must not run it. */
const VALUE_HEADERS = [
  ...UNCOMPRESSED,
  ...["content-type", "application/octet-stream"],
  ...["content-security-policy", "sandbox; default-src 'none'"],
];

export const GET_KEY = route({
  operationId: "get",
  method: "GET",
  path: PATH,
  summary: "Read a value",
  query: { ...OF_READ, ...BASE64 },
  headers: CONDITION_HEADERS,
  responses: {
    200: {
      description: "The value, or with siblings=true all concurrent values.",
      content: { ...RAW, ...json(VERSIONS) },
      headers: {
        ...ETAG,
        "Titan-TTL-Ms": text("The time left to live, if the value expires."),
        "Titan-Siblings": text("Quorum keyspaces: the number of concurrent values."),
      },
    },
    304: { description: "The value has a tag of If-None-Match." },
  },
  async serve(exchange, query, rest) {
    const conditions = preconditionsOf(exchange.request.headers);
    if (query.base64 === true && query.siblings !== true) {
      throw invalidField("base64", "needs siblings=true, since a single value is returned raw");
    }
    const read = await readKey(exchange, keyOfUrl("key", rest, query.keyEncoding), query);
    // The context of a deleted key is still needed for the next write.
    const versions = query.siblings === true ? read.versions : undefined;
    if (!read.found && versions === undefined) return exchange.sendFailure(NOT_FOUND);
    const headers = headersOf(read);
    if (conditions !== undefined) {
      const { match, noneMatch = [] } = conditions;
      const isMatch = match === undefined || (read.found && includesRevision(match, read.revision));
      if (!isMatch) throw conditionFailed(exchange, read);
      if (read.found && includesRevision(noneMatch, read.revision))
        return exchange.send(304, headers);
    }
    if (versions === undefined) exchange.send(200, VALUE_HEADERS.concat(headers), read.value);
    else exchange.sendJson(200, toVersions(versions, query), headers);
  },
});

async function readKey(exchange: Exchange, key: Uint8Array, query: QueryOf<typeof OF_READ>) {
  const { keyspace = "" } = query;
  const snapshotId = snapshotIdOf(query);
  if (snapshotId === undefined) {
    const read = toReadOptions(query);
    return exchange.call("get", { key, keyspace, read, quorum: toQuorumOptions(query) });
  }
  const request = { snapshotId, keyspace, keys: [key], keysOnly: false };
  return (await exchange.call("readSnapshot", request)).results[0] as GetResponse;
}

export const PUT_KEY = route({
  operationId: "put",
  method: "PUT",
  path: PATH,
  summary: "Store a value",
  query: {
    ...OF_WRITE,
    ttl: duration("The time to live. Default: that of the keyspace, if any."),
    requestId: text("Quorum keyspaces: 32 random hex digits, so that a retry adds no sibling."),
  },
  headers: { ...CONDITION_HEADERS, ...WRITE_HEADERS },
  body: RAW,
  responses: {
    200: {
      description: "The value is stored.",
      content: json(z.object(WRITTEN).meta({ id: "PutResult" })),
      headers: ETAG,
    },
  },
  async serve(exchange, query, rest, { settings }) {
    const { key, keyspace, writeId, quorum, conditions } = writeOf(exchange, query, rest);
    const ttlMs = query.ttl ?? 0;
    checkPlainBody(exchange);
    if (/^multipart\/form-data/i.test(exchange.request.headers["content-type"] ?? "")) {
      const message =
        "the whole form would become the value: send a file as the body (curl --data-binary @FILE), " +
        "or a form that you mean to store as application/octet-stream";
      throw new HttpError("MEDIA_TYPE_UNSUPPORTED", message);
    }
    const value = await exchange.readBody(valueLimit(settings.maxValueBytes));
    const put = { key, value, ttlMs, keyspace, writeId, quorum };
    const result = await (conditions === undefined
      ? exchange.call("put", put)
      : writeIf<PutResponse>(exchange, conditions, put, { $case: "put", value: put }));
    const { revision, shard, versions } = result;
    if (versions === undefined)
      exchange.sendJson(200, { revision, shard }, ["etag", etagOf(revision), ...UNCOMPRESSED]);
    else exchange.sendJson(200, { revision, shard, ...toVersions(versions, {}) });
  },
});

export const DELETE_KEY = route({
  operationId: "delete",
  method: "DELETE",
  path: PATH,
  summary: "Delete a key",
  query: OF_WRITE,
  headers: { ...CONDITION_HEADERS, ...WRITE_HEADERS },
  responses: {
    200: {
      description: "The key has no value now.",
      content: json(z.object({ existed: z.boolean(), ...WRITTEN }).meta({ id: "DeleteResult" })),
    },
  },
  async serve(exchange, query, rest) {
    const { conditions, ...write } = writeOf(exchange, query, rest);
    const { existed, revision, shard, versions } = await (conditions === undefined
      ? exchange.call("delete", write)
      : writeIf<DeleteResponse>(exchange, conditions, write, { $case: "delete", value: write }));
    exchange.sendJson(200, { existed, revision, shard, ...(versions && toVersions(versions, {})) });
  },
});

function valueLimit(bytes: number): BodyLimit {
  const exceeded = (actualBytes: number): KvError =>
    new KvError({
      code: "VALUE_TOO_LARGE",
      message: `the value exceeds the maximum of ${bytes} bytes (--max-value-bytes)`,
      metadata: { limit: String(bytes), actual: String(actualBytes) },
    });
  return { bytes, exceeded };
}

function headersOf({ revision, ttlMs, versions }: GetResponse): string[] {
  const headers = versions
    ? ["titan-siblings", String(versions.count)]
    : ["etag", etagOf(revision)];
  if (ttlMs !== undefined) headers.push("titan-ttl-ms", String(ttlMs));
  return headers;
}

/** Parses a write's URL and headers, so that an invalid request is refused before its body is sent. */
function writeOf(exchange: Exchange, query: QueryOf<typeof OF_WRITE>, rest: string) {
  const { headers } = exchange.request;
  // Treat a quoted "*" as the wildcard. As a literal tag it would match nothing, and make a
  // create-only write unconditional.
  const isQuoted = headers["if-none-match"] === '"*"';
  const conditions = preconditionsOf(isQuoted ? { ...headers, "if-none-match": "*" } : headers);
  const quorum = toQuorumOptions(query);
  if (conditions !== undefined && quorum !== undefined) {
    const message =
      "If-Match and If-None-Match need a Raft keyspace, and cannot be combined with the " +
      "parameters of quorum keyspaces";
    throw new KvError({ code: "NEEDS_CONSENSUS", message });
  }
  const key = keyOfUrl("key", rest, query.keyEncoding);
  return { key, keyspace: query.keyspace ?? "", writeId: writeIdOf(exchange), quorum, conditions };
}

/** A conditional write is one transaction, which reads the key instead if the conditions fail. */
async function writeIf<Result>(
  exchange: Exchange,
  conditions: Preconditions,
  { key, keyspace, writeId }: Pick<ReturnType<typeof writeOf>, "key" | "keyspace" | "writeId">,
  operation: TxnOperation["operation"],
): Promise<Result> {
  const { compares, isInverted } = toCompares(key, conditions);
  const write = [{ operation }];
  const read: TxnOperation[] = [{ operation: { $case: "get", value: { key } } }];
  const [then, otherwise] = isInverted ? [read, write] : [write, read];
  const { results } = await exchange.call("txn", { compares, then, otherwise, keyspace, writeId });
  const result = results[0]?.result;
  if (result?.$case === "get") throw conditionFailed(exchange, result.value);
  if (result === undefined || result.$case !== operation?.$case) {
    throw reusedWriteId();
  }
  return result.value as Result;
}

function conditionFailed({ request }: Exchange, { found, revision }: GetResponse): HttpError {
  const etag = found && revision > 0 ? etagOf(revision) : undefined;
  const state = found ? `has ${etag ? `the ETag ${etag}` : "no ETag"}` : "has no value";
  const isWeak = request.headers["if-match"]?.includes("W/") === true;
  const hint = isWeak ? "; a weak tag never satisfies If-Match, so remove its W/" : "";
  const message = `the precondition does not hold: the key ${state}${hint}`;
  return new HttpError(
    "CONDITION_FAILED",
    message,
    etag === undefined ? [] : ["etag", etag, ...UNCOMPRESSED],
  );
}
