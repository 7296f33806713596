/** Puts a client together from its options and ports. */

import {
  type InputOf,
  resolveValues,
  type UncheckedValues,
  type ValueOf,
  type ValuesOption,
} from "@titan/kv-common";
import type { TitanClient as Api } from "./features/client/api.js";
import { KvClient } from "./features/client/kv-client.js";
import { share } from "./features/view/share.js";
import type { Key, KeyOf, KeysOption } from "./model/keys.js";
import { type ClientOptions, resolveOptions } from "./model/options.js";
import { type ClientPorts, systemClock, systemRandom } from "./model/ports.js";
import { createGrpcTransport } from "./transport/grpc-transport.js";

/**
 * A client of values `V` whose keys come back as `K`. A generic function that takes a
 * `TitanClient<V>` infers `V` from what the client reads, not from the wider `W` that it writes.
 */
export type TitanClient<V = string, K extends Key = string, W = NoInfer<V>> = Api<V, K, W>;

/** Makes clients; the types of keys and values follow from the options. */
export interface TitanClientConstructor {
  /**
   * Opens nothing yet: the first call connects.
   * @param ports for tests: time, randomness and transport
   * @throws TypeError, RangeError for a wrong option
   */
  new <const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options?: ClientOptions<Values, Keys>,
    ports?: Partial<ClientPorts>,
  ): Api<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
  /** JSON with a type that is not checked: `new TitanClient<User>({ values: "json" })`. */
  new <V>(
    options: ClientOptions<UncheckedValues<V>, "string"> & { readonly values: UncheckedValues<V> },
    ports?: Partial<ClientPorts>,
  ): Api<V extends ValuesOption ? ValueOf<V> : V, string, V extends ValuesOption ? InputOf<V> : V>;
  // The first signature again, since `InstanceType` and `ConstructorParameters` go by the last one.
  // All three give the same type for `<"json">`, or no class could extend that.
  new <const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options?: ClientOptions<Values, Keys>,
    ports?: Partial<ClientPorts>,
  ): Api<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
}

/** Makes clients: `new TitanClient({ endpoints: ["127.0.0.1:7420"] })`. */
export const TitanClient: TitanClientConstructor = class TitanClient extends KvClient<
  never,
  never
> {
  constructor(options: ClientOptions = {}, ports: Partial<ClientPorts> = {}) {
    const resolved = resolveOptions(options);
    const clock = ports.clock ?? systemClock;
    const shared = share(resolved, {
      clock,
      random: ports.random ?? systemRandom,
      transport: ports.transport ?? createGrpcTransport(resolved, clock),
    });
    const values = resolveValues(options.values ?? "string") as never;
    super(shared, { values, keys: resolved.keys, keyspace: "", closesConnections: true });
  }
};
