/** Where a client is put together. */

import { resolveValues } from "@titan/platform";
import type { TitanClient as Api } from "./api.js";
import { Caller } from "./caller.js";
import { createGrpcTransport } from "./grpc-transport.js";
import type { Key } from "./keys.js";
import { type Connections, KvClient } from "./kv-client.js";
import { type ClientOptions, resolveOptions, type TitanClientConstructor } from "./options.js";
import type { ClientPorts } from "./ports.js";
import { Scanner } from "./scanner.js";
import { systemClock, systemRandom } from "./system-ports.js";
import { Updater } from "./updater.js";
import { Watcher } from "./watcher.js";

/**
 * A client of values `V` whose keys come back as `K`. A generic function that takes a
 * `TitanClient<V>` infers `V` from what the client reads, not from the wider `W` that it writes.
 */
export type TitanClient<V = string, K extends Key = string, W = NoInfer<V>> = Api<V, K, W>;

/** Makes clients: `new TitanClient({ endpoints: ["127.0.0.1:7420"] })`. */
export const TitanClient: TitanClientConstructor = class TitanClient extends KvClient<
  never,
  never
> {
  constructor(options: ClientOptions = {}, ports: Partial<ClientPorts> = {}) {
    const shared = connect(options, ports);
    const values = resolveValues(options.values ?? "string") as never;
    super(shared, { values, keys: shared.options.keys, keyspace: "", closesConnections: true });
  }
};

function connect(options: ClientOptions, given: Partial<ClientPorts>): Connections {
  const resolved = resolveOptions(options);
  const clock = given.clock ?? systemClock;
  const caller = new Caller(resolved, {
    clock,
    random: given.random ?? systemRandom,
    transport: given.transport ?? createGrpcTransport(resolved, clock),
  });
  return {
    options: resolved,
    caller,
    scanner: new Scanner(caller, resolved.maxConcurrentScans),
    updater: new Updater(caller, resolved.maxConcurrentCalls + resolved.maxQueuedCalls),
    watcher: new Watcher(caller, resolved.maxConcurrentWatches),
  };
}
