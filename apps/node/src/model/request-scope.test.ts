import { expect, test, vi } from "vitest";
import { Deadline } from "./request-scope.js";

test("a deadline accesses the call's abort signal only when needed, since peer calls create it lazily", () => {
  const stop = new AbortController();
  const ask = vi.fn(() => stop.signal);
  const clock = { monotonicMs: () => 0, schedule: () => () => undefined };
  const deadline = new Deadline(clock, {
    timeoutMs: 10,
    get signal() {
      return ask();
    },
  });
  expect(deadline.leftMs).toBe(10);
  expect(ask).not.toHaveBeenCalled();
  stop.abort();
  expect(deadline.isAborted).toBe(true);
});
