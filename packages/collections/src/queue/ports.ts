/** The time and randomness that a queue uses. Nothing here may need Node.js. */
import { ORIGIN, type Origin } from "@titan/kv-common";
import type { Clock } from "@titan/platform";
import { ClusterTime } from "./cluster-time.js";

export type QueueClock = Pick<Clock, "monotonicMs" | "wallMs" | "schedule">;

export interface QueuePorts {
  readonly clock: QueueClock;
  /** Returns eight random hexadecimal digits. */
  readonly randomToken: () => string;
}

const RUNTIME_CLOCK: QueueClock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  schedule(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

/** The queues of one client share its readings of the time. */
const clusterTimes = new WeakMap<object, ClusterTime>();

function randomToken(): string {
  const [word = 0] = crypto.getRandomValues(new Uint32Array(1));
  return word.toString(16).padStart(8, "0");
}

/**
 * Uses the store's own clock if it has wall time and timers, so that a test can advance the store
 * and the queue together.
 */
export function portsOf(store: object): QueuePorts {
  const origin = Reflect.get(store, ORIGIN) as { clock?: Partial<QueueClock> } | undefined;
  const isComplete = origin?.clock?.wallMs !== undefined && origin.clock.schedule !== undefined;
  return { clock: isComplete ? (origin.clock as QueueClock) : RUNTIME_CLOCK, randomToken };
}

/** @returns undefined for an embedded store, whose programs all have the clock of one machine */
export function clusterTimeOf(store: object, clock: QueueClock): ClusterTime | undefined {
  const origin = Reflect.get(store, ORIGIN) as Origin | undefined;
  if (origin?.readClocks === undefined) return undefined;
  const time = clusterTimes.get(origin.owner) ?? new ClusterTime(clock, origin.readClocks);
  clusterTimes.set(origin.owner, time);
  return time;
}
