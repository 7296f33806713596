import { KEY_WATCH_OPTIONS, type Watch, type WatchEvent } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { SEPARATOR } from "../format/key-values.js";
import { keyOf } from "../format/layout.js";
import type { CollectionEvent, CollectionWatchOptions } from "../model/api.js";
import type { Context } from "./context.js";
import { readRecord } from "./generated-values.js";
import { storeScope } from "./scopes.js";

const OPTIONS: OptionNames<CollectionWatchOptions<unknown>> = KEY_WATCH_OPTIONS;

type Event = CollectionEvent<unknown, string | number>;

/** Not a generator, since `return()` has to end a watch that is waiting for its next event. */
export function watchRecords(
  context: Context,
  options?: CollectionWatchOptions<unknown>,
): Watch<Event> {
  checkOptions(options, OPTIONS, "watch()");
  const { key, ...rest } = options ?? {};
  const { store, layout } = context;
  const { recordPrefix } = layout;
  const source = store.watch(
    key === undefined
      ? { ...rest, prefix: recordPrefix + SEPARATOR }
      : { ...rest, key: recordPrefix + layout.idOf(key) },
  );
  const toEvent = async (event: WatchEvent<string>): Promise<Event> => {
    if (event.type === "progress") return event;
    const id = event.key.slice(recordPrefix.length);
    const key = keyOf(id) as string | number;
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
      // A store cannot resume. It refuses its `position`, but would take `undefined` as "from now".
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
    [Symbol.asyncDispose]: close,
  };
  return watch;
}
