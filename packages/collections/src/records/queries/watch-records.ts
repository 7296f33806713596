import {
  checkWatchOptions,
  KEY_WATCH_OPTIONS,
  type Watch,
  type WatchEvent,
} from "@titan/kv-common";
import type { OptionNames } from "@titan/platform";
import { ABSENT_PART, SEPARATOR } from "../../format/key-values.js";
import { keyOf } from "../../format/layout.js";
import type { CollectionEvent, CollectionWatchOptions } from "../../model/api.js";
import { ASYNC_DISPOSE } from "../../model/async-dispose.js";
import type { Context } from "../context/context.js";
import { keyForms } from "../context/key-forms.js";
import { isKeyTooLarge } from "../context/key-limit.js";
import { storeScope } from "../context/scopes.js";
import { checkWatchedKey } from "../writes/coerced-keys.js";
import { readRecord } from "../writes/upgrading-reads.js";

const OPTIONS: OptionNames<CollectionWatchOptions<unknown>> = KEY_WATCH_OPTIONS;

type Source = Pick<Watch<WatchEvent<string>>, "position" | "handledPosition" | "next" | "return">;
type Event = CollectionEvent<unknown, string | number>;

/**
 * Watches a collection's records. It is not a generator, because `return()` has to end a watch that
 * is waiting for its next event.
 */
export function watchRecords(
  context: Context,
  options?: CollectionWatchOptions<unknown>,
): Watch<Event> {
  checkWatchOptions(options, OPTIONS);
  const { key, ...rest } = options ?? {};
  const { store, layout } = context;
  const { recordPrefix } = layout;
  const { toRead } = keyForms(context);
  const source: Source =
    key === undefined
      ? store.watch({ ...rest, prefix: recordPrefix + SEPARATOR })
      : watchKey(context, key, rest);
  const toEvent = async (event: WatchEvent<string>): Promise<Event> => {
    if (event.type === "progress") return event;
    const id = event.key.slice(recordPrefix.length);
    const key = toRead(keyOf(id)) as string | number;
    if (event.type !== "put") return { type: "delete", key };
    const row = { text: event.value, id };
    const record = await readRecord(context, storeScope(context), row, { signal: rest.signal });
    return { type: "put", key, record };
  };
  const close = async (): Promise<void> => void (await source.return?.());
  const report = async (error: Error): Promise<void> => {
    try {
      if (rest.onError === undefined) throw error;
      await rest.onError(error);
    } catch (cause) {
      await close();
      throw cause;
    }
  };
  const pull = async (): Promise<IteratorResult<Event, undefined>> => {
    for (;;) {
      const result = await source.next();
      if (result.done === true) return result;
      const value = await toEvent(result.value).catch(report);
      if (value) return { done: false, value };
    }
  };
  let last: Promise<unknown> | undefined;
  const watch: Watch<Event> = {
    get position() {
      return source.position;
    },
    get handledPosition() {
      // An embedded store cannot resume a watch. Fall back to its `position`, which it refuses,
      // since it would take `undefined` as "from now".
      return source.handledPosition ?? source.position;
    },
    next() {
      // An event may have to wait for a write, and later calls must not overtake it.
      const result = last?.then(pull) ?? pull();
      last = result.catch(() => undefined);
      return result;
    },
    return: () => close().then(() => ({ done: true, value: undefined })),
    [Symbol.asyncIterator]: () => watch,
    [ASYNC_DISPOSE]: close,
  };
  return watch;
}

/**
 * Watches one record. A key that is too long can never change, so a key that never exists is
 * watched instead. An embedded store reports the excess length at the call, and a node in its first
 * answer.
 */
function watchKey(
  context: Context,
  key: unknown,
  options: Omit<CollectionWatchOptions<unknown>, "key">,
): Source {
  const { store, layout } = context;
  const open = (id: string): Source => store.watch({ ...options, key: layout.recordPrefix + id });
  const openAbsent = (error: unknown): Source => {
    if (!isKeyTooLarge(error)) throw error;
    return open(ABSENT_PART);
  };
  let source: Source;
  try {
    source = open(layout.lookupId(keyForms(context).toStored(key)));
  } catch (error) {
    source = openAbsent(error);
  }
  let state: "new" | "started" | "closed" = "new";
  const close: Source["next"] = async () => {
    state = "closed";
    await source.return?.();
    return { done: true, value: undefined };
  };
  const start: Source["next"] = async () => {
    state = "started";
    const first = await source.next().catch((error: unknown) => {
      source = openAbsent(error);
      return state === "closed" ? close() : source.next();
    });
    if (first.done === true) return first;
    try {
      await checkWatchedKey(context, storeScope(context), key, { signal: options.signal });
    } catch (error) {
      await close();
      throw error;
    }
    return first;
  };
  return {
    get position() {
      return source.position;
    },
    get handledPosition() {
      return source.handledPosition ?? source.position;
    },
    next: () => (state === "new" ? start() : source.next()),
    return: close,
  };
}
