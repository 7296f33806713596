import { ManualClock } from "@titan/platform/testing";

/** Fires an overlong timer after 1 ms, as Node.js does, so that tests notice an overflow. */
export class NodeLikeClock extends ManualClock {
  override schedule(delayMs: number, callback: () => void): () => void {
    return super.schedule(delayMs >= 2 ** 31 ? 1 : delayMs, callback);
  }
}

/** Lets every promise settle that only waits for other promises. */
export async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
