import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ExpiryClock } from "./expiry-clock.js";

const HOUR = 3_600_000;

function start(save: (reachedMs: number) => Promise<void> | void = () => undefined) {
  const clock = new ManualClock();
  const time = {
    isGuess: false,
    baseMs: HOUR - clock.monotonicMs(),
    nowMs: (): number => time.baseMs + clock.monotonicMs(),
    steadyMs: () => clock.monotonicMs(),
  };
  return { clock, time, expiry: new ExpiryClock({ time, clock, savedMs: 1_000, save }) };
}

test("the expiry clock pauses while drift is corrected, but follows the correction of a wrong time", () => {
  const { clock, time, expiry } = start();
  expect(expiry.nowMs()).toBe(HOUR);
  time.baseMs -= 300;
  clock.advance(100);
  expect(expiry.nowMs()).toBe(HOUR);
  time.baseMs -= 60_000;
  expect(expiry.nowMs()).toBe(time.nowMs());
});

test("while the time is unconfirmed, expiry continues from the saved time, and later expiries are in doubt", () => {
  const { clock, time, expiry } = start();
  time.isGuess = true;
  clock.advance(500);
  expect(expiry.nowMs()).toBe(1_500);
  const doubts = [1_500, 1_501, HOUR + 500, HOUR + 501].map((ms) => expiry.isInDoubt(ms));
  expect(doubts).toEqual([false, true, true, false]);
});

test("the expiry clock is saved only a few times a second, however many values expire", async () => {
  const saved: number[] = [];
  const { clock, expiry } = start((reachedMs) => void saved.push(reachedMs));
  for (let ms = 0; ms < 1_000; ms += 1) {
    await Promise.all([expiry.remember(HOUR + ms), expiry.remember(HOUR + ms)]);
    expect(saved.at(-1)).toBeGreaterThanOrEqual(HOUR + ms);
    clock.advance(1);
  }
  expect(saved).toHaveLength(4);
});

test("the expiry clock does not wait long for a slow disk", async () => {
  const { clock, expiry } = start(() => new Promise(() => undefined));
  const saving = expiry.remember(HOUR);
  expect(saving).toBeDefined();
  clock.advance(250);
  await saving;
});
