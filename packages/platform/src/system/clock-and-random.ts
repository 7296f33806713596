import { randomInt } from "node:crypto";
import { uptime } from "node:os";
import type { Clock, Random, Uptime } from "../ports.js";
import { bootId } from "./process-identity.js";
import { monotonicMs, schedule } from "./timers.js";

/** Added to `monotonicMs()`, this gives the time since the boot, without sleep. */
const RUNNING_OFFSET_MS = Number(process.hrtime.bigint() / 1_000_000n) - monotonicMs();

/** The machine's clocks and timers. Timers keep the process alive only when asked to. */
export class SystemClock implements Clock {
  monotonicMs(): number {
    return monotonicMs();
  }

  wallMs(): number {
    return Date.now();
  }

  uptime(): Uptime | undefined {
    const start = bootId();
    if (start === "") return undefined;
    // Some containers have an uptime of their own, which is shorter.
    const ms = Math.max(uptime() * 1000, this.monotonicMs() + RUNNING_OFFSET_MS);
    return { start, ms };
  }

  schedule(delayMs: number, callback: () => void, keepsAlive = false): () => void {
    return schedule(delayMs, callback, keepsAlive);
  }
}

/** Random numbers from the operating system. */
export class SystemRandom implements Random {
  nextInt(bound: number): number {
    if (!Number.isSafeInteger(bound) || bound < 1 || bound > 2 ** 32) {
      throw new RangeError(`the bound must be in [1, 2^32]: ${bound}`);
    }
    return randomInt(bound);
  }
}
