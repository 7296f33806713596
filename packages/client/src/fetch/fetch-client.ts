/** Builds a client that uses `fetch` as its transport. */

import {
  type InputOf,
  resolveValues,
  type UncheckedValues,
  type ValueOf,
  type ValuesOption,
} from "@titan/kv-common";
import type { TitanClient as Api } from "../features/client/api.js";
import { KvClient } from "../features/client/kv-client.js";
import { share } from "../features/view/share.js";
import type { Key, KeyOf, KeysOption } from "../model/keys.js";
import {
  type BalancedTransport,
  type ClientPorts,
  systemClock,
  systemRandom,
} from "../model/ports.js";
import { FetchConnection } from "./fetch-connection.js";
import { type ClientOptions, resolveFetchOptions } from "./fetch-options.js";

/** A client of values `V` whose keys come back as `K`. It is the type that `@titan/client` has. */
export type TitanClient<V = string, K extends Key = string, W = NoInfer<V>> = Api<V, K, W>;

export type Ports = Partial<Pick<ClientPorts, "clock" | "random">>;

/** Makes clients; the types of keys and values follow from the options. */
export interface TitanClientConstructor {
  /**
   * Sends nothing yet.
   * @param ports for tests: time and randomness
   * @throws TypeError, RangeError for a wrong option
   */
  new <const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options: ClientOptions<Values, Keys>,
    ports?: Ports,
  ): Api<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
  /** JSON with a type that is not checked: `new TitanClient<User>({ url, values: "json" })`. */
  new <V>(
    options: ClientOptions<UncheckedValues<V>, "string"> & { readonly values: UncheckedValues<V> },
    ports?: Ports,
  ): Api<V extends ValuesOption ? ValueOf<V> : V, string, V extends ValuesOption ? InputOf<V> : V>;
  // The first signature again, since `InstanceType` and `ConstructorParameters` go by the last one.
  new <const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options: ClientOptions<Values, Keys>,
    ports?: Ports,
  ): Api<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
}

/** Makes clients: `new TitanClient({ url: "https://titan.example.com" })`. */
export const TitanClient: TitanClientConstructor = class TitanClient extends KvClient<
  never,
  never
> {
  constructor(options: ClientOptions, { clock = systemClock, random = systemRandom }: Ports = {}) {
    const resolved = resolveFetchOptions(options);
    const balanced = new FetchConnection(resolved, clock);
    const transport: BalancedTransport = { balanced, connect: () => Promise.resolve(balanced) };
    const shared = share(resolved, { clock, random, transport });
    const values = resolveValues(options.values ?? "string") as never;
    super(shared, { values, keys: resolved.keys, keyspace: "", closesConnections: true });
  }
};
