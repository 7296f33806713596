/** Makes many calls within one deadline, at most `maxConcurrentCalls` at a time. */

import type { CallOptions } from "./api.js";
import { wholeMs } from "./call/call-scope.js";
import type { Caller } from "./call/caller.js";
import { isClientError, withOutcome } from "./errors.js";
import type { Key } from "./keys.js";

const DELETED_AT_ONCE = 256;

/**
 * Returns the results in the order of the items. After a failure it begins no more calls, lets the
 * running ones settle, and throws the first error.
 */
export async function forMany<Item, Result, Options extends CallOptions>(
  caller: Caller,
  items: readonly Item[],
  call: (item: Item, options: Options) => Promise<Result>,
  options: Options,
): Promise<Result[]> {
  if (!Array.isArray(items)) throw new TypeError("a list is missing");
  caller.checkCallable(options);
  const { clock } = caller.context;
  const { timeoutMs, maxConcurrentCalls: width } = caller.options;
  const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? timeoutMs);
  const results: Result[] = [];
  const failures: unknown[] = [];
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < items.length && failures.length === 0) {
      const at = next;
      next += 1;
      // Past the deadline a call still gets 1 ms, so that it reports the timeout itself.
      const leftMs = wholeMs(deadlineMs - clock.monotonicMs());
      try {
        results[at] = await call(items[at] as Item, { ...options, timeoutMs: leftMs });
      } catch (error) {
        failures.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(width, items.length) }, lane));
  if (failures.length > 0) throw failures[0];
  return results;
}

export async function* keysOf<K extends Key>(
  entries: AsyncIterable<{ readonly key: K }>,
): AsyncGenerator<K, void> {
  for await (const { key } of entries) yield key;
}

/** Removes keys, some at a time, as they come. @returns whether any was there */
export async function deleteEach<K extends Key>(
  keys: AsyncIterable<K> | Iterable<K>,
  remove: (key: K) => Promise<boolean>,
): Promise<boolean> {
  let hasDeleted = false;
  let some: K[] = [];
  const removeSome = async (): Promise<void> => {
    const deleted = await Promise.all(some.map(remove));
    hasDeleted ||= deleted.includes(true);
    some = [];
  };
  for await (const key of keys) {
    some.push(key);
    if (some.length >= DELETED_AT_ONCE) await removeSome();
  }
  await removeSome();
  return hasDeleted;
}

/** Gives the outcome "unknown" to the failure of one write among several. */
export function partlyDone(error: unknown): unknown {
  if (!isClientError(error) || error.outcome === "unknown") return error;
  const message = `${error.message} (others of the same call may have been written)`;
  return withOutcome(error, "unknown", message);
}
