import { SystemClock } from "@titan/bitcask";
import { VirtualClock } from "@titan/platform/testing";
import { onTestFinished, vi } from "vitest";

const TICK_MS = 5;

/**
 * Hides pauses of this process from the deadlines of its nodes, until the test ends. Their time
 * advances by at most one tick per event loop iteration, so a response that is sent 100 ms before a
 * deadline has 20 iterations to arrive. Wall clocks and gRPC deadlines stay real. Call it before the
 * nodes start.
 */
export function useSteadyTime(): void {
  const clock = new VirtualClock();
  const startMs = new SystemClock().monotonicMs();
  const ticks = setInterval(() => clock.advance(TICK_MS), TICK_MS);
  const spies = [
    vi
      .spyOn(SystemClock.prototype, "monotonicMs")
      .mockImplementation(() => startMs + clock.monotonicMs()),
    vi
      .spyOn(SystemClock.prototype, "schedule")
      .mockImplementation((delayMs, callback) => clock.schedule(delayMs, callback)),
  ];
  onTestFinished(() => {
    clearInterval(ticks);
    for (const spy of spies) spy.mockRestore();
  });
}
