/**
 * Bursts of plain writes and atomic changes that are not awaited, against a Map that does them in
 * call order. `TITAN_SEED` replays a run, `TITAN_RUNS` asks for more of them.
 */
import { expect, test } from "vitest";
import {
  type Bitcask,
  type BitcaskOptions,
  deflateCodec,
  isBitcaskError,
} from "../../src/index.js";
import { type MemoryDisk, SeededRandom, seedFrom } from "../../src/testing/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { type IndexMode, TINY_INDEX } from "../crash/index-modes.js";
import { entryOf, type Model, pass, pick, randomCall } from "./atomic-calls.js";

const RUNS = Math.ceil(Number(process.env["TITAN_RUNS"] ?? 120) / 8);
const SEED = seedFrom(process.env, 1);
/** A run continues until its disk index has flushed and compacted. */
const MAX_BURSTS = 50;

function needsIndexWork(db: Bitcask): boolean {
  const { index } = db.stats();
  return index?.flushes === 0 || index?.compactions === 0;
}

function randomOptions(random: SeededRandom, index: IndexMode): BitcaskOptions {
  return {
    ...(index === "disk" && TINY_INDEX),
    autoMerge: false,
    maxQueuedBytes: pick(random, [undefined, undefined, 150]),
    dataFileMaxBytes: pick(random, [undefined, 1024]),
    valueCacheBytes: pick(random, [0, 65_536]),
    compression: pick(random, [undefined, { codec: deflateCodec() }]),
    encryption: pick(random, [undefined, { keyId: 1, key: new Uint8Array(32).fill(7) }]),
  };
}

const contentsOf = (model: Model) => [...model.keys()].sort().map((key) => entryOf(model, key));
const codeOf = (error: unknown) => (isBitcaskError(error) ? error.code : error);

async function checkCallOrder(index: IndexMode): Promise<void> {
  const random = new SeededRandom(SEED);
  let refusals = 0;
  for (let run = 0; run < RUNS; run++) {
    const options = randomOptions(random, index);
    const fixture = new StoreFixture();
    await using raw = await fixture.open(options);
    const db = raw.view();
    const model: Model = new Map();
    for (let burst = 0; burst < (needsIndexWork(raw) ? MAX_BURSTS : 8); burst++) {
      const hasFault = random.nextInt(3) === 0;
      if (hasFault) {
        const fault = { type: "error", code: "ENOSPC" } as const;
        const skip = random.nextInt(3);
        fixture.fileSystem.faults.add({ fault, kind: "write", path: /\.data$/, skip });
      }
      const calls = [];
      for (let count = 0; count < 20; count++) {
        const sync = pick(random, ["always", "never"] as const);
        const call = randomCall(random, sync);
        const answer = call.real(db).catch(codeOf);
        calls.push({ call, answer });
        // `deleteRange` retries a refused batch, and calls made meanwhile could be ordered before
        // or after the retry, so wait for it.
        if (hasFault && call.name === "deleteRange") await answer;
        // Some calls come while a group is being written, answered or undone.
        for (let ticks = pick(random, [0, 0, 0, 0, 1, 9]); ticks > 0; ticks--)
          await Promise.resolve();
      }
      for (const { call, answer } of calls) {
        if ((await answer) === "BITCASK_DISK_FULL") refusals += 1;
        else expect(await answer, `run ${run}, ${call.name}`).toEqual(call.twin(model));
      }
      fixture.fileSystem.faults.clear();
      expect([...db.entriesSync()], `run ${run}`).toEqual(contentsOf(model));
      if (random.nextInt(8) === 0) await db.merge();
      const ms = pick(random, [0, 5, 10]);
      fixture.clock.advance(ms);
      pass(model, ms);
    }
    expect(needsIndexWork(raw), `run ${run}`).toBe(false);
  }
  expect(refusals).toBeGreaterThan(0);
}

async function checkPowerCuts(index: IndexMode): Promise<void> {
  const random = new SeededRandom(SEED);
  for (let run = 0; run < RUNS / 8; run++) {
    const options = randomOptions(random, index);
    const fixture = new StoreFixture();
    await using raw = await fixture.open(options);
    const model: Model = new Map();
    const states = [contentsOf(model)];
    const cuts: { disk: MemoryDisk; answered: number }[] = [];
    let answered = 0;
    const cut = () => void cuts.push({ disk: fixture.fileSystem.snapshot(), answered });
    fixture.fileSystem.onOperation = ({ kind }) => (kind === "sync" ? cut() : undefined);
    const bursts = index === "disk" ? 8 : 3;
    for (let burst = 0; burst < (needsIndexWork(raw) ? MAX_BURSTS : bursts); burst++) {
      const calls = Array.from({ length: 10 }, async () => {
        const call = randomCall(random, "always");
        call.twin(model);
        const place = states.push(contentsOf(model)) - 1;
        await call.real(raw.view()).catch(codeOf);
        answered = Math.max(answered, place);
      });
      await Promise.all(calls);
    }
    cut();
    expect(needsIndexWork(raw), `run ${run}`).toBe(false);
    for (const { disk, answered } of cuts) {
      const after = new StoreFixture(disk);
      const choice = disk.crashDecisions().map(({ options }) => random.nextInt(options));
      after.fileSystem = after.fileSystem.crash(choice);
      await using reopened = await after.open({ ...options, readOnly: true });
      expect(states.slice(answered)).toContainEqual([...reopened.view().entriesSync()]);
    }
  }
}

export function testAtomicBursts(index: IndexMode): void {
  test(`answers follow call order, and refused calls leave no trace (TITAN_SEED=${SEED})`, () =>
    checkCallOrder(index));
  test(`a power cut leaves whole calls, and all that were answered (TITAN_SEED=${SEED})`, () =>
    checkPowerCuts(index));
}
