import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { MemoryBudget, Reservation } from "../../model/memory-budget.js";
import { Outlet } from "./outlet.js";

const MIB = 1024 * 1024;
const LINKS = {
  "closed window": { bytesPerCheck: 20_000, window: 0, queued: 0 },
  "full socket": { bytesPerCheck: 20_000, window: MIB, queued: 1_000 },
  "idle link": { bytesPerCheck: 20_000, window: MIB, queued: 0 },
  "frozen link": { bytesPerCheck: 0, window: 0, queued: 0 },
};

/** Whether a stream that holds the whole budget is reset within 30 s while `waiter` needs memory. */
function isReset(link: keyof typeof LINKS, waiter: string): boolean {
  const { bytesPerCheck, window, queued } = LINKS[link];
  const checks: (() => void)[] = [];
  const schedule = (delayMs: number, run: () => void) => {
    if (delayMs < 1_000) checks.push(run);
    return () => undefined;
  };
  const budget = new MemoryBudget(2 * MIB, { monotonicMs: () => 0, schedule });
  const socket = { bytesWritten: 0, _handle: { writeQueueSize: queued } };
  const session = { destroyed: false, socket, state: { remoteWindowSize: window } };
  const stream = Object.assign(new EventEmitter(), { session, close: () => stream.emit("close") });
  const outlet = new Outlet(stream as never);
  outlet.beginStream(new Reservation(budget, "reader"));
  outlet.sending(3 * MIB);
  void new Reservation(budget, waiter).reserve(MIB, { timeoutMs: 60_000 });
  for (let check = 0; check < 120; check += 1) {
    socket.bytesWritten += bytesPerCheck;
    checks.shift()?.();
  }
  return outlet.unsentBytes === 0;
}

test.each([
  ["closed window", "reader", false],
  ["full socket", "reader", false],
  ["closed window", "another client", true],
  ["idle link", "reader", true],
  ["frozen link", "reader", true],
] as const)(
  "a stream with an unread message on a %s, while %s is waiting, is reset: %s",
  (link, waiter, expected) => {
    expect(isReset(link, waiter)).toBe(expected);
  },
);
