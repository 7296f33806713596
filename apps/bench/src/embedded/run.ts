/**
 * Runs the jobs that the chosen rows need: round by round, in each round phase by phase, in each phase
 * store by store, so that noise affects all stores equally.
 */

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { ROOT } from "../checkout.js";
import { runJob } from "../processes.js";
import type { Arguments } from "./arguments.js";
import type { StoreName } from "./engines/engine.js";
import type { Job, Metrics, Phase } from "./job.js";
import { DATASETS, type Dataset, isMeasured, phaseOf, type Row } from "./rows.js";

/** Everything that was measured. */
export interface Outcome {
  /** By row and store, one figure per round. */
  readonly figures: ReadonlyMap<Row, ReadonlyMap<StoreName, readonly number[]>>;
  readonly failures: readonly string[];
}

/** How many times as fast as `titan-before` Titan was, round by round. */
export function speedsOf(row: Row, figures: Outcome["figures"]): number[] {
  const byStore = figures.get(row);
  const [now = [], before = []] = [byStore?.get("titan"), byStore?.get("titan-before")];
  return now.map((figure, round) => {
    const ratio = figure / (before[round] ?? Number.NaN);
    return row.unit === "per second" ? ratio : 1 / ratio;
  });
}

const WORKER = join(import.meta.dirname, "worker.js");
const NODE_FLAGS = ["--expose-gc", "--max-old-space-size=8192"];
const LOAD: Phase = { kind: "load" };
/** Phases that begin with an empty store of their own. */
const FRESH: readonly Phase["kind"][] = ["durable-put", "transfer"];

export class BenchmarkRun {
  readonly #options: Arguments;
  readonly #figures = new Map<Row, Map<StoreName, number[]>>();
  readonly #failures: string[] = [];
  /** Stores whose load of the current dataset failed: there is nothing to measure. */
  readonly #unloaded = new Set<StoreName>();

  constructor(options: Arguments) {
    this.#options = options;
  }

  async run(): Promise<Outcome> {
    const { rounds } = this.#options;
    for (let round = 0; round < rounds; round += 1) {
      console.error(`round ${round + 1} of ${rounds}`);
      for (const dataset of DATASETS) await this.#runDataset(dataset, round);
    }
    return { figures: this.#figures, failures: this.#failures };
  }

  async #runDataset(dataset: Dataset, round: number): Promise<void> {
    const { stores, directory, rounds } = this.#options;
    const rows = this.#options.rows.filter((row) => row.dataset === dataset);
    const isKept = dataset.keysFactor > 1;
    for (const phase of phasesOf(rows)) {
      // The largest dataset is loaded only once, because that takes long.
      if (phase.kind === "load" && isKept && round > 0) continue;
      for (const store of rotated(stores, round)) {
        const own = rows.filter((row) => isMeasured(row, store));
        const measured = own.filter((row) => keyOf(phaseOf(row, store)) === keyOf(phase));
        const needsData = own.some((row) => !FRESH.includes(row.phase.kind));
        const isNeeded = measured.length > 0 || (phase.kind === "load" && needsData);
        if (isNeeded) await this.#runPhase(store, dataset, phase, measured);
      }
      await remove(join(directory, "fresh"));
    }
    if (isKept && round < rounds - 1) return;
    await remove(join(directory, dataset.name));
    this.#unloaded.clear();
  }

  async #runPhase(store: StoreName, dataset: Dataset, phase: Phase, rows: readonly Row[]) {
    const isFresh = FRESH.includes(phase.kind);
    const directory = join(this.#options.directory, isFresh ? "fresh" : dataset.name, store);
    if (isFresh || phase.kind === "load") {
      await remove(directory);
      await mkdir(directory, { recursive: true });
    } else if (this.#unloaded.has(store)) return;
    const { before, seed, seconds } = this.#options;
    const { valueBytes } = dataset;
    const keys = Math.round(this.#options.keys * dataset.keysFactor);
    const checkout = store === "titan-before" && before !== undefined ? before : ROOT;
    const job: Job = { store, checkout, phase, directory, keys, valueBytes, seed, seconds };
    const { results, ending } = await runJob(WORKER, job, NODE_FLAGS);
    const [metrics] = results as Metrics[];
    const what = `${keys} keys, ${valueBytes} B: ${keyOf(phase)}`;
    console.error(`${store}, ${what}: ${metrics === undefined ? ending : JSON.stringify(metrics)}`);
    if (metrics === undefined) {
      this.#failures.push(`${store} failed (${what}): ${ending}`);
      if (phase.kind === "load") this.#unloaded.add(store);
    } else for (const row of rows) this.#record(row, store, metrics);
  }

  #record(row: Row, store: StoreName, metrics: Metrics): void {
    const figure = metrics[row.metric];
    if (figure === undefined) throw new Error(`assertion: no ${row.metric} for ${row.id}`);
    const byStore = this.#figures.get(row) ?? new Map<StoreName, number[]>();
    this.#figures.set(row, byStore);
    byStore.set(store, [...(byStore.get(store) ?? []), figure]);
  }
}

function remove(directory: string): Promise<void> {
  return rm(directory, { recursive: true, force: true });
}

/**
 * Lists the rows' phases in order, without duplicates. A load comes before the first phase that
 * needs data.
 */
function phasesOf(rows: readonly Row[]): readonly Phase[] {
  const phases = new Map<string, Phase>();
  for (const row of rows) {
    if (!FRESH.includes(row.phase.kind)) phases.set(keyOf(LOAD), LOAD);
    phases.set(keyOf(row.phase), row.phase);
    if (row.titanPhase !== undefined) phases.set(keyOf(row.titanPhase), row.titanPhase);
  }
  return [...phases.values()];
}

function keyOf(phase: Phase): string {
  return Object.values(phase).join(" ");
}

function rotated<T>(items: readonly T[], by: number): readonly T[] {
  const at = by % items.length;
  return [...items.slice(at), ...items.slice(0, at)];
}
