/**
 * A store whose live data stays the same must stay the same size. Each seed chooses lasting data, a
 * turnover and the kind of program. The store is measured during some turnover, and then during ten
 * times as much. `TITAN_SEED` is the first seed, and `TITAN_RUNS` the number of seeds for each index.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, test } from "vitest";
import { runSizes } from "../../src/index/disk/runs/run-sizes.js";
import type { Bitcask, Random, Snapshot } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { INDEX_MODES, type IndexMode } from "../crash/index-modes.js";
import { AgingMachine } from "./aging-machine.js";
import { ROUND_MS, TURNOVER_KINDS, Turnover, type TurnoverPlan } from "./turnover.js";

const FIRST_SEED = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 8);
/** With a disk index, this seed is measured while nearly full upper levels are being compacted. */
const PEAKING_SEED = 1046421183;
const FILE_BYTES = 4096;
const YOUNG_ROUNDS = 8;
const ROUNDS = 11 * YOUNG_ROUNDS;
const TINY_MEMTABLE = 100;
/** What an entry with one of the turnover's keys takes in the runs of such a memtable. */
const TINY_ENTRY_BYTES = 100;
const DATA = /\.data(\.tmp)?$/;

/**
 * A server runs throughout. A script writes one round, and no timer fires before it closes the store
 * or exits. A restarting program does either from time to time.
 */
const PROGRAMS = ["server", "restarting", "closing script", "exiting script"] as const;

interface Plan extends TurnoverPlan {
  readonly program: (typeof PROGRAMS)[number];
  readonly hasSnapshot: boolean;
  readonly options: InternalOptions;
}

type Figures = Record<keyof typeof NOISE, number>;

/** The amounts by which the figures of a small store vary, whatever its age. */
const NOISE = {
  dataBytes: 2 * FILE_BYTES,
  // A young disk index may not have written its first runs.
  indexBytes: 8 * FILE_BYTES,
  files: 16,
  listedFiles: 12,
  indexEntries: 150,
  openingBytes: 8 * FILE_BYTES,
  /** What an opening reads if it has no saved index. */
  loadedBytes: 8 * FILE_BYTES,
  timers: 3,
};

/**
 * The bytes by which a disk index swings between compactions, whatever its age and live data. Tiny
 * memtables fill the upper levels, which a young store has not yet done. Level `n` is due when it has
 * `tiersPerLevel ** (n + 1)` memtables, and its compaction writes up to as much again before it
 * removes them.
 */
function swingBytes({ memtableEntries }: InternalOptions): number {
  if (memtableEntries !== TINY_MEMTABLE) return 0;
  const { tieredLevels, tiersPerLevel } = runSizes(memtableEntries);
  let memtables = 0;
  for (let level = 0; level < tieredLevels; level++) memtables += tiersPerLevel ** (level + 1);
  return 2 * memtables * memtableEntries * TINY_ENTRY_BYTES;
}

/** Consecutive seeds have different programs, so that a few seeds cover them all. */
function choosePlan(index: IndexMode, seed: number, random: Random): Plan {
  const pick = <T>(...items: readonly T[]): T => items[random.nextInt(items.length)] as T;
  const program = PROGRAMS[seed % PROGRAMS.length] as Plan["program"];
  const hasSnapshot = program === "server" && pick(true, false);
  const chosen = 1 + random.nextInt(2 ** TURNOVER_KINDS.length - 1);
  const lastingKeys = pick(40, 80, 160);
  const tuning =
    index === "disk"
      ? { memtableEntries: pick(TINY_MEMTABLE, 400), countedIndexBytes: pick(500, 2 ** 20) }
      : { minImagedKeys: pick(0, 16_384, 16_384), imageTailRecords: 256 };
  return {
    program,
    hasSnapshot,
    kinds: TURNOVER_KINDS.filter((_, bit) => chosen & (1 << bit)),
    lastingKeys,
    // A snapshot may keep a file for each version that it sees.
    changingKeys: hasSnapshot ? pick(0, 2) : pick(0, 10, lastingKeys),
    maxValueBytes: pick(8, 80, 400),
    roundBytes: FILE_BYTES / 2,
    options: { index, sync: "never", dataFileMaxBytes: FILE_BYTES, minSpareBytes: 0, ...tuning },
  };
}

class Life {
  /** The size of the index after each round. */
  readonly indexSizes: number[] = [];
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #machine: AgingMachine;
  readonly #turnover: Turnover;
  #db!: Bitcask;
  #snapshot: { readonly view: Snapshot; readonly contents: Map<string, string> } | undefined;
  /** What the manual allows the open snapshot to keep on disk. */
  #snapshotBytes = 0;
  #peakLiveBytes = 0;
  #isYoung = true;

  constructor(plan: Plan, random: Random) {
    this.#plan = plan;
    this.#random = random;
    this.#machine = new AgingMachine(plan.options);
    this.#turnover = new Turnover(plan, random);
  }

  get #nowMs(): number {
    return this.#machine.clock.monotonicMs();
  }

  async begin(): Promise<void> {
    this.#db = await this.#machine.start();
    await this.#turnover.writeLastingData(this.#db);
    if (!this.#plan.hasSnapshot) return;
    this.#snapshot = { view: this.#db.snapshot(), contents: this.#turnover.contents(this.#nowMs) };
    // The active file is among those that it keeps, and still grows.
    this.#snapshotBytes = this.#machine.bytes(DATA) + (1 + this.#plan.changingKeys) * FILE_BYTES;
  }

  /** @returns the highest figures during the rounds */
  async run(rounds: number): Promise<Figures> {
    const peaks = { ...NOISE };
    const names = Object.keys(peaks) as (keyof Figures)[];
    for (const name of names) peaks[name] = 0;
    for (let round = 1; round <= rounds; round++) {
      await this.#turnover.writeRound(this.#db, this.#nowMs);
      const figures = this.#measure();
      this.indexSizes.push(figures.indexBytes);
      for (const name of names) peaks[name] = Math.max(peaks[name], figures[name]);
      if (round % (2 * YOUNG_ROUNDS) === 0 || round === rounds) {
        const readBytes = await this.#checkContents();
        peaks.loadedBytes = Math.max(peaks.loadedBytes, readBytes);
      }
      // The young figures must include an opening after some turnover.
      await this.#awaitNextRound(this.#isYoung && round === rounds - 1);
    }
    this.#isYoung = false;
    return peaks;
  }

  async end(): Promise<void> {
    if (this.#snapshot !== undefined) {
      const { view, contents } = this.#snapshot;
      for (const [key, value] of contents)
        equal(Buffer.from(view.getSync(key) ?? []).toString(), value);
      view.release();
    }
    await this.#db.merge();
    const { deadBytes } = this.#db.stats();
    ok(deadBytes < FILE_BYTES / 8, `merge() left ${deadBytes} dead bytes`);
    await this.#close();
    await this.#checkContents();
  }

  async #awaitNextRound(mustRestart: boolean): Promise<void> {
    const { program } = this.#plan;
    const isScript = program === "closing script" || program === "exiting script";
    const restarts =
      isScript || (program === "restarting" && (mustRestart || this.#random.nextInt(8) === 0));
    if (!restarts) return this.#machine.pass(ROUND_MS);
    const closes = isScript ? program === "closing script" : this.#random.nextInt(2) === 0;
    if (closes) await this.#close();
    this.#machine.clock.stall(ROUND_MS);
    this.#db = await this.#machine.start();
  }

  async #close(): Promise<void> {
    await this.#db.close();
    equal(this.#machine.clock.timerCount, 0, "timers are left after close()");
  }

  #measure(): Figures {
    const machine = this.#machine;
    const { keys } = this.#db.stats();
    const dataBytes = machine.bytes(DATA);
    this.#peakLiveBytes = Math.max(this.#peakLiveBytes, this.#turnover.liveBytes(this.#nowMs));
    const bound = 2 * this.#peakLiveBytes + 4 * FILE_BYTES + this.#snapshotBytes;
    ok(dataBytes <= bound, `the data files take ${dataBytes} bytes, and the bound is ${bound}`);
    return {
      dataBytes,
      indexBytes: machine.bytes(/\.(hint|run)$/),
      files: machine.sizes(/./).length,
      listedFiles: machine.listedFiles,
      indexEntries: keys,
      // The openings of a young store may not have had to merge yet.
      openingBytes: machine.openingBytes - (this.#isYoung ? 0 : machine.mergeAllowance),
      loadedBytes: 0,
      timers: machine.clock.timerCount,
    };
  }

  /** @returns the bytes that were read to load the keys */
  async #checkContents(): Promise<number> {
    const { contents, readBytes } = await this.#machine.readDataFiles();
    deepEqual(contents, this.#turnover.contents(this.#nowMs));
    return readBytes;
  }
}

describe.each(INDEX_MODES)("with a %s index, a store stays the same size as it ages", (index) => {
  const seeds = Array.from({ length: RUNS }, (_, run) => FIRST_SEED + run);

  test.each([...new Set([...seeds, PEAKING_SEED])])("TITAN_SEED=%i", async (seed) => {
    const random = new SeededRandom(seed);
    const plan = choosePlan(index, seed, random);
    try {
      const life = new Life(plan, random);
      await life.begin();
      const young = await life.run(YOUNG_ROUNDS);
      const old = await life.run(ROUNDS - YOUNG_ROUNDS);
      for (const [name, noise] of Object.entries(NOISE) as [keyof Figures, number][]) {
        const swing = name === "indexBytes" ? swingBytes(plan.options) : 0;
        ok(
          old[name] <= 2 * young[name] + noise + swing,
          `${name} grew from ${young[name]} to ${old[name]}`,
        );
      }
      // A swing ends with its compactions, but a leak stays.
      const least = Math.min(...life.indexSizes.slice(-2 * YOUNG_ROUNDS));
      ok(
        least <= young.indexBytes + NOISE.indexBytes,
        `the index grew from ${young.indexBytes} bytes, and no longer falls below ${least}`,
      );
      await life.end();
    } catch (error) {
      process.stdout.write(`TITAN_SEED=${seed}: ${JSON.stringify(plan)}\n`);
      throw error;
    }
  });
});
