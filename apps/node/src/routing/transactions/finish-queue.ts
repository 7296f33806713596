/**
 * Queues the *verdicts* (commit or abort) for the transaction *parts* that are prepared on one shard,
 * and sends them in `finish` commands. Under load, several verdicts share one command.
 */

import { MAX_PREPARED } from "../../shard/state/prepared-table.js";
import type { LogPosition } from "../../shard/tracking.js";
import type { Finish } from "../../shard/transaction-types.js";

/** `decision` is a position in the deciding shard's log, at or after the commit of the part. */
export type PartVerdict = Finish["parts"][number] & { readonly decision?: LogPosition | undefined };

/** @param isMerged whether the parts were added with `mayMerge` */
type Send = (parts: readonly PartVerdict[], isMerged: boolean) => Promise<unknown>;

interface Batch {
  readonly parts: PartVerdict[];
  readonly isMerged: boolean;
  readonly delivered: Promise<boolean>;
  readonly settle: (isDelivered: boolean) => void;
}

export const MAX_RUNNING_FINISHES = 32;
/** Merged parts become one revision, which must fit in the watch history. */
const MAX_MERGED_PARTS = 64;

export class FinishQueue {
  readonly #send: Send;
  /** The batches that are waiting or running. */
  readonly #byTicket = new Map<number, Batch>();
  readonly #waiting: Batch[] = [];
  /** The waiting batch that further parts join. */
  #open: Batch | undefined;
  #running = 0;

  constructor(send: Send) {
    this.#send = send;
  }

  /** @returns whether the shard has applied the verdict; false at once if the queue is full */
  add(part: PartVerdict, mayMerge: boolean): Promise<boolean> {
    const known = this.#byTicket.get(part.ticket);
    if (known !== undefined) return known.delivered;
    if (this.#byTicket.size >= MAX_PREPARED) return Promise.resolve(false);
    const batch = (mayMerge ? this.#open : undefined) ?? this.#begin(mayMerge);
    batch.parts.push(part);
    if (mayMerge) this.#open = batch.parts.length < MAX_MERGED_PARTS ? batch : undefined;
    this.#byTicket.set(part.ticket, batch);
    return batch.delivered;
  }

  /** The delivery of a part's verdict, if that is waiting or running. */
  delivered(ticket: number): Promise<boolean> | undefined {
    return this.#byTicket.get(ticket)?.delivered;
  }

  #begin(isMerged: boolean): Batch {
    const { promise: delivered, resolve: settle } = Promise.withResolvers<boolean>();
    const batch = { parts: [], isMerged, delivered, settle };
    this.#waiting.push(batch);
    process.nextTick(() => this.#sendNext());
    return batch;
  }

  #sendNext(): void {
    const batch = this.#running < MAX_RUNNING_FINISHES ? this.#waiting.shift() : undefined;
    if (batch === undefined) return;
    if (batch === this.#open) this.#open = undefined;
    this.#running += 1;
    const end = (isDelivered: boolean): void => {
      this.#running -= 1;
      for (const { ticket } of batch.parts) this.#byTicket.delete(ticket);
      batch.settle(isDelivered);
      this.#sendNext();
    };
    this.#send(batch.parts, batch.isMerged).then(
      () => end(true),
      () => end(false),
    );
  }
}
