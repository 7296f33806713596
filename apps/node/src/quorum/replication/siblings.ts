/**
 * Decides which *siblings*, the concurrent values of a key in a quorum keyspace, a client sees, and
 * limits their number and size.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { UNCONFIRMED_TIME } from "../../model/time/expiry-clock.js";
import type { QuorumDeps } from "./quorum-parts.js";
import { type QuorumRecord, type QuorumValue, valueBytesOf } from "./record-codec.js";

/** Records travel whole, and three of this size must fit into one peer call after a merge. */
export const MAX_QUORUM_VALUE_BYTES = 16 * 1024 * 1024;
/** Expired siblings are stored until cleanup, up to this multiple of the sibling limit. */
const STORED_SIBLINGS_FACTOR = 16;

/**
 * Returns the time with which expiry times are compared. A clock reading that no other node has
 * confirmed is not used to expire values.
 */
export function expiryTime(clock: QuorumDeps["clusterClock"]): number {
  return clock.expiry?.nowMs() ?? (clock.isGuess ? -Infinity : clock.nowMs());
}

/**
 * Fails a read if this node's clock is unconfirmed and one of the values may have expired.
 * @throws KvError `QUORUM_UNAVAILABLE`
 */
export function assertUnexpired(
  { expiry, isGuess }: QuorumDeps["clusterClock"],
  values: readonly QuorumValue[],
): void {
  if (!isGuess || !values.some(({ expiresAtMs = Infinity }) => expiry?.isInDoubt(expiresAtMs)))
    return;
  const message = `a value may have expired, and ${UNCONFIRMED_TIME}`;
  throw new KvError({ code: "QUORUM_UNAVAILABLE", message });
}

/** When the last of the expired siblings expired; 0 if there is none. */
export function latestExpiry({ siblings }: QuorumRecord, nowMs: number): number {
  let latestMs = 0;
  for (const { value } of siblings)
    if (!isLive(value, nowMs)) latestMs = Math.max(latestMs, value.expiresAtMs ?? 0);
  return latestMs;
}

export function isLive({ expiresAtMs }: QuorumValue, nowMs: number): boolean {
  return expiresAtMs === undefined || expiresAtMs > nowMs;
}

/** Detects a retry by its write ID. Values are compared too, so a reused ID loses no write. */
export function isSameWrite(a: QuorumValue, b: QuorumValue): boolean {
  return (
    a.writeId.length > 0 &&
    Buffer.compare(a.writeId, b.writeId) === 0 &&
    Buffer.compare(a.value, b.value) === 0
  );
}

/** The unexpired values, newest first and then by descending dot, without duplicates from retries. */
export function visibleValues({ siblings }: QuorumRecord, nowMs: number): QuorumValue[] {
  const values: QuorumValue[] = [];
  for (const { value } of siblings) {
    if (isLive(value, nowMs) && !values.some((other) => isSameWrite(value, other)))
      values.unshift(value);
  }
  return values.length > 1 ? values.sort((a, b) => b.writtenAtMs - a.writtenAtMs) : values;
}

/** Refuses a client's write that grows a record beyond a limit. Replication is never refused. */
export function checkSiblings(
  before: QuorumRecord,
  after: QuorumRecord,
  { maxSiblings, maxResponseBytes }: QuorumDeps["settings"],
  nowMs: number,
): void {
  const count = after.siblings.length;
  if (count <= 1) return;
  const live = countLive(after, nowMs);
  if (live > maxSiblings && live > countLive(before, nowMs))
    throw tooMany(live, maxSiblings, "siblings");
  const maxStored = STORED_SIBLINGS_FACTOR * maxSiblings;
  if (count > maxStored && count > before.siblings.length)
    throw tooMany(count, maxStored, "siblings");
  const bytes = valueBytesOf(after);
  const maxBytes = Math.min(maxResponseBytes, MAX_QUORUM_VALUE_BYTES);
  if (bytes > maxBytes && bytes > valueBytesOf(before)) throw tooMany(bytes, maxBytes, "bytes");
}

function countLive({ siblings }: QuorumRecord, nowMs: number): number {
  return siblings.filter(({ value }) => isLive(value, nowMs)).length;
}

function tooMany(actual: number, limit: number, unit: "siblings" | "bytes"): KvError {
  return new KvError({
    code: "TOO_MANY_SIBLINGS",
    message:
      `the key would have ${actual} ${unit === "bytes" ? "bytes in its siblings" : unit}, the limit is ${limit}: ` +
      "read it, merge the siblings, and write the result with the context of that read",
    metadata: { limit: String(limit), actual: String(actual), unit },
  });
}
