/** Declares metrics that are read at each scrape, and so cost nothing in between. */
import { Counter, Gauge, type Registry } from "@prometheus-io/client";

/** A metric's value. If it is undefined, the series is omitted. */
type Value = number | boolean | undefined;
type Series = Iterable<readonly [label: string | number, value: Value]>;

/** A name that ends in `_total` is a counter, and any other a gauge. */
export class Sampler<Source> {
  readonly #registry: Registry;
  readonly #updates: ((source: Source | undefined) => void)[] = [];

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  one(name: string, help: string, read: (source: Source) => Value): void {
    this.by(undefined, name, help, (source) => [["", read(source)]]);
  }

  /** A metric with one series for each value of `label`. */
  by(label: string | undefined, name: string, help: string, read: (from: Source) => Series): void {
    const labelNames = label === undefined ? [] : [label];
    const init = { name, help, labelNames, registers: [this.#registry] };
    const metric = name.endsWith("_total") ? new Counter(init) : new Gauge(init);
    this.#updates.push((source) => {
      metric.reset();
      // A reset leaves an unlabelled series at zero, which could be misread, for example as a full
      // disk.
      if (label === undefined) metric.remove({});
      for (const [key, value] of source === undefined ? [] : read(source)) {
        const labels = label === undefined ? {} : { [label]: key };
        if (value !== undefined) metric.inc(labels, Number(value));
      }
    });
  }

  /**
   * Returns a sampler for one part of the source. Its metrics have no series while that part is
   * undefined.
   */
  part<Part>(select: (source: Source) => Part | undefined): Sampler<Part> {
    const part = new Sampler<Part>(this.#registry);
    this.#updates.push((source) => part.sample(source === undefined ? undefined : select(source)));
    return part;
  }

  /** @param source undefined while that part of the node is not open */
  sample(source: Source | undefined): void {
    for (const update of this.#updates) update(source);
  }
}

/**
 * Sums a counter over all replicas. The total never decreases, even when a replica moves away or a
 * snapshot replaces its store.
 */
export function runningTotal<Stats>(
  read: (stats: Stats) => number,
): (all: readonly (readonly [replica: object, stats: Stats | undefined])[]) => number {
  const seen = new WeakMap<object, number>();
  let total = 0;
  return (all) => {
    for (const [replica, stats] of all) {
      if (stats === undefined) continue;
      const [before, now] = [seen.get(replica) ?? 0, read(stats)];
      total += now >= before ? now - before : now;
      seen.set(replica, now);
    }
    return total;
  };
}
