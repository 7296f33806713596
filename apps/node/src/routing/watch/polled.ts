/**
 * Defines a source of items that is polled without blocking, so that one loop can serve thousands of
 * sources, such as watches. `itemsOf` adapts a source to an async generator.
 */

import { onAbort } from "@titan/platform";

/** The first `poll` starts the source. From then on, the caller must eventually call `stop`. */
export interface Polled<Item> {
  /** Called when `poll` may have something new. It must not poll synchronously. */
  onNews: () => void;
  /** Whether the last item has been taken. */
  readonly isOver: boolean;
  /** @returns undefined if there is nothing now */
  poll(): Item | undefined;
  stop(): void;
}

/** Yields the items of `source` until it is over, or `signal` aborts. */
export async function* itemsOf<Item>(
  source: Polled<Item>,
  signal: AbortSignal,
): AsyncGenerator<Item, void, undefined> {
  // Stop the source on abort, because the consumer may never resume this generator.
  const forget = onAbort(signal, () => {
    source.stop();
    source.onNews();
  });
  try {
    while (!signal.aborted && !source.isOver) {
      const item = source.poll();
      if (item !== undefined) yield item;
      else {
        await new Promise<void>((resolve) => {
          source.onNews = resolve;
        });
      }
    }
  } finally {
    forget();
    source.stop();
  }
}
