/**
 * The client sessions of one Raft group. The table records which requests have been applied, and their
 * results (*answers*), so that a request that is proposed twice is applied once (Raft thesis §6.3).
 *
 * The table is part of the replicated state. Every member must make the same changes, which is why the
 * limits are constants and not options. Only the answers may differ between members: after a restart,
 * an on-disk state machine does not rerun the commands that it has applied, so their answers are lost.
 * A request whose answer is lost or evicted is still known to have been applied.
 */

import type { SessionRequest } from "../envelope.js";

/** The maximum number of sessions per group. Opening one more closes the least recently used. */
export const MAX_SESSIONS = 4096;
/**
 * The maximum number of answers that a client has not acknowledged. Further requests are refused.
 */
export const MAX_OPEN_REQUESTS = 256;

/** The maximum total size of a group's answers. Beyond it, the oldest are dropped. */
export const MAX_KEPT_BYTES = 64 * 1024 * 1024;

export interface KeptAnswer {
  /** Undefined until the state machine has answered, and when its answer is not known any more. */
  result: Uint8Array | undefined;
  isKnown: boolean;
}

/** What is to be done with a request. */
export type Verdict =
  /** The request is new: apply it, and keep its result in `answer`. */
  | { readonly kind: "fresh"; readonly answer: KeptAnswer }
  /** The request has been applied before. */
  | { readonly kind: "again"; readonly answer: KeptAnswer }
  /** The client has confirmed the answer, so it was forgotten. */
  | { readonly kind: "answered" }
  | { readonly kind: "no-session" }
  | { readonly kind: "too-many-open" };

export interface Session {
  answeredThrough: number;
  /** The unconfirmed answers, by request number. */
  readonly answers: Map<number, KeptAnswer>;
}

export class SessionTable {
  /** Sessions by client, the least recently used first. */
  readonly #sessions = new Map<number, Session>();
  /**
   * The non-empty answers, oldest first. An answer may belong to a session that was closed before
   * the answer arrived. Invariant: they take at most `MAX_KEPT_BYTES`.
   */
  readonly #kept = new Set<KeptAnswer>();
  #keptBytes = 0;

  get size(): number {
    return this.#sessions.size;
  }

  /** Sessions by client, the least recently used first. */
  entries(): IterableIterator<[number, Session]> {
    return this.#sessions.entries();
  }

  /** Replaces all sessions. */
  load(sessions: Iterable<readonly [number, Session]>): void {
    this.#sessions.clear();
    this.#kept.clear();
    this.#keptBytes = 0;
    for (const [client, session] of sessions) {
      this.#sessions.set(client, session);
      for (const answer of session.answers.values()) {
        if (answer.isKnown) this.keep(answer, answer.result);
      }
    }
  }

  /** Stores the state machine's answer, and drops the oldest ones if they take too many bytes. */
  keep(answer: KeptAnswer, result: Uint8Array | undefined): void {
    answer.result = result;
    answer.isKnown = true;
    if (result === undefined || result.length === 0) return;
    this.#kept.add(answer);
    this.#keptBytes += result.length;
    for (const oldest of this.#kept) {
      if (this.#keptBytes <= MAX_KEPT_BYTES) return;
      this.#release(oldest);
      oldest.result = undefined;
      oldest.isKnown = false;
    }
  }

  /** @param client the log index of the entry that opens the session, which makes it unique */
  open(client: number): void {
    this.#sessions.set(client, { answeredThrough: 0, answers: new Map() });
    if (this.#sessions.size <= MAX_SESSIONS) return;
    const [oldest] = this.#sessions.keys();
    if (oldest !== undefined) this.close(oldest);
  }

  close(client: number): void {
    const answers = this.#sessions.get(client)?.answers.values() ?? [];
    for (const answer of answers) this.#release(answer);
    this.#sessions.delete(client);
  }

  judge({ client, request, answeredThrough }: SessionRequest): Verdict {
    const session = this.#sessions.get(client);
    if (session === undefined) return { kind: "no-session" };
    // Inserting the session again moves it to the end, as the most recently used.
    this.#sessions.delete(client);
    this.#sessions.set(client, session);
    this.#forget(session, answeredThrough);
    if (request <= session.answeredThrough) return { kind: "answered" };
    const known = session.answers.get(request);
    if (known !== undefined) return { kind: "again", answer: known };
    if (session.answers.size >= MAX_OPEN_REQUESTS) return { kind: "too-many-open" };
    const answer: KeptAnswer = { result: undefined, isKnown: false };
    session.answers.set(request, answer);
    return { kind: "fresh", answer };
  }

  #forget(session: Session, answeredThrough: number): void {
    if (answeredThrough <= session.answeredThrough) return;
    session.answeredThrough = answeredThrough;
    for (const [request, answer] of session.answers) {
      if (request > answeredThrough) continue;
      session.answers.delete(request);
      this.#release(answer);
    }
  }

  #release(answer: KeptAnswer): void {
    if (this.#kept.delete(answer)) this.#keptBytes -= answer.result?.length ?? 0;
  }
}
