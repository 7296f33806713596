/** The unstorage driver for an embedded or shared store. */
import {
  type AnyStore,
  checkDriverOptions,
  type DriverMethods,
  type DriverOptions,
  driverMethods,
} from "@titan/kv-common/unstorage";
import { pinDirectory } from "../api/adapter-directory.js";
import { partlyDeleted } from "../engine/write/range-deletion.js";
import { acquireStore, DirectoryUser, releaseStore } from "../keyv/shared-stores.js";
import { isBitcaskError, notApplied } from "../model/errors.js";
import { openShared } from "../shared/open-shared.js";

export interface BitcaskDriverOptions extends DriverOptions {
  /**
   * A store from `Bitcask.open` or `openShared`, which the caller closes; or a directory, which is
   * opened at the first use and closed by `dispose`.
   */
  readonly store: AnyStore | string;
  /**
   * Opens the directory with `openShared`, so that other processes can use it too. It has no effect
   * on a store that is already open. @default false
   */
  readonly shared?: boolean | undefined;
}

export interface BitcaskDriver extends DriverMethods {
  readonly name: "bitcask";
  readonly options: BitcaskDriverOptions;
  readonly flags: { readonly ttl: true };
}

const OPTIONS = { store: true, shared: true, base: true, ownsAllKeys: true, ttl: true };
const TEXT = { keys: "string", values: "string" } as const;

/**
 * Makes the driver for `createStorage({ driver: bitcaskDriver({ store: "./data" }) })`.
 * @throws TypeError without a store, or for an unknown option
 */
export function bitcaskDriver(options: BitcaskDriverOptions): BitcaskDriver {
  const store = options?.store;
  if (typeof store === "string" ? store === "" : typeof store?.view !== "function")
    throw new TypeError("bitcaskDriver() needs { store }, a directory or an open store");
  if (typeof (options.shared ?? false) !== "boolean")
    throw new TypeError("shared must be true or false");
  checkDriverOptions(options, OPTIONS, "bitcaskDriver()");
  const methods =
    typeof store === "string"
      ? openedOnUse(store, options)
      : driverMethods(store.view(TEXT), options, partlyDone);
  return { ...methods, name: "bitcask", options, flags: { ttl: true } };
}

function partlyDone(error: unknown): unknown {
  return isBitcaskError(error) ? partlyDeleted(error) : error;
}

function openedOnUse(path: string, options: BitcaskDriverOptions): DriverMethods {
  const directory = pinDirectory(path);
  let opened: Promise<DriverMethods> | undefined;
  let release: (() => Promise<void>) | undefined;
  const user = new DirectoryUser(directory);
  const hasStoreToItself = (): boolean => options.shared !== true && user.isAlone;
  let disposed: Promise<void> | undefined;
  const openStore = async (): Promise<AnyStore> => {
    if (options.shared === true) {
      const store = await openShared(directory);
      release = () => store.close();
      return store;
    }
    const acquired = acquireStore(directory);
    const store = await acquired.store;
    release = () => releaseStore(acquired);
    return store;
  };
  const open = async (): Promise<DriverMethods> => {
    const opening = openStore();
    // After a failure the next call tries again, since a lock may be gone by then.
    opening.catch(() => (opened = undefined));
    return driverMethods((await opening).view(TEXT), options, partlyDone, hasStoreToItself);
  };
  const call =
    (name: keyof DriverMethods) =>
    async (...args: unknown[]): Promise<never> => {
      if (disposed) throw notApplied("BITCASK_CLOSED", "the driver is disposed");
      return Reflect.apply((await (opened ??= open()))[name], undefined, args) as never;
    };
  const dispose = async (): Promise<void> => {
    await (await opened?.catch(() => undefined))?.dispose();
    user.leave();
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
