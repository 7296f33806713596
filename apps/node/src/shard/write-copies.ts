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
import type { WriteId } from "./commands/definition.js";
import { isSameId } from "./commands/session-id.js";
import type { LogTail } from "./log-tail.js";

interface WriteCopiesDeps {
  readonly clock: Timers;
  readonly tail: LogTail;
  /** The answer that the log would give to a repetition, if the session has one. */
  readonly answerTo: (writeId: WriteId) => Uint8Array | undefined;
}

/** A write that has been proposed, and may yet be applied. */
class Original {
  copies: Set<() => void> | undefined;

  constructor(
    readonly key: number,
    readonly writeId: WriteId,
    readonly term: number,
  ) {}
}

export class WriteCopies {
  readonly #deps: WriteCopiesDeps;
  /** By {@link keyOf}. Bounded by the writes in flight and Raft's limit on uncommitted entries. */
  readonly #originals = new ChurnMap<number, Original>();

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

  /** Notes a write as an original until `result` settles, or while this leader may still apply it. */
  track(writeId: WriteId, result: Promise<unknown>): void {
    const key = keyOf(writeId);
    // Of two IDs with one key, only the first is tracked.
    if (this.#originals.has(key)) return;
    const { tail } = this.#deps;
    const original = new Original(key, writeId, tail.term);
    this.#originals.set(key, original);
    const end = (): void => this.#end(original);
    result.then(end, (error: unknown) => {
      if (error instanceof KvError && error.outcome === "not-applied") return end();
      return tail.decided(original.term, true).then(end);
    });
  }

  #end({ key, copies }: Original): void {
    this.#originals.delete(key);
    if (copies !== undefined) for (const wake of copies) wake();
  }

  #originalOf(writeId: WriteId): Original | undefined {
    const original = this.#originals.get(keyOf(writeId));
    if (original?.writeId.sequence !== writeId.sequence) return undefined;
    return isSameId(original.writeId.sessionId, writeId.sessionId) ? original : undefined;
  }
}

/** Hashes an ID to 30 bits, which V8 need not allocate. */
function keyOf({ sessionId, sequence }: WriteId): number {
  let hash = 0;
  for (let at = 0; at < sessionId.length; at += 1)
    hash = Math.imul(hash, 0x01_00_01_93) ^ (sessionId[at] as number);
  return (hash + sequence) & 0x3f_ff_ff_ff;
}
