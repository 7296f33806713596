/** The sessions of all shards. A write that is sent again happens once, and gets the same answer. */
import { isDeepStrictEqual } from "node:util";
import type { WriteId } from "@titan/proto";
import { NAMED_ID_BYTES, NAMED_WINDOW, STAMP_BYTES } from "../call/named-sessions.js";
import { toLatin1 } from "../model/keys.js";
import { invalidField, Refusal } from "./refusal.js";

const MAX_NAMED_SESSIONS = 16_384;
/** A shard remembers this many unacknowledged writes of an opened session. */
const WINDOW = 256;

interface Session {
  readonly window: number;
  readonly idleTimeoutMs: number;
  usedAtMs: number;
  acknowledgedBelow: number;
  /** The unacknowledged writes, by sequence number. */
  readonly writes: Map<number, Write>;
}

interface Write {
  readonly request: unknown;
  /** The answer or refusal of each shard. */
  readonly results: Map<number, unknown>;
}

export class MemorySessions {
  readonly #nowMs: () => number;
  readonly #sessions = new Map<string, Session>();
  /** The stamps of the sessions that clients have named, the oldest session first. */
  readonly #named = new Map<string, number>();
  #forgottenStamp = 0;
  #request: unknown;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  open(sessionId: Uint8Array, idleTimeoutMs: number, window: number = WINDOW): void {
    const session = { window, idleTimeoutMs, usedAtMs: this.#nowMs(), acknowledgedBelow: 0 };
    this.#sessions.set(toLatin1(sessionId), { ...session, writes: new Map() });
  }

  close(sessionId: Uint8Array): void {
    this.#sessions.delete(toLatin1(sessionId));
  }

  clear(): void {
    this.#sessions.clear();
    this.#named.clear();
  }

  /**
   * Records the request whose handler runs next, so that reusing a write ID for a different request
   * can be detected.
   */
  begin(method: string, request: object): void {
    const keyspace: unknown = Reflect.get(request, "keyspace") || "default";
    this.#request = { ...request, method, keyspace, writeId: undefined };
  }

  /**
   * Does `write`, unless it was done before under the same id.
   * @throws Refusal `SESSION_EXPIRED`, `OVERLOADED`, `ALREADY_ANSWERED`, and what `write` throws
   */
  once<Result>(shard: number, writeId: WriteId | undefined, write: () => Result): Result {
    if (writeId === undefined) return write();
    const { sequence } = writeId;
    const session = this.#use(writeId);
    const known: Write = session.writes.get(sequence) ?? {
      request: this.#request,
      results: new Map(),
    };
    if (!isDeepStrictEqual(known.request, this.#request)) {
      const problem = "was used for another request; each new write needs a new sequence number";
      throw invalidField("write_id", problem);
    }
    if (known.results.has(shard)) return replay(known, shard) as Result;
    if (sequence < session.acknowledgedBelow) {
      const message = "the result of this write was already acknowledged and discarded";
      throw new Refusal("ALREADY_ANSWERED", message, {}, "unknown");
    }
    if (sequence >= Math.max(1, session.acknowledgedBelow) + session.window) {
      const message = `more than ${session.window} writes of the session are unacknowledged`;
      throw new Refusal("OVERLOADED", message);
    }
    session.writes.set(sequence, known);
    try {
      known.results.set(shard, write());
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      known.results.set(shard, error);
    }
    return replay(known, shard) as Result;
  }

  /** Unlike a node, it accepts any stamp above the forgotten ones, since tests set their own clocks. */
  #openNamed(name: string, sessionId: Uint8Array): void {
    const stamp = Buffer.from(sessionId).readUIntBE(0, STAMP_BYTES);
    if (stamp <= this.#forgottenStamp) {
      const message = "the session is too old: this write was not applied";
      throw new Refusal("SESSION_EXPIRED", message, { stamp: String(this.#forgottenStamp + 1) });
    }
    for (const [oldest, itsStamp] of this.#named) {
      if (this.#named.size < MAX_NAMED_SESSIONS) break;
      this.#forgottenStamp = Math.max(this.#forgottenStamp, itsStamp);
      this.#named.delete(oldest);
      this.#sessions.delete(oldest);
    }
    this.#named.set(name, stamp);
    this.open(sessionId, Number.POSITIVE_INFINITY, NAMED_WINDOW);
  }

  #use({ sessionId, acknowledgedBelow, reserve }: WriteId): Session {
    const name = toLatin1(sessionId);
    const isNamed = sessionId.length === NAMED_ID_BYTES && reserve !== true;
    if (isNamed && !this.#sessions.has(name)) this.#openNamed(name, sessionId);
    const session = this.#sessions.get(name);
    if (session === undefined || session.usedAtMs + session.idleTimeoutMs <= this.#nowMs()) {
      this.#sessions.delete(name);
      const message = "the session was closed or has expired: this write was not applied";
      throw new Refusal("SESSION_EXPIRED", message);
    }
    session.usedAtMs = this.#nowMs();
    if (acknowledgedBelow <= session.acknowledgedBelow) return session;
    session.acknowledgedBelow = acknowledgedBelow;
    for (const sequence of session.writes.keys()) {
      if (sequence < session.acknowledgedBelow) session.writes.delete(sequence);
    }
    return session;
  }
}

function replay({ results }: Write, shard: number): unknown {
  const result = results.get(shard);
  if (result instanceof Refusal) throw result;
  return result;
}
