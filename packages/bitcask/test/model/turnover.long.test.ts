/**
 * Compares the store with its model while keys come and go beside lasting data in several files, among
 * crashes and the other random actions. `TITAN_SEED` is the first seed, and `TITAN_RUNS` scales the work.
 */
import * as fc from "fast-check";
import { test } from "vitest";
import type { BatchOperation } from "../../src/index.js";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { FORM_NAMES, type FormName } from "../crash/forms.js";
import { INDEX_MODES, type IndexMode } from "../crash/index-modes.js";
import { type Action, action } from "./actions.js";
import { Subject } from "./subject.js";

const FIRST_SEED = seedFrom(process.env, 1);
/** A life here is as long as a hundred of the other model tests. */
const LIVES = Math.ceil(Number(process.env["TITAN_RUNS"] ?? 300) / 100);
const LASTING_KEYS = 24;
const ROUNDS = 50;

async function live(index: IndexMode, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const subject = new Subject(FORM_NAMES[seed % FORM_NAMES.length] as FormName, index);
  const write = (...operations: BatchOperation[]): Promise<void> =>
    subject.run({ type: "write", operations, isBatch: true, sync: "never" });
  // Random digits keep their size in a compressed store.
  const value = (): string => Array.from({ length: 12 }, () => random.nextInt(2 ** 32)).join();
  const lastingKey = (): string => `lasting:${random.nextInt(LASTING_KEYS)}`;
  const sessionKey = (round: number): string => `session:${round}`.padEnd(120, "-");
  const changes: (() => BatchOperation)[] = [
    () => ({ type: "delete", key: lastingKey() }),
    () => ({ type: "put", key: lastingKey(), value: value() }),
    () => ({ type: "put", key: lastingKey(), value: "brief", ttlMs: 300 }),
  ];
  await subject.start();
  for (let at = 0; at < LASTING_KEYS; at++) {
    await write({ type: "put", key: `lasting:${at}`, value: value() });
  }
  // A requested merge takes every file, so most are left out in favour of those in the background.
  const isBackground = ({ type }: Action): boolean => type !== "merge" && type !== "scan-across";
  for (const [round, next] of (await fc.sample(action, { numRuns: ROUNDS, seed })).entries()) {
    const change = changes[random.nextInt(changes.length)] as () => BatchOperation;
    await write(
      { type: "put", key: sessionKey(round + 1), value: "" },
      { type: "delete", key: sessionKey(round) },
      change(),
    );
    await subject.run({ type: "advance", milliseconds: 200 });
    if (isBackground(next) || random.nextInt(4) === 0) await subject.run(next);
    await subject.compareDataFiles();
  }
  await subject.stop();
}

test.each(INDEX_MODES)(
  `with a %s index, no deleted or expired key returns beside lasting data (TITAN_SEED=${FIRST_SEED})`,
  async (index) => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + LIVES; seed++) {
      await live(index, seed).catch((cause: unknown) => {
        throw new Error(`TITAN_SEED=${seed} failed`, { cause });
      });
    }
  },
  300_000 + LIVES * 30_000,
);
