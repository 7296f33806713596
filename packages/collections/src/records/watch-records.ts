import type { Watch, WatchEvent } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { SEPARATOR } from "../format/key-values.js";
import { keyOf } from "../format/layout.js";
import type { CollectionEvent, CollectionWatchOptions } from "../model/api.js";
import type { Context } from "./context.js";

const OPTIONS: OptionNames<CollectionWatchOptions<unknown>> = {
  key: true,
  initial: true,
  from: true,
  progressIntervalMs: true,
  giveUpAfterMs: true,
  timeoutMs: true,
  signal: true,
  onError: true,
};

type Event = CollectionEvent<unknown, string | number>;

/** Not a generator, since `return()` has to end a watch that is waiting for its next event. */
export function watchRecords(
  { store, layout, codec }: Context,
  options?: CollectionWatchOptions<unknown>,
): Watch<Event> {
  checkOptions(options, OPTIONS, "watch()");
  const { key, ...rest } = options ?? {};
  const { recordPrefix } = layout;
  const source = store.watch(
    key === undefined
      ? { ...rest, prefix: recordPrefix + SEPARATOR }
      : { ...rest, key: recordPrefix + layout.idOf(key) },
  );
  const toEvent = (event: WatchEvent<string>): Event => {
    if (event.type === "progress") return event;
    const id = event.key.slice(recordPrefix.length);
    const key = keyOf(id) as string | number;
    if (event.type !== "put") return { type: "delete", key };
    return { type: "put", key, record: codec.decode(event.value, id) };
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
  const watch: Watch<Event> = {
    get position() {
      return source.position;
    },
    get handledPosition() {
      // A store cannot resume. It refuses its `position`, but would take `undefined` as "from now".
      return source.handledPosition ?? source.position;
    },
    async next() {
      const result = await source.next();
      try {
        return result.done === true ? result : { done: false, value: toEvent(result.value) };
      } catch (error) {
        await report(error as Error);
        return watch.next();
      }
    },
    return: () => close().then(() => ({ done: true, value: undefined })),
    [Symbol.asyncIterator]: () => watch,
    [Symbol.asyncDispose]: close,
  };
  return watch;
}
