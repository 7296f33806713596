/**
 * Runs the jobs that the chosen rows need: round by round, in each round phase by phase, in each phase
 * store by store, so that a noisy moment hits all of them alike.
 */

import { fork } from "node:child_process";
import { mkdir, rm } from "node:fs/promises";
import { loadavg } from "node:os";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { ROOT } from "../checkout.js";
import { needsMorePairs } from "../figures.js";
import type { Arguments } from "./arguments.js";
import { isPeer, type StoreName } from "./engines/engine.js";
import { type Job, type JobMessage, type Phase, TURNS_FD } from "./job.js";
import { DATASETS, type Dataset, isMeasured, phaseOf, type Row } from "./rows.js";

export interface Failure {
  readonly store: StoreName;
  readonly what: string;
  readonly error: string;
}

/** Everything that was measured. */
export interface Outcome {
  /** By row and store, one figure per round. */
  readonly figures: ReadonlyMap<Row, ReadonlyMap<StoreName, readonly number[]>>;
  readonly failures: readonly Failure[];
  /** The machine's load average at the end of each round; the benchmark itself makes 1 to 2. */
  readonly loadAverages: readonly number[];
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
const FRESH: readonly Phase["kind"][] = ["durable-put", "space", "order-cost"];
/** What does not vary, or takes so long that it is measured in the first round only. */
const ONCE: readonly Phase["kind"][] = ["space", "call-cost"];
/** Phases that change the loaded store, and so what later phases find. */
const WRITING: readonly Phase["kind"][] = ["mix", "remove", "merge-latency"];
/** A bound in minutes still leaves this many rounds, so that there is a median. */
const LEAST_ROUNDS = 3;

export class BenchmarkRun {
  readonly #options: Arguments;
  readonly #stores: readonly StoreName[];
  readonly #directory: string;
  readonly #figures = new Map<Row, Map<StoreName, number[]>>();
  readonly #loadAverages: number[] = [];
  readonly #failures: Failure[] = [];
  /** Stores whose load of the current dataset failed: there is nothing to measure. */
  readonly #unloaded = new Set<StoreName>();

  /** @param directory for all data, removed by the caller */
  constructor(options: Arguments, stores: readonly StoreName[], directory: string) {
    this.#options = options;
    this.#stores = stores;
    this.#directory = directory;
  }

  async run(): Promise<Outcome> {
    const { rounds, mostRounds } = this.#options;
    const beganAt = performance.now();
    let doubted = this.#options.rows;
    for (let round = 0; round < mostRounds; round += 1) {
      if (round >= rounds) doubted = doubted.filter((row) => this.#isInDoubt(row));
      if (doubted.length === 0) break;
      const rows = withEarlierWrites(doubted, this.#options.rows);
      const roundBeganAt = performance.now();
      for (const dataset of DATASETS) await this.#runDataset(dataset, rows, round);
      this.#loadAverages.push(loadavg()[0] ?? 0);
      const now = performance.now();
      const minutes = ((now - beganAt) / 60_000).toFixed(1);
      console.error(`round ${round + 1} of ${mostRounds} done after ${minutes} minutes`);
      if (this.#isTimeUp(round + 1, now - beganAt, now - roundBeganAt)) break;
    }
    return { figures: this.#figures, failures: this.#failures, loadAverages: this.#loadAverages };
  }

  #isInDoubt(row: Row): boolean {
    const speeds = speedsOf(row, this.#figures);
    return !ONCE.includes(row.phase.kind) && speeds.some(Number.isFinite) && needsMorePairs(speeds);
  }

  /** Whether another round like the last one would end too late. The first one is the longest. */
  #isTimeUp(done: number, elapsedMs: number, lastMs: number): boolean {
    return done >= LEAST_ROUNDS && elapsedMs + lastMs > this.#options.minutes * 60_000;
  }

  async #runDataset(dataset: Dataset, wanted: readonly Row[], round: number): Promise<void> {
    const rows = wanted.filter((row) => row.dataset === dataset);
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
      const pair = steps.filter(({ store }) => !isPeer(store));
      const turns = pair.length === 2 ? new Turns(2) : undefined;
      if (turns) await Promise.all(pair.map((step) => this.#runPhase(step, turns)));
      for (const step of steps) if (!turns || !pair.includes(step)) await this.#runPhase(step);
      // Not earlier: removing one store's files would slow the other's last turn.
      await rm(join(this.#directory, "fresh"), { recursive: true, force: true });
    }
    if (!isKept || round === this.#options.mostRounds - 1) await this.#dropData(dataset);
  }

  async #runPhase(
    step: {
      readonly store: StoreName;
      readonly dataset: Dataset;
      readonly phase: Phase;
      readonly rows: readonly Row[];
    },
    turns?: Turns,
  ): Promise<void> {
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
    const job: Job = {
      store,
      checkout,
      phase,
      directory,
      keys: count,
      valueBytes,
      seed,
      seconds,
      takesTurns: turns !== undefined,
    };
    const message = await runInProcess(job, turns);
    const what = `${count} keys, ${valueBytes} B: ${keyOf(phase)}`;
    if ("error" in message) {
      console.error(`${store} failed, ${what}: ${message.error}`);
      this.#failures.push({ store, what, error: message.error.split("\n")[0] ?? "" });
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

/** `wanted`, and those of `all` that write before one of them: each round has the same data. */
export function withEarlierWrites(wanted: readonly Row[], all: readonly Row[]): readonly Row[] {
  const readers = wanted.filter(({ phase }) => !FRESH.includes(phase.kind));
  const isFollowed = (row: Row, at: number): boolean =>
    readers.some((later) => later.dataset === row.dataset && all.indexOf(later) > at);
  return all.filter(
    (row, at) => wanted.includes(row) || (WRITING.includes(row.phase.kind) && isFollowed(row, at)),
  );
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
function runInProcess(job: Job, turns: Turns | undefined): Promise<JobMessage> {
  return new Promise((resolve) => {
    const child = fork(WORKER, [JSON.stringify(job)], {
      execArgv: ["--expose-gc", `--max-old-space-size=${HEAP_MEBIBYTES}`],
      stdio: ["ignore", "ignore", "inherit", "ipc", "pipe"],
      timeout: TIMEOUT_MS,
    });
    let message: JobMessage | undefined;
    child.on("message", (received: JobMessage) => {
      message = received;
    });
    const line = child.stdio[TURNS_FD] as Duplex;
    line.on("data", (progress: Buffer) => turns?.queue(line, Number(progress.toString())));
    // It breaks only with the worker, whose end is reported below.
    line.on("error", () => undefined);
    child.once("close", () => turns?.leave(line));
    child.once("error", (error) => resolve({ error: error.message }));
    child.once("close", (code, signal) =>
      resolve(message ?? { error: `the process ended with ${signal ?? code ?? "nothing"}` }),
    );
  });
}

/**
 * Lets workers run in turns of milliseconds. A machine's speed drifts by a third within seconds,
 * which would otherwise hide a difference of a twentieth between two commits.
 */
class Turns {
  #workers: number;
  #waiting: { readonly worker: Duplex; readonly progress: number }[] = [];

  constructor(workers: number) {
    this.#workers = workers;
  }

  queue(worker: Duplex, progress: number): void {
    this.#waiting.push({ worker, progress });
    this.#waiting.sort((a, b) => a.progress - b.progress);
    this.#next();
  }

  leave(worker: Duplex): void {
    this.#workers -= 1;
    this.#waiting = this.#waiting.filter((other) => other.worker !== worker);
    this.#next();
  }

  #next(): void {
    if (this.#waiting.length === this.#workers) this.#waiting.shift()?.worker.write("!");
  }
}
