/** The overloads that work out the types of keys and values from the options. */
import type { InputOf, KeyOr, UncheckedValues, ValueOf, ValuesOption } from "@titan/kv-common";
import type { KeyOf, KeysOption } from "../model/coding.js";
import type { Key } from "../model/entries.js";
import type { BitcaskOptions } from "../model/options.js";
import type { Bitcask } from "./bitcask.js";
import type { TypedBitcask } from "./typed-bitcask.js";

/**
 * Emulates a higher-kinded type. `StoreOf` supplies `types`, and `store` is then the store class
 * with those type arguments.
 */
export interface StoreFamily {
  readonly store: unknown;
}
export type StoreOf<Family extends StoreFamily, V, K = string, W = V> = (Family & {
  types: [V, K, W];
})["store"];

export interface Embedded {
  readonly store: this extends { types: [infer V, infer K extends Key, infer W] }
    ? TypedBitcask<V, K, W>
    : never;
}

export type OpenBitcask = OpenStore<Embedded, BitcaskOptions, Bitcask>;

/** The signatures of `Bitcask.open` and `openShared`. */
export interface OpenStore<Family extends StoreFamily, Options, Bytes> {
  /** Opens a store of bytes. */
  (
    directory: string,
    options?: Options & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<Bytes>;
  /** Opens a store whose values are `"string"`, `"bytes"`, `"json"`, or have a schema, serializer or codec. */
  <const O extends ValuesOption, Keys extends KeysOption = "string">(
    directory: string,
    options: Options & { readonly values: O; readonly keys?: Keys | undefined },
  ): Promise<StoreOf<Family, ValueOf<O>, KeyOf<Keys>, InputOf<O>>>;
  /**
   * Opens a store of JSON with a type that is not checked: `open<User>(dir, { values: "json" })`.
   */
  <V>(
    directory: string,
    options: Options & {
      readonly values: UncheckedValues<V>;
      readonly keys?: "string" | undefined;
    },
  ): Promise<StoreOf<Family, V>>;
  /** Opens a store whose values are strings. */
  <Keys extends KeysOption>(
    directory: string,
    options: Options & { readonly values?: undefined; readonly keys: Keys },
  ): Promise<StoreOf<Family, string, KeyOf<Keys>>>;
  // Repeated at the end, because `ReturnType` and `Parameters` go by the last signature.
  (
    directory: string,
    options?: Options & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<Bytes>;
}

/** The signatures of `view`. `V`, `K` and `W` are the types for options that are left out. */
export interface CreateView<V, K extends Key, W, Family extends StoreFamily = Embedded> {
  /** The same store with other values. Closing a view does nothing. */
  <const O extends ValuesOption, Keys extends KeysOption = never>(options: {
    readonly values: O;
    readonly keys?: Keys | undefined;
  }): StoreOf<Family, ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  /** The same store as JSON with a type that is not checked: `view<User>({ values: "json" })`. */
  <T>(options: {
    readonly values: UncheckedValues<T>;
    readonly keys?: undefined;
  }): StoreOf<Family, T, K>;
  /** The same store, perhaps with other keys. Closing a view does nothing. */
  <Keys extends KeysOption = never>(options?: {
    readonly values?: undefined;
    readonly keys?: Keys | undefined;
  }): StoreOf<Family, V, KeyOr<Keys, K>, W>;
}
