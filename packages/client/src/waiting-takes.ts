/**
 * Takes with `waitMs`. A client's takes of one range share a watch. A put wakes one of them, and
 * each wakes another when it leaves, so the calls per key do not grow with the number of waiters.
 */
import { onAbort } from "@titan/platform";
import { type RangeBounds, toBoundedRange, toLatin1 } from "./keys.js";
import type { Clock } from "./ports.js";
import type { View } from "./view.js";
import { EventWatch } from "./watch/watch.js";

/** No watch reports the end of a hold, so one take of each range also polls this often. */
const RETAKE_MS = 1_000;

const groupsByCaller = new WeakMap<object, Map<string, WaitGroup>>();

/** Repeats `attempt` until it has entries. The end of the wait never cuts an attempt off. */
export async function takeWithin<Taken>(
  view: View,
  waitMs: number,
  options: RangeBounds & { readonly signal?: AbortSignal | undefined },
  attempt: () => Promise<Taken[]>,
): Promise<Taken[]> {
  const { clock } = view.caller.context;
  const endMs = clock.monotonicMs() + waitMs;
  const group = groupOf(view, options);
  group.join();
  try {
    for (let leftMs = waitMs; leftMs > 0; leftMs = endMs - clock.monotonicMs()) {
      await group.sleep(leftMs, options.signal);
      const entries = await attempt();
      if (entries.length > 0) return entries;
    }
    return [];
  } finally {
    await group.leave();
  }
}

function groupOf(view: View, bounds: RangeBounds): WaitGroup {
  const range = toBoundedRange(bounds, "take()");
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
  readonly #sleepers = new Set<() => void>();
  #members = 0;
  /** A wake-up came while every member was making an attempt. */
  #hasMissed = false;
  #cancelPoll: (() => void) | undefined;

  /** @param unlist keeps further takes from joining */
  constructor(view: View, { prefix, gt, gte, lt, lte }: RangeBounds, unlist: () => void) {
    this.#clock = view.caller.context.clock;
    this.#unlist = unlist;
    const onError = (): void => this.#wakeOne();
    this.#watch = new EventWatch(view, { prefix, gt, gte, lt, lte, keysOnly: true, onError });
    void this.#listen();
  }

  join(): void {
    this.#members += 1;
  }

  async leave(): Promise<void> {
    this.#members -= 1;
    if (this.#members > 0) return this.#wakeOne();
    this.#unlist();
    this.#cancelPoll?.();
    await this.#watch.return();
  }

  async sleep(maxMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#hasMissed) {
      this.#hasMissed = false;
      return;
    }
    this.#cancelPoll ??= this.#clock.schedule(RETAKE_MS, () => {
      this.#cancelPoll = undefined;
      this.#wakeOne();
    });
    const cancels: (() => void)[] = [];
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(wake);
        resolve();
      };
      this.#sleepers.add(wake);
      cancels.push(this.#clock.schedule(Math.min(Math.ceil(maxMs), 2 ** 31 - 1), wake));
      if (signal !== undefined) cancels.push(onAbort(signal, wake));
    });
    for (const cancel of cancels) cancel();
  }

  async #listen(): Promise<void> {
    try {
      for await (const { type } of this.#watch) {
        if (type === "put" || type === "progress") this.#wakeOne();
      }
    } catch {
      // Polling goes on, and the next attempt reports a closed client.
    }
    this.#unlist();
    this.#wakeOne();
  }

  #wakeOne(): void {
    const [wake] = this.#sleepers;
    this.#hasMissed = wake === undefined;
    wake?.();
  }
}
