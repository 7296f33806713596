/** Finds parameters and conditions that were sent as a form or as JSON to a route without a body. */

import { isRecord } from "@titan/platform";
import type { BodyLimit } from "../../http-server/request-body.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { SMALL_BYTES } from "../../model/memory-budget.js";
import type { Exchange } from "./exchange.js";
import type { Parameters, QueryOf, Route } from "./route.js";

/** The parameters that select data. Ignoring one of them would read or delete the wrong keys. */
const SELECTOR = /^(keyspace|keyEncoding|key|prefix|start|end|cursor|snapshot|from|context)$/;
const CONDITION = /^(if|if-match|if-none-match|revision)$/i;
const DEFAULTS: Readonly<Record<string, string>> = { keyspace: "default", keyEncoding: "utf8" };
const MISPLACED = "belongs in the URL's query, since this request takes no body";
const TOO_LONG = new Error("the body is too long to be a list of parameters");
const LIMIT: BodyLimit = { bytes: SMALL_BYTES, exceeded: () => TOO_LONG };

/** Whether a request has a body, although its route takes none. */
export function hasStrayBody(exchange: Exchange, { body, method }: Route): boolean {
  if (body !== undefined) return false;
  const announced = exchange.request.headers["content-length"];
  if (announced !== undefined) return Number(announced) > 0;
  // A stray body never gets a POST refused, so do not wait for a streamed one.
  return method !== "POST" && exchange.hasStreamedBody;
}

/**
 * Refuses a body if ignoring it would give a wrong result, and warns of any other parameter in it.
 * The rest is ignored, because some clients always send `{}`.
 */
export async function checkStrayBody(
  exchange: Exchange,
  route: Route,
  query: QueryOf<Parameters>,
): Promise<void> {
  const text = await exchange.readBody(LIMIT).then(String, (error: unknown) => {
    if (error !== TOO_LONG) throw error;
    return "";
  });
  const { headers } = exchange.request;
  const takesCondition = route.method !== "GET" && route.headers?.["If-Match"] !== undefined;
  const lacksCondition = takesCondition && !(headers["if-match"] ?? headers["if-none-match"]);
  let isRaft: boolean | undefined;
  for (const [name, value] of fieldsOf(text)) {
    if (value === null || value === "" || value === DEFAULTS[name]) continue;
    if (lacksCondition && CONDITION.test(name)) {
      throw invalidField(name, "has no effect in the body: send a condition as If-Match");
    }
    if (!Object.hasOwn(route.query, name) || Object.hasOwn(query, name)) continue;
    if (name === "context" && (isRaft ??= await isInRaftKeyspace(exchange, query))) continue;
    if (SELECTOR.test(name) && typeof value === "string") throw invalidField(name, MISPLACED);
    exchange.warning = `${name} was ignored: it ${MISPLACED}`;
  }
}

/**
 * Whether the request is for a Raft keyspace. Those have no contexts, so a `context` field in the
 * body is not a misplaced parameter there.
 */
async function isInRaftKeyspace(exchange: Exchange, query: QueryOf<Parameters>): Promise<boolean> {
  const { keyspace = "default" } = query;
  if (keyspace === "default") return true;
  const { keyspaces } = await exchange.call("listKeyspaces", {});
  return keyspaces.some(({ name, quorum }) => name === keyspace && quorum === undefined);
}

function fieldsOf(text: string): Iterable<readonly [string, unknown]> {
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? Object.entries(value) : [];
  } catch {
    return new URLSearchParams(text);
  }
}
