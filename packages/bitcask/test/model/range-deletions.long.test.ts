/**
 * Random calls beside a deletion of many batches, against a Map that does them in call order.
 * `TITAN_SEED` replays a run, and `TITAN_RUNS` asks for more of them.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { isBitcaskError, type TypedBitcask } from "../../src/index.js";
import { type MemoryDisk, SeededRandom, seedFrom } from "../../src/testing/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import type { IndexMode } from "../crash/index-modes.js";
import { type Call, entryOf, type Model, pick, randomCall } from "./atomic-calls.js";

const RUNS = Math.ceil(Number(process.env["TITAN_RUNS"] ?? 120) / 40);
const SEED = seedFrom(process.env, 1);
/** Long keys make small batches. They sort between the keys "a" and "a1" of the random calls. */
const FILLERS = Array.from({ length: 120 }, (_, at) => `a0${at}`.padEnd(400, "-"));
const OLD_KEYS = [...FILLERS, "a", "a1", "a2", "b1"];

/** Which deletions allow overtaking. With "some", the long one does. */
type Overtaking = "all" | "some" | "none";

const longDeletion = (allowOvertaking: boolean): Call => ({
  name: "the long deletion",
  real: (db) => db.deleteRange({ prefix: "a", allowOvertaking }),
  twin: (model) => [...model.keys()].filter((key) => key[0] === "a" && model.delete(key)).length,
});

/** No other call touches its key. */
const UNRELATED: Call = {
  name: "an unrelated increment",
  real: (db) => db.increment("z"),
  twin(model) {
    const value = Number(model.get("z")?.value ?? 0) + 1;
    model.set("z", { value: String(value) });
    return { value };
  },
};

const codeOf = (error: unknown): unknown => (isBitcaskError(error) ? error.code : error);

/** Makes random calls without awaiting them, and checks their answers. */
class History {
  readonly model: Model = new Map(OLD_KEYS.map((key) => [key, { value: "1" }]));
  /** The model before the first call, and after each call. */
  readonly states: Model[] = [new Map(this.model)];
  /** For each key, the state after the latest answered call that changed it. */
  readonly answered = new Map<string, number>();

  async run(db: TypedBitcask, random: SeededRandom, overtaking: Overtaking): Promise<void> {
    const choices = { all: [true], some: [true, false], none: [false] }[overtaking];
    const nextCall = (): Call => randomCall(random, "always", pick(random, choices));
    const deletion = longDeletion(overtaking !== "none");
    let isDeleting = true;
    const answers = [this.#call(db, deletion).finally(() => (isDeleting = false))];
    for (let count = 1; count <= 24; count++) {
      answers.push(this.#call(db, nextCall()));
      if (count % 6 !== 0) continue;
      await this.#call(db, UNRELATED);
      if (overtaking === "all") ok(isDeleting, "an unrelated write has waited for the deletion");
      if (overtaking !== "none") continue;
      for (const [key, { value }] of this.model)
        equal(db.getSync(key), value, `a write of ${key} was overtaken`);
    }
    // These calls arrive while the earlier ones are being released.
    await pick(random, answers);
    for (let count = 0; count < 6; count++) {
      answers.push(this.#call(db, nextCall()));
    }
    await Promise.all(answers);
  }

  async #call(db: TypedBitcask, call: Call): Promise<void> {
    const before = new Map(this.model);
    const expected = call.twin(this.model);
    const after = new Map(this.model);
    const place = this.states.push(after) - 1;
    expect(await call.real(db).catch(codeOf), call.name).toEqual(expected);
    for (const key of [...before.keys(), ...after.keys()]) {
      if (before.get(key) === after.get(key)) continue;
      this.answered.set(key, Math.max(place, this.answered.get(key) ?? 0));
    }
  }
}

async function checkRun(
  index: IndexMode,
  random: SeededRandom,
  overtaking: Overtaking,
): Promise<void> {
  const options = {
    ...(index === "disk" && { index, memtableEntries: 32 }),
    maxBatchBytes: 1024,
    maxQueuedBytes: pick(random, [undefined, 150]),
  };
  const fixture = new StoreFixture();
  await using raw = await fixture.open(options);
  const db = raw.view();
  await Promise.all(OLD_KEYS.map((key) => db.put(key, "1")));
  const history = new History();
  const cuts: { disk: MemoryDisk; answered: Map<string, number> }[] = [];
  fixture.fileSystem.onOperation = ({ kind }) => {
    if (kind !== "sync" || random.nextInt(24) !== 0) return;
    cuts.push({ disk: fixture.fileSystem.snapshot(), answered: new Map(history.answered) });
  };

  await history.run(db, random, overtaking);

  const { model, states } = history;
  expect([...db.entriesSync()]).toEqual([...model.keys()].sort().map((key) => entryOf(model, key)));
  const { queuedWrites, queuedBytes } = raw.stats().writes;
  deepEqual([queuedWrites, queuedBytes], [0, 0]);
  for (const { disk, answered } of cuts) {
    const after = new StoreFixture(disk);
    const choice = disk.crashDecisions().map(({ options }) => random.nextInt(options));
    after.fileSystem = after.fileSystem.crash(choice);
    await using reopened = await after.open({ ...options, readOnly: true });
    for (const key of history.answered.keys()) {
      const value = reopened.view().getSync(key);
      const isKept = states.slice(answered.get(key)).some((one) => one.get(key)?.value === value);
      ok(isKept, `a power cut has lost an answered write of ${key}`);
    }
  }
}

describe.each(["memory", "disk"] as const)(`with the %s index (TITAN_SEED=${SEED})`, (index) => {
  test.each([
    ["deletions keep the call order of all other writes", "none"],
    ["deletions that allow overtaking keep each key's call order and delay no other key", "all"],
    ["deletions of both kinds keep each key's call order", "some"],
  ] as const)("%s", async (_, overtaking) => {
    const random = new SeededRandom(SEED);
    for (let run = 0; run < RUNS; run++) await checkRun(index, random, overtaking);
  });
});
