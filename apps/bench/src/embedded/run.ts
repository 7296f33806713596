/**
 * Runs the jobs that the chosen rows need: round by round, in each round phase by phase, in each phase
 * store by store, so that noise affects all stores equally.
 */

import { fork } from "node:child_process";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { ROOT } from "../checkout.js";
import type { Arguments } from "./arguments.js";
import type { StoreName } from "./engines/engine.js";
import type { Job, JobMessage, Phase } from "./job.js";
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

const LOAD: Phase = { kind: "load" };
/** Phases that begin with an empty store of their own. */
const FRESH: readonly Phase["kind"][] = ["durable-put", "transfer", "space"];
/** What does not vary, or takes so long that it is measured in the first round only. */
const ONCE: readonly Phase["kind"][] = ["space"];

export class BenchmarkRun {
  readonly #options: Arguments;
  readonly #stores: readonly StoreName[];
  readonly #directory: string;
  readonly #figures = new Map<Row, Map<StoreName, number[]>>();
  readonly #failures: string[] = [];
  /** Stores whose load of the current dataset failed: there is nothing to measure. */
  readonly #unloaded = new Set<StoreName>();

  /** @param directory for all data, removed by the caller */
  constructor(options: Arguments, stores: readonly StoreName[], directory: string) {
    this.#options = options;
    this.#stores = stores;
    this.#directory = directory;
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
    const rows = this.#options.rows.filter((row) => row.dataset === dataset);
    if (rows.length === 0) return;
    const isKept = dataset.keysFactor > 1;
    for (const phase of phasesOf(rows)) {
      // Loading ten times as much takes long.
      const isOnce = (phase.kind === "load" && isKept) || ONCE.includes(phase.kind);
      if (isOnce && round > 0) continue;
      const steps = rotated(this.#stores, round).flatMap((store) => {
        const own = rows.filter((row) => isMeasured(row, store));
        const measured = own.filter((row) => keyOf(phaseOf(row, store)) === keyOf(phase));
        const needsData = own.some((row) => !FRESH.includes(row.phase.kind));
        const isNeeded = measured.length > 0 || (phase.kind === "load" && needsData);
        const hasData =
          FRESH.includes(phase.kind) || phase.kind === "load" || !this.#unloaded.has(store);
        return isNeeded && hasData ? [{ store, dataset, phase, rows: measured }] : [];
      });
      for (const step of steps) await this.#runPhase(step);
      await rm(join(this.#directory, "fresh"), { recursive: true, force: true });
    }
    if (!isKept || round === this.#options.rounds - 1) await this.#dropData(dataset);
  }

  async #runPhase(step: {
    readonly store: StoreName;
    readonly dataset: Dataset;
    readonly phase: Phase;
    readonly rows: readonly Row[];
  }): Promise<void> {
    const { store, dataset, phase, rows } = step;
    const isFresh = FRESH.includes(phase.kind);
    const directory = join(this.#directory, isFresh ? "fresh" : dataset.name, store);
    if (isFresh || phase.kind === "load") {
      await rm(directory, { recursive: true, force: true });
      await mkdir(directory, { recursive: true });
      this.#unloaded.delete(store);
    }
    const { before, keys, seed, seconds } = this.#options;
    const { valueBytes } = dataset;
    const count = Math.round(keys * dataset.keysFactor);
    const checkout = store === "titan-before" && before !== undefined ? before : ROOT;
    const job: Job = { store, checkout, phase, directory, keys: count, valueBytes, seed, seconds };
    const message = await runInProcess(job);
    const what = `${count} keys, ${valueBytes} B: ${keyOf(phase)}`;
    if ("error" in message) {
      console.error(`${store} failed, ${what}: ${message.error}`);
      this.#failures.push(`${store} failed (${what}): ${message.error.split("\n")[0]}`);
      if (phase.kind === "load") this.#unloaded.add(store);
      return;
    }
    const { metrics } = message;
    console.error(`${store}, ${what}: ${JSON.stringify(metrics)}`);
    for (const row of rows) this.#record(row, store, metrics);
  }

  #record(row: Row, store: StoreName, metrics: Readonly<Record<string, number>>): void {
    const figure = metrics[row.metric];
    if (figure === undefined) throw new Error(`assertion: no ${row.metric} for ${row.id}`);
    const byStore = this.#figures.get(row) ?? new Map<StoreName, number[]>();
    this.#figures.set(row, byStore);
    byStore.set(store, [...(byStore.get(store) ?? []), figure]);
  }

  async #dropData(dataset: Dataset): Promise<void> {
    await rm(join(this.#directory, dataset.name), { recursive: true, force: true });
    this.#unloaded.clear();
  }
}

/** In the order of the rows, each once, with a load before the first that needs data. */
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

const WORKER = join(import.meta.dirname, "worker.js");
/** The slowest peer takes minutes to load ten million keys. */
const TIMEOUT_MS = 30 * 60_000;
const HEAP_MEBIBYTES = 8192;

/** Never rejects: a worker that crashes or takes too long gives an error message. */
function runInProcess(job: Job): Promise<JobMessage> {
  return new Promise((resolve) => {
    const child = fork(WORKER, [JSON.stringify(job)], {
      execArgv: ["--expose-gc", `--max-old-space-size=${HEAP_MEBIBYTES}`],
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      timeout: TIMEOUT_MS,
    });
    let message: JobMessage | undefined;
    child.on("message", (received: JobMessage) => {
      message = received;
    });
    child.once("error", (error) => resolve({ error: error.message }));
    child.once("close", (code, signal) =>
      resolve(message ?? { error: `the process exited with ${signal ?? code}` }),
    );
  });
}
