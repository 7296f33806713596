/**
 * What a machine knows of time that no wall clock moves: how long it has been running, asleep or awake. Linux's
 * monotonic clock stands still while the machine sleeps; its uptime does not.
 */
import { uptime } from "node:os";
import { bootId } from "@titan/platform";

export interface MachineTime {
  /** Another one after each start of the machine; "" where the system has none. */
  readonly bootId: string;
  /** Milliseconds since the machine started, those in which it slept perhaps left out. */
  awakeMs(): number;
  /** Milliseconds since the machine started. A container may count from its own start. */
  uptimeMs(): number;
}

const NANOSECONDS = 1_000_000n;

export function systemMachineTime(): MachineTime {
  return {
    bootId: bootId(),
    awakeMs: () => Number(process.hrtime.bigint() / NANOSECONDS),
    uptimeMs: () => uptime() * 1_000,
  };
}
