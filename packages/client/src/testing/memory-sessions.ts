/** The sessions of one shard. A write that is sent again happens once, and gets the same answer. */
import type { WriteId } from "@titan/proto";
import { WINDOW } from "../call/session-pool.js";
import { toLatin1 } from "../keys.js";
import { Refusal } from "./refusal.js";

interface Session {
  readonly idleTimeoutMs: number;
  usedAtMs: number;
  acknowledgedBelow: number;
  /** The answer or refusal of each unacknowledged write, by its sequence number. */
  readonly results: Map<number, unknown>;
}

export class MemorySessions {
  readonly #nowMs: () => number;
  readonly #sessions = new Map<string, Session>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  open(sessionId: Uint8Array, idleTimeoutMs: number): void {
    const session = { idleTimeoutMs, usedAtMs: this.#nowMs(), acknowledgedBelow: 0 };
    this.#sessions.set(toLatin1(sessionId), { ...session, results: new Map() });
  }

  close(sessionId: Uint8Array): void {
    this.#sessions.delete(toLatin1(sessionId));
  }

  clear(): void {
    this.#sessions.clear();
  }

  /**
   * Does `write`, unless it was done before under the same id.
   * @throws Refusal `SESSION_EXPIRED`, `OVERLOADED`, `ALREADY_ANSWERED`, and what `write` throws
   */
  once<Result>(writeId: WriteId | undefined, write: () => Result): Result {
    if (writeId === undefined) return write();
    const { sequence } = writeId;
    const session = this.#use(writeId);
    if (session.results.has(sequence)) return replay(session, sequence) as Result;
    if (sequence < session.acknowledgedBelow) {
      const message = "the result of this write was already acknowledged and discarded";
      throw new Refusal("ALREADY_ANSWERED", message, {}, "unknown");
    }
    if (sequence >= Math.max(1, session.acknowledgedBelow) + WINDOW) {
      const message = `more than ${WINDOW} writes of the session are unacknowledged`;
      throw new Refusal("OVERLOADED", message);
    }
    try {
      session.results.set(sequence, write());
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      session.results.set(sequence, error);
    }
    return replay(session, sequence) as Result;
  }

  #use({ sessionId, acknowledgedBelow }: WriteId): Session {
    const name = toLatin1(sessionId);
    const session = this.#sessions.get(name);
    if (session === undefined || session.usedAtMs + session.idleTimeoutMs <= this.#nowMs()) {
      this.#sessions.delete(name);
      const message = "the session was closed or has expired: this write was not applied";
      throw new Refusal("SESSION_EXPIRED", message);
    }
    session.usedAtMs = this.#nowMs();
    session.acknowledgedBelow = Math.max(session.acknowledgedBelow, acknowledgedBelow);
    for (const sequence of session.results.keys()) {
      if (sequence < session.acknowledgedBelow) session.results.delete(sequence);
    }
    return session;
  }
}

function replay({ results }: Session, sequence: number): unknown {
  const result = results.get(sequence);
  if (result instanceof Refusal) throw result;
  return result;
}
