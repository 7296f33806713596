import { expect, test } from "vitest";
import { encodeFrame, FRAME } from "./direct-frames.js";
import { Keepalive } from "./direct-keepalive.js";
import { VirtualClock } from "./testing/index.js";

const PONG = encodeFrame(FRAME.pong);
const DATA = Buffer.alloc(1_000);

function rig() {
  const clock = new VirtualClock();
  const state = { isWaiting: false, isPaused: false };
  const events: string[] = [];
  const note = (what: string): void => void events.push(`${what} ${clock.monotonicMs()}`);
  const keepalive = new Keepalive({
    clock,
    idleMs: 10_000,
    timeoutMs: 5_000,
    isWaiting: () => state.isWaiting,
    isPaused: () => state.isPaused,
    send: (kind) => note(kind === FRAME.ping ? "ping" : "pong"),
    onLost: () => note("lost"),
  });
  return { clock, state, events, keepalive };
}

test("an idle connection is pinged, and lost if the ping has no answer", () => {
  const { clock, events, keepalive } = rig();
  clock.advance(10_100);
  keepalive.heard(PONG);
  clock.advance(60_000);
  expect(events).toEqual(["ping 10000", "ping 20500", "lost 25500"]);
  expect(clock.nextInMs).toBeUndefined();
});

test("an end that waits finds a ping overdue within a second, but outlasts a stall of the other", () => {
  const { clock, state, events, keepalive } = rig();
  clock.advance(2_000);
  state.isWaiting = true;
  keepalive.wrote();
  clock.advance(1_000);
  expect([events, keepalive.isOverdue]).toEqual([["ping 2500"], true]);
  clock.advance(10_000);
  keepalive.heard(PONG);
  expect([events, keepalive.isOverdue]).toEqual([["ping 2500"], false]);
});

test("a connection is lost sooner if the other end answers elsewhere", () => {
  const { clock, state, events, keepalive } = rig();
  state.isWaiting = true;
  keepalive.heardElsewhere();
  clock.advance(3_000);
  keepalive.heardElsewhere();
  clock.advance(60_000);
  expect(events).toEqual(["ping 500", "lost 4500"]);
});

test("an end that receives a slow upload, or has paused its reading, sends pongs unasked", () => {
  const { clock, state, events, keepalive } = rig();
  for (let step = 0; step < 100; step += 1) {
    keepalive.heard(DATA);
    clock.advance(500);
  }
  keepalive.heard(DATA);
  state.isPaused = true;
  clock.advance(50_000);
  expect(events.map((event) => event.split(" ")[0])).toEqual(Array(200).fill("pong"));
});

test("a stall of this process does not count as silence", () => {
  const { clock, state, events } = rig();
  state.isWaiting = true;
  clock.advance(500);
  clock.stall(60_000);
  clock.advance(1_000);
  expect(events).toEqual(["ping 500"]);
});
