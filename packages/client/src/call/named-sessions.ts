/**
 * Assigns write IDs in sessions that the client names itself, so that no call opens or closes them
 * (docs/internals/sessions.md). An ID begins with a *stamp*, the client's time, by which a shard refuses
 * a session that it may have forgotten. A wrong clock costs one round trip, since the refusal has the
 * cluster's time.
 */
import type { PutRequest, WriteId } from "@titan/proto";
import type { ClientError } from "../model/errors.js";
import { traceparentOf } from "../model/interceptors.js";
import type { Clock, Random } from "../model/ports.js";

export const NAMED_ID_BYTES = 15;
export const STAMP_BYTES = 6;
/** A shard remembers this many unacknowledged writes of a session (docs/formats/shard.md). */
export const NAMED_WINDOW = 4_096;
/** A session takes new writes for this long. Shards remember it for ten minutes. */
const USE_MS = 60_000;

/** Invariants: `low <= next <= low + NAMED_WINDOW`, and every number below `low` has settled. */
class NamedSession {
  next = 1;
  low = 1;
  /** By the write's number modulo `NAMED_WINDOW`. */
  readonly isUnsettled = new Uint8Array(NAMED_WINDOW);

  constructor(
    readonly id: Uint8Array,
    readonly beganMs: number,
  ) {}
}

/** A write ID, which stays unacknowledged until it is settled. */
export class NamedTicket implements WriteId {
  readonly sessionId: Uint8Array;
  readonly sequence: number;
  readonly acknowledgedBelow: number;
  #session: NamedSession | undefined;

  constructor(session: NamedSession) {
    this.sessionId = session.id;
    this.sequence = session.next;
    this.acknowledgedBelow = session.low;
    this.#session = session;
    session.next += 1;
    session.isUnsettled[this.sequence % NAMED_WINDOW] = 1;
  }

  /** Says that the write has ended and will not be sent again. Idempotent. */
  settle(): void {
    const session = this.#session;
    if (session === undefined) return;
    this.#session = undefined;
    const { isUnsettled } = session;
    isUnsettled[this.sequence % NAMED_WINDOW] = 0;
    while (session.low < session.next && isUnsettled[session.low % NAMED_WINDOW] === 0)
      session.low += 1;
  }
}

export class NamedSessions {
  readonly #clock: Clock;
  readonly #random: Random;
  #current: NamedSession | undefined;
  /** How far the cluster's time is ahead of the client's. */
  #offsetMs = 0;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  take(): NamedTicket {
    // Only the wall clock notices a machine's sleep, or that the process was restored from an image.
    const nowMs = this.#wallMs();
    let session = this.#current;
    if (
      session === undefined ||
      Math.abs(nowMs - session.beganMs) >= USE_MS ||
      session.next >= session.low + NAMED_WINDOW
    ) {
      session = new NamedSession(this.#newId(nowMs + this.#offsetMs), nowMs);
      this.#current = session;
    }
    return new NamedTicket(session);
  }

  /** Notes that a write with this ticket got `SESSION_EXPIRED`. */
  lose({ sessionId }: NamedTicket, { metadata }: ClientError): void {
    if (this.#current?.id !== sessionId) return;
    const stamp = Number(metadata["stamp"]);
    this.startAt(stamp > 0 ? stamp : undefined);
  }

  /** Makes the next write begin a session. @param clusterMs the cluster's time, if it is known */
  startAt(clusterMs: number | undefined): void {
    this.#current = undefined;
    if (clusterMs !== undefined) this.#offsetMs = clusterMs - this.#wallMs();
  }

  #newId(timeMs: number): Uint8Array {
    const id = new Uint8Array(NAMED_ID_BYTES);
    let stamp = Math.max(1, Math.floor(timeMs));
    for (let at = STAMP_BYTES - 1; at >= 0; at -= 1) {
      id[at] = stamp % 0x100;
      stamp = Math.floor(stamp / 0x100);
    }
    for (let at = STAMP_BYTES; at < NAMED_ID_BYTES; at += 1) id[at] = this.#random.nextInt(0x100);
    return id;
  }

  #wallMs(): number {
    return this.#clock.wallMs?.() ?? this.#clock.monotonicMs();
  }
}

/** Copies a request. A put is by far the most frequent one, and is copied without a spread. */
export function withTicket<Request>(method: string, request: Request, writeId: WriteId): Request {
  const put = request as PutRequest;
  if (method !== "put" || put.lateAnswerMs !== undefined || traceparentOf(put) !== undefined)
    return { ...request, writeId };
  const { key, value, keyspace, ttlMs, quorum } = put;
  return { key, value, keyspace, ttlMs, writeId, quorum } satisfies PutRequest as Request;
}
