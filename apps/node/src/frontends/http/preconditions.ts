/** `If-Match` and `If-None-Match` (RFC 9110, section 13). A value's entity tag is its revision. */

import type { IncomingHttpHeaders } from "node:http";
import { type Compare, CompareOperator } from "@titan/proto";
import { HttpError } from "../../http-server/http-failure.js";
import { invalidField } from "../../model/kv/kv-error.js";
import type { Exchange } from "./exchange.js";
import { text } from "./parameters.js";

/**
 * The tags of a header: `*` matches any existing value, and a list matches values with one of those
 * revisions.
 */
type Tags = "*" | readonly number[];

export interface Preconditions {
  readonly match: Tags | undefined;
  readonly noneMatch: Tags | undefined;
}

export const CONDITION_HEADERS = {
  "If-Match": text("Only if the key has one of these ETags, or with * any value."),
  "If-None-Match": text("Only if the key has none of these ETags, or with * no value."),
};

const MAX_TAGS = 64;
/** A revision may come without its quotes, which shells remove. */
const TAG = /[ \t,]*(?:(W\/)?"([^"]*)"|(\d+))[ \t]*(?:,[ \t,]*|$)/y;
/** Some proxies append the coding to the tag of a response that they compress. */
const REVISION = /^([1-9]\d{0,15})(?:-(?:gzip|deflate|br|zstd))?$/;

export function etagOf(revision: number): string {
  return `"${revision}"`;
}

/** @returns undefined if there are none @throws KvError `FIELD_INVALID` */
export function preconditionsOf(headers: IncomingHttpHeaders): Preconditions | undefined {
  const match = headers["if-match"];
  const noneMatch = headers["if-none-match"];
  if (match === undefined && noneMatch === undefined) return undefined;
  return {
    match: match === undefined ? undefined : requireTags("If-Match", match),
    noneMatch: noneMatch === undefined ? undefined : requireTags("If-None-Match", noneMatch),
  };
}

/**
 * Rejects preconditions on a request whose target has no ETag. Ignoring one would make a write
 * unconditional.
 * @param isStrict if true, also rejects preconditions that always hold for this target, because the
 *   client meant them for a key
 */
export function refusePreconditions(headers: IncomingHttpHeaders, isStrict = false): void {
  const { "if-match": match, "if-none-match": noneMatch } = headers;
  if (match === undefined && noneMatch === undefined) return;
  if (!isStrict && (match || "*") === "*" && noneMatch !== "*") return;
  throw invalidField("If-Match", 'applies only to one key: use the "if" of /v1/txn');
}

/**
 * Rejects a write that relies on `If-Unmodified-Since`, which it would otherwise ignore. `If-Match`
 * takes the place of that header (RFC 9110, 13.1.4).
 */
export function refuseDateCondition(headers: IncomingHttpHeaders): void {
  if (headers["if-unmodified-since"] === undefined || headers["if-match"] !== undefined) return;
  throw invalidField("If-Unmodified-Since", "values have no dates: send the ETag as If-Match");
}

/**
 * Evaluates the preconditions of a successful read that has no ETag, so that only `*` matches.
 * A malformed header is ignored, since caching clients send one after a response without an ETag.
 * @returns whether it has answered with 304 @throws HttpError `CONDITION_FAILED`
 */
export function answerIfNotModified(exchange: Exchange): boolean {
  const { "if-match": match = "*", "if-none-match": noneMatch } = exchange.request.headers;
  if (Array.isArray(parseTags("If-Match", match))) {
    const message = "the precondition does not hold: only single keys have an ETag";
    throw new HttpError("CONDITION_FAILED", message);
  }
  if (noneMatch === "*") exchange.send(304, []);
  return noneMatch === "*";
}

function requireTags(name: keyof typeof CONDITION_HEADERS, header: string): Tags {
  const tags = parseTags(name, header);
  if (tags !== undefined) return tags;
  throw invalidField(name, `expected *, or up to ${MAX_TAGS} entity tags such as "42"`);
}

/**
 * Parses a header's entity tags. It drops those that can never match: tags that are not revisions,
 * and weak tags in `If-Match`.
 * @returns undefined if the header is malformed
 */
function parseTags(name: keyof typeof CONDITION_HEADERS, header: string): Tags | undefined {
  if (header === "*") return "*";
  const revisions: number[] = [];
  let seen = 0;
  TAG.lastIndex = 0;
  do {
    const tag = TAG.exec(header);
    if (tag === null || (seen += 1) > MAX_TAGS) return undefined;
    const revision = Number(REVISION.exec(tag[2] ?? tag[3] ?? "")?.[1]);
    const canMatch = tag[1] === undefined || name !== "If-Match";
    if (canMatch && Number.isSafeInteger(revision)) revisions.push(revision);
  } while (TAG.lastIndex < header.length);
  return revisions;
}

/** Whether the tags name a value that exists. */
export function includesRevision(tags: Tags, revision: number): boolean {
  return tags === "*" || tags.includes(revision);
}

/**
 * Converts preconditions to a transaction's comparisons. All comparisons must hold, so "one of
 * these revisions" cannot be tested directly. It is tested as "none of them" with `isInverted` set,
 * and the caller then puts the write in the `otherwise` branch.
 */
export function toCompares(
  key: Uint8Array,
  { match, noneMatch = [] }: Preconditions,
): { readonly compares: Compare[]; readonly isInverted: boolean } {
  const exists = (value: boolean): Compare => ({
    key,
    operator: CompareOperator.EQUAL,
    target: { $case: "exists", value },
  });
  const differs = (value: number): Compare => ({
    key,
    operator: CompareOperator.NOT_EQUAL,
    target: { $case: "revision", value },
  });
  if (typeof match === "object") {
    const allowed = match.filter((revision) => !includesRevision(noneMatch, revision));

    if (allowed.length > 0) return { compares: allowed.map(differs), isInverted: true };
    // No tag can match. The call is still made, so that access rules and limits apply.
    return { compares: [exists(true), exists(false)], isInverted: false };
  }
  const compares = noneMatch === "*" ? [exists(false)] : noneMatch.map(differs);
  return { compares: match === "*" ? [...compares, exists(true)] : compares, isInverted: false };
}
