import { expect, test } from "vitest";
import { KvError } from "./kv/kv-error.js";
import { MemoryBudget, Reservation, takeMemory } from "./memory-budget.js";

const MIB = 1024 * 1024;
const SOON = { timeoutMs: 10_000 };

function setUp(limitBytes: number) {
  const timers = new Set<{ atMs: number; run: () => void }>();
  let nowMs = 0;
  const budget = new MemoryBudget(limitBytes, {
    monotonicMs: () => nowMs,
    schedule(delayMs, run) {
      const timer = { atMs: nowMs + delayMs, run };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  });
  const pass = (durationMs: number): void => {
    for (const endMs = nowMs + durationMs; nowMs < endMs;) {
      nowMs += 50;
      for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run();
    }
  };
  const hold = (owner: string, bytes = 0) => {
    const memory = new Reservation(budget, owner);
    memory.resize(bytes);
    return memory;
  };
  return { budget, pass, hold };
}

test("multi-step reads all finish, and exceed the memory limit by at most one read", async () => {
  const { budget, hold } = setUp(8 * MIB);
  let peak = 0;
  const read = async (owner: string): Promise<void> => {
    const memory = hold(owner);
    await memory.run(0, SOON, async () => {
      for (let step = 0; step < 3; step += 1) {
        takeMemory(memory, MIB);
        peak = Math.max(peak, budget.heldBytes);
        await Promise.resolve();
      }
    });
    memory.release();
  };
  await Promise.all(Array.from({ length: 100 }, (_, at) => read(`client ${at % 5}`)));
  expect(peak).toBeLessThanOrEqual(12 * MIB);
  expect(budget.heldBytes).toBe(0);
});

test("one owner may use half of the budget, and small reads are admitted when it is full", () => {
  const { hold } = setUp(8 * MIB);
  hold("greedy", 4 * MIB);
  expect(hold("greedy").take(MIB)).toBe(false);
  expect(hold("other").take(4 * MIB)).toBe(true);
  expect(hold("third").take(MIB)).toBe(false);
  expect(hold("greedy").take(1024)).toBe(true);
});

test("a caller that holds no memory may exceed a full budget by one call, unless another such caller waits", () => {
  const { hold } = setUp(32 * MIB);
  for (const owner of ["a", "b"]) hold(owner, 16 * MIB);
  void hold("a").reserve(MIB, SOON);
  expect(["c", "c", "d"].map((owner) => hold(owner).take(MIB))).toEqual([true, false, true]);
  expect(hold("e").reserve(2 * MIB, SOON)).toBeDefined();
  expect(hold("f").take(MIB)).toBe(false);
});

test("the waiting caller that holds the least memory is served first", () => {
  const { hold } = setUp(8 * MIB);
  const [leaving] = [hold("a", MIB), hold("b", 3 * MIB), hold("c", 4 * MIB)];
  const waiting = [hold("b"), hold("d")];
  for (const memory of waiting) void memory.reserve(MIB, SOON);
  leaving.release();
  expect(waiting.map(({ bytes }) => bytes)).toEqual([0, MIB]);
});

test("a call that times out waiting for memory is refused as not applied", async () => {
  const { budget, hold, pass } = setUp(2 * MIB);
  const holder = hold("a", MIB);
  const turn = hold("a").reserve(MIB, SOON);
  pass(SOON.timeoutMs);
  await expect(turn).rejects.toMatchObject({ code: "OVERLOADED", outcome: "not-applied" });
  holder.release();
  expect(budget.heldBytes).toBe(0);
});

test("a write that may have been applied is not run again", async () => {
  const memory = setUp(2 * MIB).hold("a");
  let attempts = 0;
  const write = memory.run(MIB, SOON, () => {
    attempts += 1;
    expect(memory.take(2 * MIB)).toBe(false);
    throw new KvError({ code: "OVERLOADED", message: "partly done", outcome: "unknown" });
  });
  await expect(write).rejects.toMatchObject({ outcome: "unknown" });
  expect(attempts).toBe(1);
});

test("a stalled holder is evicted only when its memory is needed", async () => {
  const { budget, hold, pass } = setUp(2 * MIB);
  const memory = hold("frozen", 2 * MIB);
  budget.supervise({ owner: "frozen", isStalled: () => true, evict: () => memory.release() });
  pass(5_000);
  expect(memory.bytes).toBe(2 * MIB);
  const turn = hold("other").reserve(MIB, SOON);
  pass(250);
  await turn;
  expect(budget.heldBytes).toBe(MIB);
});

test("releasing a memory reservation also releases its parts", () => {
  const { budget, hold } = setUp(8 * MIB);
  const whole = hold("a", MIB);
  const part = whole.part();
  part.take(MIB);
  whole.release();
  expect(part.take(MIB)).toBe(false);
  part.release();
  expect(budget.heldBytes).toBe(0);
});
