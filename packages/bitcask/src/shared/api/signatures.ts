/** The overloads that work out the types of keys and values from the options. */
import type { InputOf, ValueOf, ValuesOption } from "@titan/kv-common";
import type { KeyOf, KeysOption } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import type { SharedOptions } from "../settings.js";
import type { SharedBitcask } from "./shared-bitcask.js";

/** A store that was opened without `values` and `keys`. The defaults of its views are strings. */
export type SharedBytes = Omit<
  SharedBitcask<Uint8Array, Uint8Array, Uint8Array | string>,
  "view"
> & {
  readonly view: CreateSharedView<string, string, string>;
};

/** The signatures of `openShared`, which are those of `Bitcask.open`. */
export interface OpenShared {
  /** Opens a store of bytes. */
  (
    directory: string,
    options?: SharedOptions & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<SharedBytes>;
  /** Opens a store whose values are `"string"`, `"bytes"`, `"json"`, or fit a schema or a codec. */
  <const O extends ValuesOption, Keys extends KeysOption = "string">(
    directory: string,
    options: SharedOptions & { readonly values: O; readonly keys?: Keys | undefined },
  ): Promise<SharedBitcask<ValueOf<O>, KeyOf<Keys>, InputOf<O>>>;
  /** Opens a store of JSON whose type you vouch for: `openShared<User>(dir, { values: "json" })`. */
  <V>(
    directory: string,
    options: SharedOptions & { readonly values: "json"; readonly keys?: "string" | undefined },
  ): Promise<SharedBitcask<V>>;
  /** Opens a store whose values are strings. */
  <Keys extends KeysOption>(
    directory: string,
    options: SharedOptions & { readonly values?: undefined; readonly keys: Keys },
  ): Promise<SharedBitcask<string, KeyOf<Keys>>>;
  // Repeated at the end, because `ReturnType` and `Parameters` go by the last signature.
  (
    directory: string,
    options?: SharedOptions & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<SharedBytes>;
}

type KeyOr<Keys extends KeysOption, K extends Key> = [Keys] extends [never] ? K : KeyOf<Keys>;

/** The signatures of `view`. `V`, `K` and `W` are the types for options that are left out. */
export interface CreateSharedView<V, K extends Key, W> {
  /** The same store with other values. Closing a view does nothing. */
  <const O extends ValuesOption, Keys extends KeysOption = never>(options: {
    readonly values: O;
    readonly keys?: Keys | undefined;
  }): SharedBitcask<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  /** The same store as JSON whose type you vouch for: `view<User>({ values: "json" })`. */
  <T>(options: { readonly values: "json"; readonly keys?: undefined }): SharedBitcask<T, K>;
  /** The same store, perhaps with other keys. Closing a view does nothing. */
  <Keys extends KeysOption = never>(options?: {
    readonly values?: undefined;
    readonly keys?: Keys | undefined;
  }): SharedBitcask<V, KeyOr<Keys, K>, W>;
}
