/** Delivers verdicts to prepared parts. Recovery repeats any delivery that fails. */

import { KvError } from "../../model/kv/kv-error.js";
import { type Revision, type TxnOperation, toRevision } from "../../model/kv/requests.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { WriteId } from "../../shard/commands/definition.js";
import type { Branch, Finish, PartName, Verdict } from "../../shard/transaction-types.js";
import type { RoutingDeps } from "../attempts.js";
import type { ShardRequests } from "../shard-requests.js";
import type { TransactionStats } from "./transaction-stats.js";

export const BACKGROUND: RequestScope = { timeoutMs: 5_000 };
/** Merged parts become one revision, which must fit in the watch history. */
const MERGED = { parts: 64, stepsEach: 16, bytesEach: 16 * 1024 };
/** Under load, a finish waits briefly to share a Raft round with the shard's next command. */
const LINGER = { minActive: 16, ms: 3 };

interface FinisherDeps extends Pick<RoutingDeps, "view" | "clock"> {
  readonly requests: ShardRequests;
  readonly stats: TransactionStats;
}

interface Queue {
  readonly parts: Finish["parts"][number][];
  cancel?: () => void;
}

export class Finisher {
  readonly #deps: FinisherDeps;
  /** The verdicts that have not been sent yet, by shard. */
  readonly #queues = new Map<number, Queue>();
  readonly #running = new Set<Promise<unknown>>();

  constructor(deps: FinisherDeps) {
    this.#deps = deps;
  }

  /** Finishes a part in the background. @param steps what it applies, if that is known */
  finishLater(
    { shard, ticket }: PartName,
    verdict: Verdict,
    steps?: readonly TxnOperation[],
  ): void {
    if (ticket === 0) return;
    if (verdict !== "abort" && !(steps && isSmall(steps))) {
      this.#send(shard, [{ ticket, verdict }]);
      return;
    }
    const { parts } = this.#queues.get(shard) ?? this.#openQueue(shard);
    if (parts.push({ ticket, verdict }) === MERGED.parts) this.flush(shard);
  }

  flush(shard: number): void {
    const queue = this.#queues.get(shard);
    if (queue === undefined) return;
    this.#queues.delete(shard);
    queue.cancel?.();
    this.#send(shard, queue.parts);
  }

  /** Only for parts that no decision can commit any more. */
  abort(parts: readonly PartName[]): void {
    for (const part of parts) this.finishLater(part, "abort");
  }

  /**
   * Applies a committed part. A failure does not fail the transaction, which is already durable.
   * @returns the revision of its writes, or else its ticket, which lies between that revision and
   *   the keys' previous ones
   */
  async finish(
    part: PartName,
    verdict: Branch,
    writeId: WriteId | undefined,
    limits: RequestScope,
  ): Promise<Revision> {
    const { shard, ticket } = part;
    try {
      const body: Finish = { type: "finish", parts: [{ ticket, verdict }] };
      const { applied, revision } = await this.#deps.requests.write(shard, body, writeId, limits);
      if (applied > 0) return revision;
    } catch (error) {
      this.finishLater(part, verdict);
      if (!(error instanceof KvError)) throw error;
    }
    return toRevision(ticket);
  }

  /** Makes the home abort the parts that it has not committed, and delivers its verdicts. */
  async resolve(
    home: number,
    parts: readonly PartName[],
    limits: RequestScope,
  ): Promise<readonly Verdict[]> {
    const body = { type: "resolve", parts } as const;
    const { verdicts } = await this.#deps.requests.write(home, body, undefined, limits);
    for (const [at, verdict] of verdicts.entries()) {
      const part = parts[at];
      if (part !== undefined) this.finishLater(part, verdict);
    }
    return verdicts;
  }

  resolveLater(home: number, parts: readonly PartName[]): void {
    this.#track(this.resolve(home, parts, BACKGROUND));
  }

  /** Resolves when no background work is left. */
  async idle(): Promise<void> {
    while (this.#queues.size + this.#running.size > 0) {
      for (const shard of this.#queues.keys()) this.flush(shard);
      await Promise.allSettled(this.#running);
    }
  }

  #openQueue(shard: number): Queue {
    const { view, clock, stats } = this.#deps;
    const queue: Queue = { parts: [] };
    this.#queues.set(shard, queue);
    const flush = (): void => this.flush(shard);
    if (stats.active >= LINGER.minActive && view.isUncontended?.(shard) === true) {
      queue.cancel = clock.schedule(LINGER.ms, flush);
    } else process.nextTick(flush);
    return queue;
  }

  #send(shard: number, parts: Finish["parts"]): void {
    const { requests } = this.#deps;
    const send = async () =>
      requests.write(shard, { type: "finish", parts }, undefined, BACKGROUND);
    this.#track(send());
  }

  #track(work: Promise<unknown>): void {
    const end = (): boolean => this.#running.delete(work);
    this.#running.add(work);
    work.then(end, end);
  }
}

function isSmall(steps: readonly TxnOperation[]): boolean {
  if (steps.length > MERGED.stepsEach) return false;
  let bytes = 0;
  for (const step of steps)
    bytes += step.key.length + (step.type === "put" ? step.value.length : 0);
  return bytes <= MERGED.bytesEach;
}
