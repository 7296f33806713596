/** The unstorage driver for an embedded or shared store. */
import {
  type AnyStore,
  type DriverMethods,
  type DriverOptions,
  driverMethods,
  warnOfUnknown,
} from "@titan/kv-common/unstorage";
import { pinDirectory } from "../api/adapter-directory.js";
import { acquireStore, releaseStore } from "../keyv/shared-stores.js";
import { notApplied } from "../model/errors.js";

export interface BitcaskDriverOptions extends DriverOptions {
  /**
   * A store from `Bitcask.open` or `openShared`, which the caller closes; or a directory, which is
   * opened at the first use and closed by `dispose`.
   */
  readonly store: AnyStore | string;
}

export interface BitcaskDriver extends DriverMethods {
  readonly name: "bitcask";
  readonly options: BitcaskDriverOptions;
  readonly flags: { readonly ttl: true };
}

const OPTIONS = { store: true, base: true, ttl: true };
const TEXT = { keys: "string", values: "string" } as const;

/**
 * Makes the driver for `createStorage({ driver: bitcaskDriver({ store: "./data" }) })`.
 * @throws TypeError without a store
 */
export function bitcaskDriver(options: BitcaskDriverOptions): BitcaskDriver {
  const store = options?.store;
  if (typeof store === "string" ? store === "" : typeof store?.view !== "function")
    throw new TypeError("bitcaskDriver() needs { store }, a directory or an open store");
  warnOfUnknown(options, OPTIONS, "bitcaskDriver()");
  const methods =
    typeof store === "string"
      ? openedOnUse(store, options)
      : driverMethods(store.view(TEXT), options);
  return { ...methods, name: "bitcask", options, flags: { ttl: true } };
}

function openedOnUse(path: string, options: DriverOptions): DriverMethods {
  const directory = pinDirectory(path, undefined);
  let opened: Promise<DriverMethods> | undefined;
  let release: (() => Promise<void>) | undefined;
  let disposed: Promise<void> | undefined;
  const open = async (): Promise<DriverMethods> => {
    const acquired = acquireStore(directory());
    // After a failure the next call tries again, since a lock may be gone by then.
    acquired.store.catch(() => (opened = undefined));
    const store = await acquired.store;
    release = () => releaseStore(acquired);
    return driverMethods(store.view(TEXT), options);
  };
  const call =
    (name: keyof DriverMethods) =>
    async (...args: unknown[]): Promise<never> => {
      if (disposed) throw notApplied("BITCASK_CLOSED", "the driver is disposed");
      return Reflect.apply((await (opened ??= open()))[name], undefined, args) as never;
    };
  const dispose = async (): Promise<void> => {
    await (await opened?.catch(() => undefined))?.dispose();
    await release?.();
  };
  return {
    hasItem: call("hasItem"),
    getItem: call("getItem"),
    getItems: call("getItems"),
    getItemRaw: call("getItemRaw"),
    setItem: call("setItem"),
    setItems: call("setItems"),
    setItemRaw: call("setItemRaw"),
    removeItem: call("removeItem"),
    getMeta: call("getMeta"),
    getKeys: call("getKeys"),
    clear: call("clear"),
    watch: call("watch"),
    dispose: () => (disposed ??= dispose()),
  };
}
