/** The unread keys of one part of a selection on one shard, of which some may be buffered. */
import type { Probe, Probed, SelectionPart } from "./selection.js";

/** Negative if the scan reaches the tail `a` before `b`. */
export type TailOrder = (a: string, b: string) => number;

export class KeySource {
  readonly head: string;
  readonly shard: number;
  /** How many keys the next listing asks for. */
  size = 1;
  /** Whether the shard may have keys beyond the buffered ones. */
  hasMore = true;
  /** The tail of the last key that was listed or passed. */
  reach = "";
  /** How many keys have been listed. */
  listed = 0;
  readonly #reverse: boolean;
  readonly #order: TailOrder;
  /** The bounds of the next probe, in the direction of the scan. The lower one is inclusive. */
  #start: string;
  readonly #end: string;
  #tails: readonly string[] = [];
  #at = 0;

  constructor(
    { head, from, to }: SelectionPart,
    shard: number,
    reverse: boolean,
    order: TailOrder,
  ) {
    this.head = head;
    this.shard = shard;
    this.#reverse = reverse;
    this.#order = order;
    this.#start = reverse ? to : from;
    this.#end = reverse ? from : to;
  }

  get buffered(): number {
    return this.#tails.length - this.#at;
  }

  /** The first buffered tail. */
  get first(): string | undefined {
    return this.#tails[this.#at];
  }

  /** @param through the last tail that the probe may reach. It can leave `from` at or after `to`. */
  probe(limit: number, passes: boolean, through?: string): Probe {
    const { head, shard } = this;
    const cut = through === undefined ? this.#end : this.#boundAfter(through);
    const end = through !== undefined && this.#order(cut, this.#end) < 0 ? cut : this.#end;
    const from = this.#reverse ? end : this.#start;
    return { head, from, to: this.#reverse ? this.#start : end, shard, limit, passes };
  }

  accept({ limit, passes }: Probe, { count, tails }: Probed): void {
    if (!passes) {
      this.#tails = this.buffered === 0 ? tails : this.#tails.slice(this.#at).concat(tails);
      this.#at = 0;
      this.listed += count;
    }
    this.hasMore = count === limit;
    if (this.hasMore) this.continueAfter(tails.at(-1) as string);
  }

  /** Leaves `tail` and those before it out of later probes. */
  continueAfter(tail: string): void {
    this.reach = tail;
    this.#advanceTo(this.#boundAfter(tail));
  }

  /** Removes the buffered tails up to and including `last`, or all of them without it. */
  take(last: string | undefined): readonly string[] {
    const start = this.#at;
    this.#at =
      last === undefined ? this.#tails.length : firstFrom(this.#tails, start, last, 1, this.#order);
    return this.#tails.slice(start, this.#at);
  }

  /** Drops all keys before `tail`, whether they are buffered or not. */
  leapTo(tail: string): void {
    this.#at = firstFrom(this.#tails, this.#at, tail, 0, this.#order);
    this.#advanceTo(this.#reverse ? `${tail}\0` : tail);
  }

  #boundAfter(tail: string): string {
    return this.#reverse ? tail : `${tail}\0`;
  }

  #advanceTo(bound: string): void {
    if (this.#order(bound, this.#start) > 0) this.#start = bound;
  }
}

/** The first index from `start` on whose tail has an order of at least `least` relative to `tail`. */
export function firstFrom(
  tails: readonly string[],
  start: number,
  tail: string,
  least: 0 | 1,
  order: TailOrder,
): number {
  let low = start;
  for (let high = tails.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (order(tails[middle] as string, tail) < least) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function earliest(tails: readonly string[], order: TailOrder): string | undefined {
  return tails.reduce<string | undefined>(
    (best, tail) => (best === undefined || order(tail, best) < 0 ? tail : best),
    undefined,
  );
}
