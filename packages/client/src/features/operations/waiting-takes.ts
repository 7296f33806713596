/**
 * Implements the waiting of `take` with `waitMs`. A client's waiting calls for one range share a watch.
 * A put wakes one of them, which wakes the next when it returns, so the requests per key do not grow
 * with the number of waiters.
 */
import { WaitingTake } from "@titan/kv-common";
import { Deadline } from "@titan/platform";
import { type RangeBounds, toKeyRange, toLatin1 } from "../../model/keys.js";
import type { Clock } from "../../model/ports.js";
import type { View } from "../view/view.js";
import { EventWatch } from "../watch/watch.js";

/**
 * A watch does not report when an entry's `holdMs` ends, so one call per range also polls this often.
 */
const RETAKE_MS = 1_000;

const groupsByCaller = new WeakMap<object, Map<string, WaitGroup>>();

/** Repeats `attempt` until it has entries. The end of the wait never cuts an attempt off. */
export function takeWithin<Taken>(
  view: View,
  waitMs: number,
  options: RangeBounds & { readonly signal?: AbortSignal | undefined },
  attempt: () => Promise<Taken[]>,
): Promise<Taken[]> {
  const deadline = new Deadline(view.caller.context.clock, waitMs, options.signal);
  return groupOf(view, options).run(deadline, attempt);
}

function groupOf(view: View, bounds: RangeBounds): WaitGroup {
  const range = toKeyRange(bounds);
  const ends = range && [range.prefix, range.start, range.end].map((key) => toLatin1(key));
  const name = JSON.stringify([view.keyspace, ends]);
  const groups = groupsByCaller.get(view.caller) ?? new Map<string, WaitGroup>();
  const group: WaitGroup =
    groups.get(name) ??
    new WaitGroup(view, bounds, () => {
      if (groups.get(name) === group) groups.delete(name);
    });
  groupsByCaller.set(view.caller, groups.set(name, group));
  return group;
}

class WaitGroup {
  readonly #clock: Clock;
  readonly #watch: AsyncIterable<{ readonly type: string }> & { return(): Promise<unknown> };
  readonly #unlist: () => void;
  readonly #members = new Set<WaitingTake>();
  #cancelPoll: (() => void) | undefined;

  /** @param unlist keeps further takes from joining */
  constructor(view: View, { prefix, gt, gte, lt, lte }: RangeBounds, unlist: () => void) {
    this.#clock = view.caller.context.clock;
    this.#unlist = unlist;
    const onError = (): void => this.#wakeOne();
    this.#watch = new EventWatch(view, { prefix, gt, gte, lt, lte, keysOnly: true, onError });
    void this.#listen();
  }

  async run<Taken>(deadline: Deadline, attempt: () => Promise<Taken[]>): Promise<Taken[]> {
    const member = new WaitingTake();
    this.#members.add(member);
    try {
      return await member.run(deadline, attempt, () => this.#pollLater());
    } finally {
      await this.#leave(member);
    }
  }

  async #leave(member: WaitingTake): Promise<void> {
    this.#members.delete(member);
    if (this.#members.size > 0) return this.#wakeOne();
    this.#unlist();
    this.#cancelPoll?.();
    await this.#watch.return();
  }

  #pollLater(): void {
    this.#cancelPoll ??= this.#clock.schedule(RETAKE_MS, () => {
      this.#cancelPoll = undefined;
      this.#wakeOne();
    });
  }

  async #listen(): Promise<void> {
    try {
      for await (const { type } of this.#watch) {
        if (type === "put" || type === "progress") this.#wakeOne();
      }
    } catch {
      // Polling continues, and the next attempt reports a closed client.
    }
    this.#unlist();
    this.#wakeOne();
  }

  /** Wakes one sleeping take. If all are already making an attempt, the first makes another. */
  #wakeOne(): void {
    for (const member of this.#members) if (member.isAsleep) return member.wake();
    const [first] = this.#members;
    first?.wake();
  }
}
