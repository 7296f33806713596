/** Delivers verdicts to prepared parts. Recovery repeats any delivery that fails. */

import { KvError } from "../../model/kv/kv-error.js";
import { type Revision, type TxnOperation, toRevision } from "../../model/kv/requests.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { WriteId } from "../../shard/commands/definition.js";
import type { Branch, Finish, PartName, Verdict } from "../../shard/transaction-types.js";
import type { ShardRequests } from "../shard-requests.js";

export const BACKGROUND: RequestScope = { timeoutMs: 5_000 };
/** Merged parts become one revision, which must fit in the watch history. */
const MERGED = { parts: 64, stepsEach: 16, bytesEach: 16 * 1024 };

export class Finisher {
  readonly #requests: ShardRequests;
  /** The verdicts of this turn, by shard. */
  readonly #queued = new Map<number, Finish["parts"][number][]>();
  readonly #running = new Set<Promise<unknown>>();

  constructor(requests: ShardRequests) {
    this.#requests = requests;
  }

  /**
   * Finishes a part in the background. A shard's small parts of one turn share a command.
   * @param steps what it applies, if that is known
   */
  finishLater(
    { shard, ticket }: PartName,
    verdict: Verdict,
    steps?: readonly TxnOperation[],
  ): void {
    if (ticket === 0) return;
    const mayMerge = verdict === "abort" || (steps !== undefined && isSmall(steps));
    const queued = mayMerge ? this.#queued.get(shard) : undefined;
    if (queued !== undefined && queued.length < MERGED.parts) {
      queued.push({ ticket, verdict });
      return;
    }
    const parts = [{ ticket, verdict }];
    if (mayMerge) this.#queued.set(shard, parts);
    this.#track(this.#send(shard, parts));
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
      const { applied, revision } = await this.#requests.write(shard, body, writeId, limits);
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
    const { verdicts } = await this.#requests.write(home, body, undefined, limits);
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
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
  }

  async #send(shard: number, parts: Finish["parts"]): Promise<void> {
    await new Promise((resolve) => process.nextTick(resolve));
    if (this.#queued.get(shard) === parts) this.#queued.delete(shard);
    await this.#requests.write(shard, { type: "finish", parts }, undefined, BACKGROUND);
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
