import type { InputOf, UncheckedValues, ValueOf, ValuesOption } from "../values/values.js";
import type { KeyValueStore } from "./key-value-store.js";
import type { Key, KeyOr, KeysOption, ScanOptions } from "./requests.js";

/**
 * All that Titan's own stores and clients have in common. Later releases add methods to this type,
 * so a class of your own should implement {@link KeyValueStore}, which stays as it is.
 */
export interface TitanStore<V, K extends Key = string, W = NoInfer<V>>
  extends KeyValueStore<V, K, W> {
  /**
   * The number of keys in a range, up to `limit`. It transfers no values, and decodes nothing.
   * @example const waiting = await client.count({ prefix: "jobs/" });
   */
  count(options?: Omit<ScanOptions, "onError">): Promise<number>;

  view<const O extends ValuesOption, Keys extends KeysOption = never>(options: {
    readonly values: O;
    readonly keys?: Keys | undefined;
  }): TitanStore<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  view<T>(options: {
    readonly values: UncheckedValues<T>;
    readonly keys?: undefined;
  }): TitanStore<T, K, T>;
  view<Keys extends KeysOption = never>(options?: {
    readonly values?: undefined;
    readonly keys?: Keys | undefined;
  }): TitanStore<V, KeyOr<Keys, K>, W>;
}
