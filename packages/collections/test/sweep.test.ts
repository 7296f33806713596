import { expect, test, vi } from "vitest";
import { sweep } from "../src/maintenance/sweep.js";

test.each([
  { hasDeadline: true, listings: 1 },
  { hasDeadline: false, listings: 5 },
])(
  "a scan fails after a bounded number of timed-out key listings: %o",
  async ({ hasDeadline, listings }) => {
    const timeout = Object.assign(new Error("late"), {
      name: "ClientError",
      code: "CLIENT_TIMEOUT",
    });
    const keys = vi.fn(() => {
      throw timeout;
    });
    const job = { prefix: "a", options: { timeoutMs: 10 }, hasDeadline };
    await expect(sweep({ store: { keys } } as never, job as never).next()).rejects.toBe(timeout);
    expect(keys).toHaveBeenCalledTimes(listings);
  },
);
