/** The store or client behind a collection, which all handles of that collection have in common. */
import { ORIGIN, type Origin } from "@titan/kv-common";
import type { Timers } from "@titan/platform";
import type { Context } from "./context.js";

/** For wrappers and earlier releases, which do not reveal their clock. */
const HOST_TIMERS: Timers = {
  monotonicMs: () => performance.now(),
  schedule(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(delayMs, 2 ** 31 - 1));
    return () => clearTimeout(timer);
  },
};

export function originOf({ store }: Context): Origin | undefined {
  return Reflect.get(store, ORIGIN) as Origin | undefined;
}

export function timersOf(context: Context): Timers {
  return originOf(context)?.clock ?? HOST_TIMERS;
}

/** The open store or client, and a name that tells the collection from its others. */
export function identityOf(context: Context): { readonly owner: object; readonly name: string } {
  const origin = originOf(context);
  return {
    owner: origin?.handle ?? origin?.owner ?? context.db,
    name: `${context.layout.name}#${origin?.keyspace ?? ""}`,
  };
}
