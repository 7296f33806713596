/** What every implementation of the {@link Clock}, {@link Random} and {@link ProcessTable} ports has to do. */
import assert from "node:assert/strict";
import type { BasicClock, Clock, ProcessTable, Random } from "../ports.js";
import type { Suite } from "./conformance-case.js";

/** A clock to examine. */
export interface ClockSubject<Examined = Clock> {
  readonly clock: Examined;
  /** Lets at least `milliseconds` pass on the clock, by waiting or by advancing a virtual clock. */
  readonly pass: (milliseconds: number) => Promise<void>;
}

export type BasicClockSubject = ClockSubject<BasicClock>;

/** Registers the suite for {@link Clock}. */
export function clockConformance({ test, open }: Suite<BasicClockSubject>): void {
  test("monotonic time grows with the time that passes and never goes back", async () => {
    const { clock, pass } = open();
    const before = clock.monotonicMs();
    await pass(20);
    const after = clock.monotonicMs();
    assert.ok(after - before >= 19, `20 ms passed, the clock says ${after - before}`);
    assert.ok(clock.monotonicMs() >= after);
  });
  test("wall time counts milliseconds since 1970", async () => {
    const { clock } = open();
    assert.ok(clock.wallMs() > Date.UTC(2024, 0, 1) && clock.wallMs() < Date.UTC(2200, 0, 1));
  });
  test("a scheduled call comes once, not before its time", async () => {
    const { clock, pass } = open();
    const calls: number[] = [];
    const start = clock.monotonicMs();
    clock.schedule(10, () => calls.push(clock.monotonicMs() - start));
    assert.deepEqual(calls, [], "never within schedule itself");
    await pass(60);
    assert.equal(calls.length, 1);
    assert.ok((calls[0] ?? 0) >= 9, `came after ${calls[0]} ms instead of 10`);
    await pass(20);
    assert.equal(calls.length, 1);
  });
  test("a call due at once still comes after schedule has returned", async () => {
    const { clock, pass } = open();
    let isDone = false;
    clock.schedule(0, () => {
      isDone = true;
    });
    assert.equal(isDone, false);
    await pass(20);
    assert.equal(isDone, true);
  });
  test("a cancelled call never comes, and cancelling again does nothing", async () => {
    const { clock, pass } = open();
    let calls = 0;
    const cancel = clock.schedule(5, () => {
      calls += 1;
    });
    cancel();
    cancel();
    await pass(40);
    assert.equal(calls, 0);
  });
}

/** Registers the suite for {@link Random}. */
export function basicRandomConformance({ test, open }: Suite<Random>): void {
  test("nextInt gives integers from 0 up to, not including, the bound", async () => {
    const random = open();
    for (const bound of [1, 2, 3, 10, 1000, 2 ** 31, 2 ** 32]) {
      for (let count = 0; count < 200; count += 1) {
        const drawn = random.nextInt(bound);
        assert.ok(Number.isInteger(drawn) && drawn >= 0 && drawn < bound, `${drawn} of ${bound}`);
      }
    }
  });
  test("every result of a small bound comes up about equally often", async () => {
    const random = open();
    const counts = Array.from({ length: 7 }, () => 0);
    for (let count = 0; count < 70_000; count += 1) {
      const drawn = random.nextInt(7);
      counts[drawn] = (counts[drawn] ?? 0) + 1;
    }
    // The standard deviation is 93; a fair source leaves this window less than once in 10^20 runs.
    for (const count of counts)
      assert.ok(count > 9_000 && count < 11_000, `counts: ${counts.join(" ")}`);
  });
  test("large bounds reach both halves", async () => {
    const random = open();
    const draws = Array.from({ length: 100 }, () => random.nextInt(2 ** 32));
    assert.ok(draws.some((drawn) => drawn >= 2 ** 31) && draws.some((drawn) => drawn < 2 ** 31));
  });
}

/** Registers the suite for the store's {@link Random}, which also has to check its argument. */
export function randomConformance({ test, open }: Suite<Random>): void {
  basicRandomConformance({ test, open });
  test("a bound outside 1 to 2^32 is refused", async () => {
    const random = open();
    for (const bound of [0, -1, 1.5, 2 ** 32 + 1, Number.NaN]) {
      assert.throws(() => random.nextInt(bound), RangeError, `bound ${bound}`);
    }
  });
}

/** A process table to examine. */
export interface ProcessTableSubject {
  readonly processes: ProcessTable;
  /** The pid of a process that is not running. */
  readonly deadPid: number;
}

/** Registers the suite for {@link ProcessTable}. */
export function processTableConformance({ test, open }: Suite<Promise<ProcessTableSubject>>): void {
  test("a process sees itself alive, and says the same of itself each time", async () => {
    const { processes } = await open();
    const self = processes.self();
    assert.ok(Number.isInteger(self.pid) && self.pid > 0 && self.host !== "");
    assert.equal(processes.isAlive(self), "alive");
    assert.deepEqual(processes.self(), self);
  });
  test("a number that nobody has is dead", async () => {
    const { processes, deadPid } = await open();
    assert.equal(processes.isAlive({ ...processes.self(), pid: deadPid }), "dead");
  });
  test("a process with this number but another start is dead", async () => {
    const { processes } = await open();
    const self = processes.self();
    if (self.startToken === "") return;
    assert.equal(processes.isAlive({ ...self, startToken: `${self.startToken}-earlier` }), "dead");
  });
  test("a running number without a start token counts as alive", async () => {
    const { processes } = await open();
    assert.equal(processes.isAlive({ ...processes.self(), startToken: "" }), "alive");
  });
  test("a process on another host is unknown", async () => {
    const { processes } = await open();
    const holder = { ...processes.self(), host: "some-other-host.invalid" };
    assert.equal(processes.isAlive(holder), "unknown");
  });
}
