/**
 * Keeps a leader from replicating a *copy*: a write whose ID it has proposed or applied already. Clients
 * send copies when answers are slow, and each would make the log longer and the answers slower still.
 *
 * A copy waits for the original, and then gets the answer that the session has for it. If there is none,
 * the copy is proposed after all. Safety does not depend on this file, since replicas check every ID.
 */

import { ChurnMap, type Timers, waitFor } from "@titan/platform";
import { KvError } from "../model/kv/kv-error.js";
import { Deadline, type RequestScope, scopeRefusal, timedOut } from "../model/request-scope.js";
import type { RunPut } from "./commands/command-codec.js";
import type { WriteId } from "./commands/definition.js";
import { isSameId } from "./commands/session-id.js";
import type { LogTail } from "./log-tail.js";

interface WriteCopiesDeps {
  readonly clock: Timers;
  readonly tail: LogTail;
  /** The answer that the log would give to a repetition, if the session has one. */
  readonly answerTo: (writeId: WriteId) => Uint8Array | undefined;
}

/** Writes of one session with consecutive sequence numbers. They are proposed, and may yet be applied. */
class Originals {
  copies: Set<() => void> | undefined;

  constructor(
    readonly first: number,
    readonly last: number,
  ) {}
}

interface Session {
  readonly id: Uint8Array;
  readonly originals: Set<Originals>;
  /** A write with a higher sequence number is no copy, so most need no search. */
  highest: number;
}

export class WriteCopies {
  readonly #deps: WriteCopiesDeps;
  /** By {@link keyOf}. Bounded by the writes in flight and Raft's limit on uncommitted entries. */
  readonly #sessions = new ChurnMap<number, Session>();

  constructor(deps: WriteCopiesDeps) {
    this.#deps = deps;
  }

  isCopy(writeId: WriteId): boolean {
    return this.#originalOf(writeId) !== undefined || this.#deps.answerTo(writeId) !== undefined;
  }

  /**
   * Answers a write for which {@link WriteCopies.isCopy} holds.
   * @param propose is called if the original has left no answer
   * @throws KvError `TIMED_OUT`, and what `propose` throws
   */
  async answer(
    writeId: WriteId,
    scope: RequestScope,
    propose: (left: RequestScope) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const { clock, answerTo } = this.#deps;
    const deadline = new Deadline(clock, scope);
    const original = this.#originalOf(writeId);
    if (original !== undefined) {
      const copies = (original.copies ??= new Set());
      await waitFor(clock, scope.timeoutMs + (scope.lateAnswerMs ?? 0), scope.signal, (wake) => {
        copies.add(wake);
        return () => void copies.delete(wake);
      });
    }
    const answer = answerTo(writeId);
    if (answer !== undefined) return answer;
    const left = deadline.scope();
    if (scopeRefusal(left) !== undefined) throw timedOut("unknown");
    return propose(left);
  }

  /**
   * Notes writes as originals until `result` settles, or while this leader may still apply them.
   * @param count how many writes of the session were proposed together, ending with `last`
   */
  track(last: WriteId, result: Promise<unknown>, count = 1): void {
    const { sessionId: id, sequence } = last;
    const key = keyOf(id);
    const session = this.#sessions.get(key) ?? {
      // The ID may be a view of a large message, which must not stay in memory.
      id: new Uint8Array(id),
      originals: new Set(),
      highest: 0,
    };
    // Of two sessions with one key, only the first is tracked.
    if (!isSameId(session.id, id)) return;
    const { tail } = this.#deps;
    const { term } = tail;
    const originals = new Originals(sequence - count + 1, sequence);
    this.#sessions.set(key, session);
    session.originals.add(originals);
    session.highest = Math.max(session.highest, sequence);
    const end = (): void => {
      session.originals.delete(originals);
      if (session.originals.size === 0) this.#sessions.delete(key);
      for (const wake of originals.copies ?? []) wake();
    };
    result.then(end, (error: unknown) => {
      if (error instanceof KvError && error.outcome === "not-applied") return end();
      return tail.decided(term, true).then(end);
    });
  }

  /** As {@link WriteCopies.track}, for puts that were proposed together. */
  trackAll(puts: readonly RunPut[], results: readonly Promise<unknown>[]): void {
    let count = 0;
    puts.forEach(({ writeId }, at) => {
      if (writeId === undefined) return;
      count += 1;
      if (isNext(writeId, puts[at + 1]?.writeId)) return;
      this.track(writeId, results[at] as Promise<unknown>, count);
      count = 0;
    });
  }

  #originalOf({ sessionId, sequence }: WriteId): Originals | undefined {
    const session = this.#sessions.get(keyOf(sessionId));
    if (session === undefined || sequence > session.highest) return undefined;
    if (!isSameId(session.id, sessionId)) return undefined;
    return session.originals
      .values()
      .find(({ first, last }) => first <= sequence && sequence <= last);
  }
}

function isNext(before: WriteId, after: WriteId | undefined): boolean {
  return after?.sequence === before.sequence + 1 && isSameId(after.sessionId, before.sessionId);
}

/** Hashes a session's ID to 30 bits, which V8 need not allocate. */
function keyOf(sessionId: Uint8Array): number {
  let hash = 0;
  for (let at = 0; at < sessionId.length; at += 1)
    hash = Math.imul(hash, 0x01_00_01_93) ^ (sessionId[at] as number);
  return hash & 0x3f_ff_ff_ff;
}
