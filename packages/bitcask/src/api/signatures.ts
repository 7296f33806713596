/** The overloads that work out the types of keys and values from the options. */
import type { InputOf, ValueOf, ValuesOption } from "@titan/kv-common";
import type { KeyOf, KeysOption } from "../model/coding.js";
import type { Key } from "../model/entries.js";
import type { BitcaskOptions } from "../model/options.js";
import type { Bitcask } from "./bitcask.js";
import type { TypedBitcask } from "./typed-bitcask.js";

/** The signatures of `Bitcask.open` and `Bitcask.openReadOnly`. */
export interface OpenBitcask {
  /** Opens a store of bytes. */
  (
    directory: string,
    options?: BitcaskOptions & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<Bitcask>;
  /** Opens a store whose values are `"string"`, `"bytes"`, `"json"`, or fit a schema or a codec. */
  <const O extends ValuesOption, Keys extends KeysOption = "string">(
    directory: string,
    options: BitcaskOptions & { readonly values: O; readonly keys?: Keys | undefined },
  ): Promise<TypedBitcask<ValueOf<O>, KeyOf<Keys>, InputOf<O>>>;
  /** Opens a store of JSON whose type you vouch for: `open<User>(dir, { values: "json" })`. */
  <V>(
    directory: string,
    options: BitcaskOptions & { readonly values: "json"; readonly keys?: "string" | undefined },
  ): Promise<TypedBitcask<V>>;
  /** Opens a store whose values are strings. */
  <Keys extends KeysOption>(
    directory: string,
    options: BitcaskOptions & { readonly values?: undefined; readonly keys: Keys },
  ): Promise<TypedBitcask<string, KeyOf<Keys>>>;
  // Repeated at the end, because `ReturnType` and `Parameters` go by the last signature.
  (
    directory: string,
    options?: BitcaskOptions & { readonly values?: undefined; readonly keys?: undefined },
  ): Promise<Bitcask>;
}

type KeyOr<Keys extends KeysOption, K extends Key> = [Keys] extends [never] ? K : KeyOf<Keys>;

/** The signatures of `view`. `V`, `K` and `W` are the types for options that are left out. */
export interface CreateView<V, K extends Key, W> {
  /** The same store with other values. Closing a view does nothing. */
  <const O extends ValuesOption, Keys extends KeysOption = never>(options: {
    readonly values: O;
    readonly keys?: Keys | undefined;
  }): TypedBitcask<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  /** The same store as JSON whose type you vouch for: `view<User>({ values: "json" })`. */
  <T>(options: { readonly values: "json"; readonly keys?: undefined }): TypedBitcask<T, K>;
  /** The same store, perhaps with other keys. Closing a view does nothing. */
  <Keys extends KeysOption = never>(options?: {
    readonly values?: undefined;
    readonly keys?: Keys | undefined;
  }): TypedBitcask<V, KeyOr<Keys, K>, W>;
}
