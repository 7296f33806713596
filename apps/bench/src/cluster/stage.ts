/**
 * The cluster benchmark consists of named *parts*. A `Stage` is the environment in which one part
 * runs: it has the settings, closes the part's resources and stores its samples.
 */

import { fixed, median } from "../figures.js";
import { warmUp } from "../warm-up.js";

export interface Settings {
  /** The built checkout of Titan that is measured. */
  readonly checkout: string;
  /** All checkouts of the run, this one included. They must take the same samples. */
  readonly checkouts: readonly string[];
  /** The directory for the part's data. It is removed afterwards. */
  readonly directory: string;
  readonly rounds: number;
  /** The duration of one measurement. */
  readonly ms: number;
  /** How often a fault is repeated. */
  readonly trials: number;
  /** The number of records or keys, in the parts that depend on the size of their data. */
  readonly records: number;
  /** Whether other stores are to be measured. */
  readonly wantsPeers: boolean;
  /** Whether etcd is installed and wanted. Redis is measured only beside it. */
  readonly hasEtcd: boolean;
  readonly sampler: Sampler;
}

/** Decides when a sample is taken, so that two stages can be compared. */
export type Sampler = (label: string, run: () => Promise<Figures>) => Promise<Figures>;

export type Figures = Readonly<Record<string, number>>;

/** Measures one subject, and returns its Markdown table. */
export type Part = (stage: Stage) => Promise<string>;

export class Stage {
  readonly settings: Settings;
  readonly samples = new Map<string, Figures[]>();
  readonly #closers: (() => unknown)[] = [];

  constructor(settings: Settings) {
    this.settings = settings;
  }

  /** Closes `resource` when the part ends, in reverse order. */
  use<Resource extends { close(): unknown }>(resource: Resource): Resource {
    this.#closers.unshift(() => resource.close());
    return resource;
  }

  async close(): Promise<void> {
    for (const close of this.#closers.splice(0)) await close();
  }

  /** Takes one sample, and keeps it under `label`. */
  async sample(label: string, run: () => Promise<Figures>): Promise<void> {
    const figures = await this.settings.sampler(label, run);
    this.samples.set(label, [...(this.samples.get(label) ?? []), figures]);
  }

  /**
   * Warms up each cell, and keeps no figures. Every cell needs its own workload for this, because
   * many callers share messages and log entries, and so skip most of the code of a single call.
   */
  async warmUp(cells: readonly Cell[]): Promise<void> {
    for (const [, run] of cells) {
      await warmUp(async () => ({ opsPerSecond: (await run())["opsPerSecond"] ?? Number.NaN }));
    }
  }

  /** Samples all cells round by round, so that noise affects them equally. */
  async interleave(cells: readonly Cell[], rounds = this.settings.rounds): Promise<void> {
    for (let round = 1; round <= rounds; round += 1) {
      for (const [label, run] of round % 2 === 1 ? cells : cells.toReversed()) {
        await this.sample(label, run);
      }
    }
  }

  all(label: string, field = "opsPerSecond"): number[] {
    return (this.samples.get(label) ?? []).map((figures) => figures[field] ?? Number.NaN);
  }

  /** NaN where nothing was measured. */
  median(label: string, field?: string): number {
    return median(this.all(label, field));
  }

  sum(label: string, field: string): number {
    return this.all(label, field).reduce((sum, one) => sum + one, 0);
  }

  max(label: string, field: string): number {
    return Math.max(...this.all(label, field));
  }

  /** The ratio of two medians, formatted. */
  ratio(label: string, other: string, field?: string): string {
    return fixed(this.median(label, field) / this.median(other, field), 2);
  }

  /** Calls per second, with the median and the 99th percentile of their latency in ms. */
  describe(label: string): string {
    if (!this.samples.has(label)) return "–";
    const [p50, p99] = [this.median(label, "p50Ms"), this.median(label, "p99Ms")];
    return `${fixed(this.median(label))} (${fixed(p50, 2)} / ${fixed(p99, 1)})`;
  }
}

export type Cell = readonly [label: string, run: () => Promise<Figures>];
