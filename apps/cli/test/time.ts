import type { VirtualClock } from "@titan/platform/testing";

/** Waits one event loop iteration, so that pending promises and immediates run. */
export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Lets time pass until `work` has settled. */
export async function passTime<T>(clock: VirtualClock, work: Promise<T>): Promise<T> {
  let isSettled = false;
  const settle = (): void => void (isSettled = true);
  work.then(settle, settle);
  for (;;) {
    await turn();
    if (isSettled) return work;
    clock.advance(clock.nextInMs ?? 0);
  }
}
