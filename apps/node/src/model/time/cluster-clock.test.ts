import { expect, test } from "vitest";
import { ShardClock } from "../../shard/shard-clock.js";
import { type ClockReading, ClusterClock } from "./cluster-clock.js";

const HOUR = 3_600_000;
const YEAR = 8_760 * HOUR;

/** A machine whose clocks the test moves. Its monotonic clock stands still while it sleeps. */
class Machine {
  bootId = "boot-1";
  awake = 5_000;
  slept = 0;
  wall = 1_000 * HOUR;
  kept: ClockReading | undefined;

  pass(ms: number): void {
    this.awake += ms;
    this.wall += ms;
  }

  sleep(ms: number): void {
    this.slept += ms;
    this.wall += ms;
  }

  /** The machine is off for so long. */
  restart(ms: number): void {
    this.bootId += "+";
    this.awake = 100;
    this.slept = 0;
    this.wall += ms;
  }

  /** A node that starts. */
  start(trustsWallClock = false): ClusterClock {
    const origin = this.awake;
    return new ClusterClock({
      clock: {
        monotonicMs: () => this.awake - origin,
        wallMs: () => this.wall,
        schedule: () => () => undefined,
      },
      machine: {
        bootId: this.bootId,
        awakeMs: () => this.awake,
        uptimeMs: () => this.awake + this.slept,
      },
      trustsWallClock,
      kept: this.kept,
      keep: (reading) => {
        this.kept = reading;
      },
    });
  }

  /** A node that is alone. */
  startAlone(): ClusterClock {
    const clock = this.start();
    clock.agree(new Set());
    return clock;
  }
}

const PEERS = new Set([2, 3]);
const reported = (nowMs: number, isAgreed = true) => ({ nowMs, isAgreed });

test.each([YEAR, -YEAR])("a wall clock jump of %i ms does not move the cluster clock", (jumpMs) => {
  const machine = new Machine();
  const clock = machine.startAlone();
  const before = clock.nowMs();
  machine.wall += jumpMs;
  machine.pass(1_000);
  clock.agree(new Set());
  expect(clock.nowMs()).toBe(before + 1_000);
  expect(clock.correctionMs).toBe(-jumpMs);
});

test("the cluster clock counts the time for which the machine was suspended", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  const before = clock.nowMs();
  machine.sleep(8 * HOUR);
  clock.agree(new Set());
  expect(clock.nowMs()).toBe(before + 8 * HOUR);
});

test("a restarted node knows its downtime, even if the wall clock jumped meanwhile", () => {
  const machine = new Machine();
  const before = machine.startAlone().nowMs();
  machine.pass(HOUR);
  machine.wall += YEAR;
  machine.sleep(HOUR);
  const again = machine.start();
  expect(again.isAgreed).toBe(true);
  expect(again.nowMs()).toBe(before + 2 * HOUR);
});

test("after a reboot, downtime is measured by the wall clock, ignoring earlier jumps", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  machine.wall += YEAR;
  clock.agree(new Set());
  const before = clock.nowMs();
  machine.restart(HOUR);
  const again = machine.start();
  expect(again.isAgreed).toBe(false);
  expect(again.nowMs()).toBe(before + HOUR);
});

test("the saved clock reading is rewritten only when it has become inaccurate", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  const first = machine.kept;
  machine.pass(HOUR);
  clock.agree(new Set());
  expect(machine.kept).toBe(first);
  machine.wall -= HOUR;
  clock.agree(new Set());
  expect(machine.kept).not.toBe(first);
});

test("a node with an unconfirmed time waits for a majority, and takes the median", async () => {
  const machine = new Machine();
  const clock = machine.start();
  const guess = clock.nowMs();
  clock.agree(PEERS);
  expect(clock.isAgreed).toBe(false);
  clock.observe(2, reported(guess - HOUR, false), clock.steadyMs());
  clock.observe(3, reported(guess - HOUR + 1, false), clock.steadyMs());
  clock.agree(PEERS);
  await clock.agreed;
  expect(clock.nowMs()).toBe(guess - HOUR + 1);
});

test("a node with an unconfirmed time adopts a peer's agreed time", () => {
  const machine = new Machine();
  const clock = machine.start();
  const guess = clock.nowMs();
  clock.observe(2, reported(guess + HOUR), clock.steadyMs());
  clock.observe(3, reported(guess, false), clock.steadyMs());
  clock.agree(PEERS);
  expect(clock.nowMs()).toBe(guess + HOUR);
});

test("a node with an agreed time ignores unconfirmed times and a single outlier", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  const before = clock.nowMs();
  clock.observe(2, reported(before + YEAR, false), clock.steadyMs());
  clock.observe(3, reported(before + YEAR), clock.steadyMs());
  clock.agree(PEERS);
  expect(clock.nowMs()).toBe(before);
});

test("a node eventually uses its own time if no peer responds", () => {
  const machine = new Machine();
  const clock = machine.start();
  clock.agree(PEERS);
  expect(clock.isAgreed).toBe(false);
  machine.pass(5_000);
  clock.agree(PEERS);
  expect(clock.isAgreed).toBe(true);
});

test("a node that fell back to its own time is corrected by its peers, and does not save its estimate", () => {
  const machine = new Machine();
  const clock = machine.start();
  machine.pass(5_000);
  clock.agree(PEERS);
  expect(clock).toMatchObject({ isAgreed: true, isGuess: true });
  expect(machine.kept).toBeUndefined();
  const right = clock.nowMs() - HOUR;
  for (const peer of PEERS) clock.observe(peer, reported(right, false), clock.steadyMs());
  clock.agree(PEERS);
  expect(clock.isGuess).toBe(false);
  expect(clock.nowMs()).toBe(right);
  expect(machine.kept?.clusterMs).toBe(right);
});

test("time samples with a long round trip are ignored", () => {
  const machine = new Machine();
  const clock = machine.start();
  const askedMs = clock.steadyMs();
  const guess = clock.nowMs();
  machine.pass(2_000);
  clock.observe(2, reported(guess - HOUR), askedMs);
  clock.agree(PEERS);
  expect(clock.isAgreed).toBe(false);
});

test("the first clock reading after a suspension includes its duration", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  const beforeMs = clock.nowMs();
  machine.sleep(HOUR);
  expect(clock.nowMs()).toBe(beforeMs + HOUR);
});

test("a replica on a machine with a fast clock does not run ahead of the others", () => {
  const machine = new Machine();
  const clock = machine.startAlone();
  let nowMs = clock.nowMs();
  const replica = new ShardClock(clock, nowMs);
  for (let round = 0; round < 5_000; round++) {
    nowMs += 10_000;
    machine.pass(10_001);
    for (const peer of [2, 3]) clock.observe(peer, { nowMs, isAgreed: true }, clock.steadyMs());
    clock.agree(new Set([2, 3]));
    replica.hear(nowMs);
  }
  expect(Math.abs(replica.nowMs() - nowMs)).toBeLessThan(5);
});

test("an expired key stays expired after reboots with the clock set back, on the node and in a shard", async () => {
  const machine = new Machine();
  let clock = machine.startAlone();
  const loggedMs = clock.nowMs();
  for (let boots = 0; boots < 2; boots += 1) {
    machine.pass(HOUR);
    const expiresAtMs = clock.expiry.nowMs();
    await clock.expiry.remember(expiresAtMs);
    machine.restart(-YEAR);
    clock = machine.start();
    expect(clock.isGuess).toBe(true);
    expect(clock.expiry.nowMs()).toBeGreaterThanOrEqual(expiresAtMs);
    expect(new ShardClock(clock, loggedMs).nowMs()).toBeGreaterThanOrEqual(expiresAtMs);
  }
});

test("a majority of unconfirmed clocks cannot move the time back past what one node has reached", () => {
  const clock = new Machine().start();
  const reachedMs = clock.nowMs() + HOUR;
  clock.observe(2, { ...reported(reachedMs, false), reachedMs }, clock.steadyMs());
  clock.observe(3, reported(clock.nowMs(), false), clock.steadyMs());
  clock.agree(PEERS);
  expect(clock.nowMs()).toBe(reachedMs);
});

test("a stale read is refused only for a key whose expiry depends on an unconfirmed time", () => {
  const machine = new Machine();
  const stoppedMs = machine.startAlone().nowMs();
  machine.restart(HOUR);
  const replica = new ShardClock(machine.start(), stoppedMs);
  expect([replica.nowMs(), replica.latestMs()]).toEqual([stoppedMs, stoppedMs + HOUR]);
  expect(() => replica.assertUnexpired(stoppedMs + 1_000)).toThrow(/may have expired/);
  for (const ms of [undefined, stoppedMs + 2 * HOUR]) replica.assertUnexpired(ms);
});

test.each([
  [HOUR, false],
  [-HOUR, true],
])(
  "after a trusted wall clock has moved by %i ms, the time is unconfirmed: %s",
  (awayMs, isGuess) => {
    const machine = new Machine();
    machine.startAlone();
    machine.restart(awayMs);
    const clock = machine.start(true);
    clock.agree(PEERS);
    expect(clock.isGuess).toBe(isGuess);
  },
);
