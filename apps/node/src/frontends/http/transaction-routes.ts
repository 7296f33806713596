/** Batches and conditional transactions as JSON, and the sessions that make retries safe. */

import {
  type Compare,
  CompareOperator,
  type TxnOperation,
  type TxnResult,
  type WriteOperation,
} from "@titan/proto";
import { z } from "zod";
import { invalidField } from "../../model/kv/kv-error.js";
import { keyOfUrl, readBytes, showBytes } from "./byte-fields.js";
import { KEY_FIELDS, REVISION, SHARD, TTL_LEFT, VALUE_FIELDS } from "./entries.js";
import {
  BASE64,
  duration,
  KEYSPACE,
  TIMEOUT,
  toQuorumOptions,
  WRITE,
  WRITE_HEADERS,
  writeIdOf,
} from "./parameters.js";
import { json, readJson, route } from "./route.js";

const SESSION_IDLE_MS = 3_600_000;

const OPERATORS = {
  equal: CompareOperator.EQUAL,
  "not-equal": CompareOperator.NOT_EQUAL,
  less: CompareOperator.LESS,
  greater: CompareOperator.GREATER,
};

const PUT = z
  .strictObject({
    type: z.literal("put"),
    ...KEY_FIELDS,
    ...VALUE_FIELDS,
    ttlMs: z.int().min(1).optional().describe("Default: that of the keyspace, if any."),
  })
  .meta({ id: "PutOperation" });
const DELETE = z
  .strictObject({ type: z.literal("delete"), ...KEY_FIELDS })
  .meta({ id: "DeleteOperation" });
const GET = z.strictObject({ type: z.literal("get"), ...KEY_FIELDS }).meta({ id: "GetOperation" });
const STEP = z.discriminatedUnion("type", [PUT, DELETE, GET]).meta({ id: "TxnOperation" });

const CONDITION = z
  .strictObject({
    ...KEY_FIELDS,
    ...VALUE_FIELDS,
    revision: z.int().min(0).optional().describe("A missing key has revision 0."),
    exists: z.boolean().optional(),
    is: z.enum(["equal", "not-equal", "less", "greater"]).optional().describe("Default: equal."),
    as: z.literal("json").optional().describe("Compare `value` as JSON, and numbers by value."),
  })
  .meta({ id: "Condition", description: "Tests one of `value`, `revision` and `exists`." });

const BATCH = z
  .strictObject({
    operations: z.array(z.discriminatedUnion("type", [PUT, DELETE]).meta({ id: "WriteOperation" })),
    allowNonAtomic: z
      .boolean()
      .optional()
      .describe("Apply each shard's part separately. Quorum keyspaces require it."),
  })
  .meta({ id: "Batch" });

const TXN = z
  .strictObject({
    if: z.array(CONDITION).optional(),
    then: z.array(STEP).optional().describe("Runs if all conditions hold."),
    otherwise: z.array(STEP).optional().describe("Runs if one does not."),
  })
  .meta({ id: "Txn" });

const RESULT = z
  .object({
    type: z.enum(["put", "delete", "get"]),
    found: z.boolean().optional().describe("Of a get."),
    existed: z.boolean().optional().describe("Of a delete."),
    ...VALUE_FIELDS,
    ttlMs: TTL_LEFT,
    revision: REVISION,
    shard: SHARD,
  })
  .meta({ id: "OperationResult" });

export const WRITE_BATCH = route({
  operationId: "batch",
  method: "POST",
  path: "/v1/batch",
  summary: "Apply puts and deletes atomically",
  query: { ...KEYSPACE, ...TIMEOUT, ...WRITE },
  headers: WRITE_HEADERS,
  body: json(BATCH),
  responses: {
    200: {
      description: "All writes are applied. There is one revision for each shard written.",
      content: json(
        z
          .object({ revisions: z.array(z.object({ shard: SHARD, revision: REVISION })) })
          .meta({ id: "BatchResult" }),
      ),
    },
  },
  async serve(exchange, query, _rest, { settings }) {
    const writeId = writeIdOf(exchange);
    const batch = await readJson(exchange, BATCH, settings, (body) => ({
      operations: body.operations.map((one, at) => toWrite(one, `operations[${at}]`)),
      allowNonAtomic: body.allowNonAtomic ?? false,
    }));
    const options = { keyspace: query.keyspace ?? "", writeId, quorum: toQuorumOptions(query) };
    const answer = await exchange.call("batch", { ...batch, ...options });
    const revisions = answer.revisions.map(({ shard, revision }) => ({ shard, revision }));
    exchange.sendJson(200, { revisions });
  },
});

export const RUN_TXN = route({
  operationId: "txn",
  method: "POST",
  path: "/v1/txn",
  summary: "Test conditions, then run one of two lists of operations atomically",
  query: { ...KEYSPACE, ...TIMEOUT, ...BASE64 },
  headers: WRITE_HEADERS,
  body: json(TXN),
  responses: {
    200: {
      description: "Whether the conditions held, and a result for each operation that ran.",
      content: json(
        z.object({ succeeded: z.boolean(), results: z.array(RESULT) }).meta({ id: "TxnResult" }),
      ),
    },
  },
  async serve(exchange, query, _rest, { settings }) {
    const options = { keyspace: query.keyspace ?? "", writeId: writeIdOf(exchange) };
    const txn = await readJson(exchange, TXN, settings, (body) => ({
      compares: (body.if ?? []).map((one, at) => toCompare(one, `if[${at}]`)),
      then: (body.then ?? []).map((one, at) => toStep(one, `then[${at}]`)),
      otherwise: (body.otherwise ?? []).map((one, at) => toStep(one, `otherwise[${at}]`)),
    }));
    const { succeeded, results } = await exchange.call("txn", { ...txn, ...options });
    exchange.sendJson(200, {
      succeeded,
      results: results.map((one) => toResult(one, query.base64)),
    });
  },
});

export const OPEN_SESSION = route({
  operationId: "openSession",
  method: "POST",
  path: "/v1/sessions",
  summary: "Open a session for Idempotency-Key",
  query: {
    idleTimeout: duration("The session ends if unused this long. Default: 1h."),
    ...TIMEOUT,
  },
  responses: {
    200: {
      description: "The session is open on all nodes.",
      content: json(
        z.object({ session: z.string(), idleTimeoutMs: z.int() }).meta({ id: "Session" }),
      ),
    },
  },
  async serve(exchange, { idleTimeout = SESSION_IDLE_MS }) {
    const opened = await exchange.call("openSession", { idleTimeoutMs: idleTimeout });
    const session = Buffer.from(opened.sessionId).toString("hex");
    exchange.sendJson(200, { session, idleTimeoutMs: opened.idleTimeoutMs });
  },
});

export const CLOSE_SESSION = route({
  operationId: "closeSession",
  method: "DELETE",
  path: "/v1/sessions/{session}",
  summary: "End a session",
  query: TIMEOUT,
  responses: { 204: { description: "The session has ended." } },
  async serve(exchange, _query, rest) {
    await exchange.call("closeSession", { sessionId: keyOfUrl("session", rest, "hex") });
    exchange.send(204, []);
  },
});

function toWrite(write: z.output<typeof PUT | typeof DELETE>, path: string): WriteOperation {
  const key = readBytes(write, "key", path);
  if (write.type === "delete") return { operation: { $case: "delete", value: { key } } };
  const put = { key, value: readBytes(write, "value", path), ttlMs: write.ttlMs ?? 0 };
  return { operation: { $case: "put", value: put } };
}

function toStep(step: z.output<typeof STEP>, path: string): TxnOperation {
  if (step.type !== "get") return toWrite(step, path);
  return { operation: { $case: "get", value: { key: readBytes(step, "key", path) } } };
}

function toCompare(condition: z.output<typeof CONDITION>, path: string): Compare {
  const { revision, exists, is = "equal" } = condition;
  const tests = [condition.value ?? condition.valueBase64, revision, exists];
  if (tests.filter((one) => one !== undefined).length !== 1) {
    throw invalidField(path, "expected exactly one of value, revision and exists");
  }
  const compare = { key: readBytes(condition, "key", path), operator: OPERATORS[is] };
  if (condition.as === "json") {
    return { ...compare, target: undefined, jsonValue: readBytes(condition, "value", path) };
  }
  if (revision !== undefined) return { ...compare, target: { $case: "revision", value: revision } };
  if (exists !== undefined) return { ...compare, target: { $case: "exists", value: exists } };
  return { ...compare, target: { $case: "value", value: readBytes(condition, "value", path) } };
}

function toResult({ result }: TxnResult, isBase64 = false): z.input<typeof RESULT> {
  if (result === undefined) throw new Error("assertion: each operation has a result");
  const { revision, shard } = result.value;
  if (result.$case === "put") return { type: "put", revision, shard };
  if (result.$case === "delete") {
    return { type: "delete", existed: result.value.existed, revision, shard };
  }
  const { found, value, ttlMs } = result.value;
  const shown = found && showBytes("value", value, isBase64);
  return { type: "get", found, ...shown, ttlMs, revision, shard };
}
