/**
 * Defines the query parameters and headers that routes share, and converts them to protobuf fields.
 */

import { DURATION_UNITS, parseQuantity } from "@titan/platform";
import {
  Consistency,
  type KeyRange,
  QuorumLevel,
  type QuorumOptions,
  type ReadOptions,
  type WriteId,
} from "@titan/proto";
import { z } from "zod";
import { invalidField } from "../../model/kv/kv-error.js";
import { MAX_UNCONFIRMED } from "../../shard/commands/session-table.js";
import { fromBase64, KEY_ENCODINGS, keyOfUrl, NO_BYTES } from "./byte-fields.js";
import type { Exchange } from "./exchange.js";
import type { QueryOf } from "./route.js";

export function text(description: string) {
  return z.string().optional().describe(description);
}

export function flag(description: string) {
  return z.boolean("expected true or false").optional().describe(description);
}

export function count(max: number, description: string) {
  const expected = `expected a whole number from 1 to ${max}`;
  return z.int(expected).min(1, expected).max(max, expected).optional().describe(description);
}

/**
 * A duration parameter. It requires a unit, because a bare number could mean seconds or
 * milliseconds.
 */
export function duration(description: string) {
  return z
    .string()
    .transform((given) => parseQuantity(given, DURATION_UNITS))
    .refine(
      (ms) => Number.isSafeInteger(ms) && ms > 0,
      "expected a time above zero with a unit, such as 500ms, 30s, 5m, 2h or 7d",
    )
    .optional()
    .describe(`${description} A number with a unit: ms, s, m, h or d.`);
}

const LEVELS = { one: QuorumLevel.ONE, quorum: QuorumLevel.QUORUM, all: QuorumLevel.ALL };
const MAX_REPLICAS = 255;

export const KEYSPACE = {
  keyspace: z.string().min(1, "must not be empty").optional().describe('Default: "default".'),
};

export const TIMEOUT = { timeout: duration("Give up after this time, at most --request-timeout.") };

export const KEY_ENCODING = {
  keyEncoding: z
    .enum(KEY_ENCODINGS)
    .optional()
    .describe(
      "How keys in the URL are written. With hex, or base64 in its URL-safe alphabet, every key " +
        "passes through clients and proxies that normalize paths. Default: utf8.",
    ),
};

export const BASE64 = { base64: flag("Return all keys and values in base64, even text.") };

export const RANGE = {
  prefix: text("Only keys that begin with this."),
  start: text("The first key, included."),
  end: text("The end of the range, excluded."),
  ...KEY_ENCODING,
};

export const READ = {
  consistency: z
    .enum(["linearizable", "stale", "one", "quorum", "all"])
    .optional()
    .describe("linearizable (default) or stale; in a quorum keyspace one, quorum or all."),
  maxStaleness: duration("With consistency=stale: refuse data older than this."),
  atLeast: text("SHARD:REVISION,... of earlier writes that a stale read must see."),
  r: count(MAX_REPLICAS, "Quorum keyspaces: how many replicas must answer a read."),
  siblings: flag("Quorum keyspaces: return all concurrent values and a context, as JSON."),
};

export const WRITE = {
  consistency: z
    .enum(["one", "quorum", "all"])
    .optional()
    .describe("Quorum keyspaces: one, quorum or all."),
  r: READ.r,
  w: count(MAX_REPLICAS, "Quorum keyspaces: how many replicas must store the write."),
};

export const KEY_WRITE = {
  ...WRITE,
  context: text("Quorum keyspaces: replace exactly the siblings that were read with this context."),
  siblings: flag("Quorum keyspaces: return a context for the next write."),
};

export const WRITE_HEADERS = {
  "Idempotency-Key": text(
    "SESSION:SEQUENCE, with a session from POST /v1/sessions and a number that grows by one with " +
      "each write. A retry with the same key is applied once and gets the first answer. " +
      "Another request with the same key gets 422.",
  ),
};

export function toRange({ prefix, start, end, keyEncoding }: QueryOf<typeof RANGE>): KeyRange {
  return {
    prefix: keyOfUrl("prefix", prefix, keyEncoding),
    start: keyOfUrl("start", start, keyEncoding),
    end: keyOfUrl("end", end, keyEncoding),
  };
}

export function toReadOptions(query: QueryOf<typeof READ>): ReadOptions | undefined {
  const { consistency, maxStaleness = 0, atLeast } = query;
  if (maxStaleness > 0 && consistency !== "stale") {
    throw invalidField("maxStaleness", "needs consistency=stale");
  }
  let level: Consistency = Consistency.UNSPECIFIED;
  if (consistency === "stale") level = Consistency.STALE;
  else if (consistency === "linearizable") level = Consistency.LINEARIZABLE;
  else if (atLeast === undefined) return undefined;
  const positions = (atLeast?.split(",") ?? []).map((position) => {
    const match = /^(\d{1,9}):(\d{1,15})$/.exec(position);
    if (match === null) throw invalidField("atLeast", "expected SHARD:REVISION,...");
    return { shard: Number(match[1]), revision: Number(match[2]) };
  });
  return { consistency: level, maxStalenessMs: maxStaleness, atLeast: positions };
}

type QuorumQuery = Omit<QueryOf<typeof KEY_WRITE>, "consistency"> &
  Pick<QueryOf<typeof READ>, "consistency"> & { readonly requestId?: string | undefined };

/**
 * Builds the quorum options. Returns undefined if the query has no quorum parameter, because a Raft
 * keyspace refuses such options.
 */
export function toQuorumOptions(query: QuorumQuery): QuorumOptions | undefined {
  const { consistency, r = 0, w = 0, context, requestId, siblings = false } = query;
  const isRaft =
    consistency === undefined || consistency === "linearizable" || consistency === "stale";
  if (isRaft && r + w === 0 && !siblings && (context ?? requestId) === undefined) return undefined;
  return {
    level: isRaft ? QuorumLevel.UNSPECIFIED : LEVELS[consistency],
    r,
    w,
    context: context === undefined ? undefined : fromBase64("context", context),
    requestId: requestId === undefined ? NO_BYTES : keyOfUrl("requestId", requestId, "hex"),
    siblings,
  };
}

export function writeIdOf({ request }: Exchange): WriteId | undefined {
  const header = request.headers["idempotency-key"];
  if (header === undefined) return undefined;
  const [, session, digits] = /^"?((?:[\da-f]{2}){1,32}):(\d{1,15})"?$/.exec(String(header)) ?? [];
  if (session === undefined) {
    const problem = "expected SESSION:SEQUENCE, with a session from POST /v1/sessions";
    throw invalidField("Idempotency-Key", problem);
  }
  const sequence = Number(digits);
  // The cluster remembers as many of the session's latest answers as it can.
  const acknowledgedBelow = Math.max(0, sequence - MAX_UNCONFIRMED + 1);
  return { sessionId: Buffer.from(session, "hex"), sequence, acknowledgedBelow, reserve: true };
}
