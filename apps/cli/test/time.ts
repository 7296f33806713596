import type { VirtualClock } from "@titan/platform/testing";

/** All that is ready runs: promises, and what waits for the next event loop iteration. */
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
