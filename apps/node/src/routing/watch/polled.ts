/** A source that is read without waiting, so that one loop can serve thousands of them. */

import { onAbort } from "@titan/platform";

/** It starts with the first `poll`, and must be stopped after that. */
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
  // The reader may never ask for the next item.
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
