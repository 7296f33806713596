import { describe, expect, test } from "vitest";
import { ManualClock } from "../../testing/index.js";
import { SETTLED_MS, StoreTime } from "./store-time.js";
import type { TimeRecord } from "./time-record.js";

const YEAR = 365 * 86_400_000;
const HOUR = 3_600_000;

/** A clock on a machine that does not tell for how long it has run. */
class LoneClock extends ManualClock {
  override uptime(): undefined {
    return undefined;
  }
}

/** The store is closed, and opened again once `meanwhile` has passed. */
function reopened(clock: ManualClock, time: StoreTime, meanwhile: () => void): StoreTime {
  const record: TimeRecord = JSON.parse(JSON.stringify(time.record())) as TimeRecord;
  const { floor } = time;
  meanwhile();
  return new StoreTime(clock, { floor, record });
}

describe("while the store is open", () => {
  test.each([-10 * YEAR, -HOUR, HOUR, 10 * YEAR])(
    "a wall clock change of %i ms affects no expiry, and times are reported by that clock",
    (jump) => {
      const clock = new ManualClock();
      const time = new StoreTime(clock, { floor: 0, isEmpty: true });
      const expiresAt = time.now() + HOUR;
      clock.jumpWall(jump);
      clock.advance(HOUR - 1);
      expect(time.hasExpired(expiresAt)).toBe(false);
      expect(time.shown(expiresAt)).toBe(clock.wallMs() + 1);
      expect(time.fromWall(clock.wallMs() + 1)).toBe(expiresAt);
      clock.advance(1);
      expect(time.hasExpired(expiresAt)).toBe(true);
    },
  );

  test("time passes while the machine sleeps, although the monotonic clock stands still", () => {
    const clock = new ManualClock();
    const time = new StoreTime(clock, { floor: 0, isEmpty: true });
    const expiresAt = time.now() + HOUR;
    clock.sleep(HOUR);
    clock.advance(1000);
    expect(time.hasExpired(expiresAt)).toBe(true);
    expect(time.shown(expiresAt)).toBe(clock.wallMs() - 1000);
  });
});

describe("between closing and reopening the store", () => {
  test.each([-10 * YEAR, 10 * YEAR])(
    "without a reboot, the downtime is known although the clock changed by %i ms",
    (jump) => {
      const clock = new ManualClock();
      const before = new StoreTime(clock, { floor: 0, isEmpty: true });
      const expiresAt = before.now() + HOUR;
      const time = reopened(clock, before, () => {
        clock.jumpWall(jump);
        clock.advance(HOUR - 1);
      });
      expect(time.hasExpired(expiresAt)).toBe(false);
      expect(time.certainNow()).toBe(expiresAt - 1);
      clock.advance(1);
      expect(time.hasExpired(expiresAt)).toBe(true);
    },
  );

  test("expiry times stay exact to the millisecond, however often the store is reopened", () => {
    const clock = new ManualClock();
    let time = new StoreTime(clock, { floor: 0, isEmpty: true });
    const given = clock.wallMs() + YEAR;
    const expiresAt = time.fromWall(given);
    for (let opening = 0; opening < 100; opening++) {
      time = reopened(clock, time, () => clock.advance(17.3));
      expect(time.shown(expiresAt)).toBe(given);
    }
  });

  test("after a reboot, the wall clock is trusted provisionally, and permanently after a while", () => {
    const clock = new ManualClock();
    const before = new StoreTime(clock, { floor: 0, isEmpty: true });
    const [soon, late] = [before.now() + HOUR, before.now() + 3 * HOUR];
    const time = reopened(clock, before, () => clock.restart(2 * HOUR));
    expect([time.hasExpired(soon), time.hasExpired(late)]).toEqual([true, false]);
    expect(time.certainNow()).toBeLessThan(soon);
    // Nothing is recorded that the clock may take back.
    expect(time.floor).toBe(0);
    clock.advance(SETTLED_MS);
    expect(time.hasExpired(soon)).toBe(true);
    expect(time.certainNow()).toBeGreaterThan(soon);
    expect(time.floor).toBe(soon);
  });

  test("a clock that is years ahead when the store opens hides keys only until the clock is corrected", () => {
    const clock = new LoneClock();
    const before = new StoreTime(clock, { floor: 0, isEmpty: true });
    const old = before.now() + HOUR;
    const time = reopened(clock, before, () => clock.jumpWall(10 * YEAR));
    const corrections: number[] = [];
    time.onClaimCorrected = (byMs) => corrections.push(byMs);
    expect(time.hasExpired(old)).toBe(true);
    clock.jumpWall(-10 * YEAR);
    expect(time.hasExpired(old)).toBe(false);
    expect(corrections).toEqual([-10 * YEAR]);
    clock.advance(HOUR);
    expect(time.hasExpired(old)).toBe(true);
  });

  test("downtime counts toward expiry once a clock that started in 1970 is corrected", () => {
    const clock = new LoneClock();
    const before = new StoreTime(clock, { floor: 0, isEmpty: true });
    const old = before.now() + HOUR;
    const time = reopened(clock, before, () => clock.jumpWall(-50 * YEAR));
    expect(time.hasExpired(old)).toBe(false);
    clock.jumpWall(50 * YEAR + 2 * HOUR);
    expect(time.hasExpired(old)).toBe(true);
  });

  test.each([SETTLED_MS / 10, 24 * HOUR])(
    "without an uptime, short sessions %i ms apart confirm a provisional time, but not a new jump",
    (pauseMs) => {
      const clock = new LoneClock();
      const before = new StoreTime(clock, { floor: 0, isEmpty: true });
      const [soon, late] = [before.now() + HOUR, before.now() + YEAR];
      let time = reopened(clock, before, () => clock.advance(2 * HOUR));
      for (let opening = 0; opening < 15; opening++) {
        time = reopened(clock, time, () => clock.advance(pauseMs));
      }
      expect(time.certainNow()).toBeGreaterThan(soon);
      time = reopened(clock, time, () => clock.jumpWall(10 * YEAR));
      clock.advance(SETTLED_MS - 1);
      expect(time.certainNow()).toBeLessThan(late);
    },
  );

  test("a store with no saved time that is opened in 1970 adopts the wall clock once it is set", () => {
    const clock = new ManualClock(30_000);
    const time = new StoreTime(clock, { floor: 0 });
    clock.jumpWall(56 * YEAR);
    expect(time.now()).toBe(clock.wallMs());
  });

  test("a provisional time that persists over short sessions is eventually confirmed", () => {
    const clock = new ManualClock();
    const before = new StoreTime(clock, { floor: 0, isEmpty: true });
    const old = before.now() + HOUR;
    let time = reopened(clock, before, () => clock.restart(2 * HOUR));
    for (let opening = 0; opening < 20; opening++) {
      time = reopened(clock, time, () => clock.advance(SETTLED_MS / 10));
    }
    expect(time.certainNow()).toBeGreaterThan(old);
  });
});

test("an expiry is detected once, and needs to be recorded once", () => {
  const clock = new ManualClock(1000);
  const time = new StoreTime(clock, { floor: 0, isEmpty: true });
  let wanted = 0;
  time.onFloorWanted = () => {
    wanted += 1;
  };
  expect(time.hasExpired(0)).toBe(false);
  expect(time.hasExpired(1001)).toBe(false);
  expect(time.wantsFloor).toBe(false);
  expect(time.hasExpired(1000)).toBe(true);
  expect(time.hasExpired(900)).toBe(true);
  expect([time.floor, time.wantsFloor, wanted]).toEqual([1000, true, 1]);
  time.markRecorded(1000);
  expect(time.wantsFloor).toBe(false);
  expect(time.hasExpired(950)).toBe(true);
  expect(time.wantsFloor).toBe(false);
  time.markRefused();
  expect(time.wantsFloor).toBe(true);
});
