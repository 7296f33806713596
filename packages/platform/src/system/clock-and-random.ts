import { randomInt } from "node:crypto";
import { closeSync, constants, fstatSync, openSync, readSync } from "node:fs";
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
    firstWords ??= readKernelWords();
    // Words at or above this limit are rejected, because they would favour low results.
    const unbiased = 2 ** 32 - (2 ** 32 % bound);
    for (let word = firstWords.pop(); word !== undefined; word = firstWords.pop()) {
      if (word < unbiased) return word % bound;
    }
    return randomInt(bound);
  }
}

/** The first random words come from the kernel, so a short program need not load `node:crypto`. */
let firstWords: number[] | undefined;

/**
 * Reads random words from `/dev/random`. Unlike `/dev/urandom`, it returns nothing before the
 * kernel's generator is seeded.
 */
function readKernelWords(): number[] {
  // Deno would ask the user for permission to read it.
  if (process.platform !== "linux" || "deno" in process.versions) return [];
  try {
    const descriptor = openSync("/dev/random", constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      if (!fstatSync(descriptor).isCharacterDevice()) return [];
      const words = new Uint32Array(32);
      return readSync(descriptor, words) === words.byteLength ? [...words] : [];
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return [];
  }
}
