/** The unstorage driver for a cluster. */
import type { KeyValueStore } from "@titan/kv-common";
import {
  type AnyStore,
  checkDriverOptions,
  type DriverMethods,
  type DriverOptions,
  driverMethods,
} from "@titan/kv-common/unstorage";
import { HIDDEN, hideProperties } from "@titan/platform/secrets";
import { partlyDone } from "../call/many.js";
import type { TitanClient as Api } from "../features/client/api.js";
import type { ClientOptions } from "../model/options.js";
import { TitanClient } from "../titan-client.js";

/** What `openShared` and `Bitcask.open` return, also in releases without `KeyValueStore`. */
export interface OpenStore {
  readonly directory: string;
  readonly view: (options: never) => unknown;
}

export interface TitanDriverOptions extends DriverOptions {
  /** A client, which the caller closes, or the options for one. @default the default endpoint */
  readonly client?:
    | Pick<Api<never>, "withValues">
    | Omit<ClientOptions, "keys" | "values">
    | undefined;
  /**
   * A store of `@titan/bitcask` or any `KeyValueStore`, instead of a client. The caller closes it.
   */
  readonly store?: OpenStore | undefined;
}

export interface TitanDriver extends DriverMethods {
  readonly name: "titan";
  readonly options: TitanDriverOptions;
  readonly flags: { readonly ttl: true };
  /** Returns the client, for what unstorage lacks, such as compare-and-set and counters. */
  getInstance(): Api;
}

export type OptionsWith<Store> = Omit<TitanDriverOptions, "store"> & { readonly store: Store };
export type AnyOptions = TitanDriverOptions | OptionsWith<AnyStore>;

/** The driver of a `KeyValueStore` whose backend is not known. */
export interface PortableDriver extends Omit<TitanDriver, "options" | "getInstance"> {
  readonly options: AnyOptions;
  getInstance(): KeyValueStore<string>;
}

const OPTIONS = { client: true, store: true, base: true, ownsAllKeys: true, ttl: true };

/**
 * Makes the driver for `createStorage({ driver: titanDriver({ base: "app" }) })`.
 * @throws TypeError, RangeError for a wrong option
 */
export function titanDriver(options: OptionsWith<AnyStore & { directory?: never }>): PortableDriver;
export function titanDriver(options?: TitanDriverOptions): TitanDriver;
export function titanDriver(options: AnyOptions = {}): PortableDriver {
  checkDriverOptions(options, OPTIONS, "titanDriver()");
  if (options.client !== undefined && options.store !== undefined)
    throw new TypeError("titanDriver() takes a client or a store, not both");
  const { store, client = store ?? {} } = options;
  const text = textOf(client);
  const methods = driverMethods(text, options, partlyDone);
  const driver: PortableDriver = {
    ...methods,
    name: "titan",
    options,
    flags: { ttl: true },
    getInstance: () => text,
    async dispose() {
      await methods.dispose();
      if (!("withValues" in client || "view" in client)) await text.close();
    },
  };
  if (!("token" in client || "tokenFile" in client || "tls" in client)) return driver;
  const view = (): object => ({ ...driver, options: { ...options, client: HIDDEN } });
  hideProperties(driver, ["options"]);
  return Object.defineProperty(driver, "toJSON", { value: view, writable: true });
}

function textOf(client: NonNullable<AnyOptions["client" | "store"]>): KeyValueStore<string> {
  if ("withValues" in client) return client.withValues("string");
  if (isStore(client)) return client.view({ values: "string", keys: "string" });
  return new TitanClient({ ...client, keys: "string", values: "string" });
}

function isStore(candidate: object): candidate is AnyStore {
  return "view" in candidate;
}
