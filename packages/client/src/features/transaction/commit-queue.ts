/**
 * Sends the transaction commits of one client. Each commit is a separate request, with its own
 * revision, outcome and interceptors. It is sent immediately, with two exceptions:
 *
 * - Under load, a commit that has read a key which another commit in flight writes waits for that
 *   commit here, instead of waiting for its locks on the servers.
 * - A commit that would probably not finish before its deadline is not sent, so that it fails as
 *   "not-applied" and not with an unknown outcome.
 */
import {
  type CommitRequest,
  type CommitResult,
  type KeyRead,
  nameInKeyspace,
  type TransactionCall,
} from "@titan/kv-common";
import { ChurnMap, ChurnSet, within } from "@titan/platform";
import { toLatin1 } from "../../model/keys.js";
import type { Clock } from "../../model/ports.js";
import type { Read } from "./reads.js";

/**
 * With fewer requests in flight than this, a commit never waits for another, since that one may be
 * stuck on a failed shard.
 */
const BUSY_REQUESTS = 4;
/** The share of its remaining time that a commit waits for another that writes its keys. */
const MAX_WAIT_SHARE = 0.25;
const MARGIN_MS = 10;

export interface CommitSender {
  readonly keyspace: string;
  /** The last part of the deadline, in which a commit may be held back. Load doubles it. */
  readonly lateMs: number;
  /** Observes the call's deadline and signal, and reports the outcome if they end the request. */
  send(request: CommitRequest<Read>, call: TransactionCall): Promise<CommitResult>;
}

/** A request in flight. */
interface Sent {
  readonly keyspace: string;
  readonly writes: readonly KeyRead[];
  readonly answer: Promise<CommitResult>;
  /** The names of its keys, once they are listed. */
  names: readonly string[];
}

export class CommitQueue {
  readonly #clock: Clock;
  /** The first listed request in flight that writes each key. */
  readonly #writers = new ChurnMap<string, Sent>();
  /** Keys are listed only when a commit looks for one, which a lone loader never does. */
  readonly #unlisted = new ChurnSet<Sent>();
  #requests = 0;
  /** The duration of the slowest recent request, which fades with each faster one. */
  #slowestMs = 0;
  /** When the newest of the answered requests was sent. */
  #answeredSentMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async commit(
    sender: CommitSender,
    request: CommitRequest<Read>,
    call: TransactionCall,
  ): Promise<CommitResult> {
    const { keyspace } = sender;
    const checked =
      call.mayGiveWay === true && this.#requests >= BUSY_REQUESTS ? request.reads : [];
    let ended: Promise<never> | undefined;
    for (;;) {
      if (checked.length > 0) this.#listWriters();
      const read = checked.find((one) => this.#writers.has(nameOf(keyspace, one)));
      if (read === undefined) break;
      const hasWritten = (this.#writers.get(nameOf(keyspace, read)) as Sent).answer.then(
        ({ committed }) => committed,
        () => false,
      );
      ended ??= endOf(call);
      const maxWaitMs = Math.ceil(MAX_WAIT_SHARE * call.remainingMs());
      const isChanged = await within(this.#clock, maxWaitMs, Promise.race([ended, hasWritten]));
      if (isChanged === true) return { committed: false, keys: [read.key] };
      if (isChanged === undefined) break;
    }
    // The call ends during this wait, unless its default deadline has been extended meanwhile.
    while (!this.#hasTime(sender, call)) {
      ended ??= endOf(call);
      await within(this.#clock, Math.ceil(call.remainingMs()) + 1, ended);
    }
    call.onEndInCommit = undefined;

    const sentMs = this.#clock.monotonicMs();
    const answer = sender.send(request, call);
    const sent: Sent = { keyspace, writes: request.writes, answer, names: [] };
    this.#unlisted.add(sent);
    this.#requests += 1;
    try {
      const result = await answer;
      this.#noteAnswer(sentMs);
      return result;
    } finally {
      this.#requests -= 1;
      this.#unlisted.delete(sent);
      for (const name of sent.names)
        if (this.#writers.get(name) === sent) this.#writers.delete(name);
    }
  }

  #listWriters(): void {
    for (const sent of this.#unlisted.values()) {
      this.#unlisted.delete(sent);
      sent.names = sent.writes.map((write) => nameOf(sent.keyspace, write));
      for (const name of sent.names) if (!this.#writers.has(name)) this.#writers.set(name, sent);
    }
  }

  /**
   * Updates the estimate of a commit's duration. A request that a much later one has overtaken is
   * ignored, because it was waiting for its own shard, locks or quota.
   */
  #noteAnswer(sentMs: number): void {
    const tookMs = this.#clock.monotonicMs() - sentMs;
    if (this.#answeredSentMs > sentMs + tookMs / 2) return;
    this.#answeredSentMs = Math.max(this.#answeredSentMs, sentMs);
    this.#slowestMs = Math.max(0.9 * this.#slowestMs, tookMs);
  }

  /** Whether enough time remains to send the commit, judging by the duration of recent ones. */
  #hasTime(sender: CommitSender, call: TransactionCall): boolean {
    const lateMs = this.#requests > 0 ? 2 * sender.lateMs : sender.lateMs;
    return call.remainingMs() >= Math.min(lateMs, 2 * this.#slowestMs + MARGIN_MS);
  }
}

function nameOf(keyspace: string, { key }: KeyRead): string {
  return nameInKeyspace(keyspace, toLatin1(key));
}

/** Rejects if the call ends before its commit is sent. */
function endOf(call: TransactionCall): Promise<never> {
  return new Promise((_, reject) => {
    call.onEndInCommit = reject;
  });
}
