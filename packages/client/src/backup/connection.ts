/** Adapts the user's client to the connection interface that the backup package needs. */

import type { ClusterConnection, Probe } from "@titan/backup";
import { READ, REPEATABLE_WRITE } from "../call/retry-policies.js";
import type { TitanClient } from "../features/client/api.js";
import type { KvClient } from "../features/client/kv-client.js";
import { parseEndpoint } from "../model/endpoint-address.js";
import { notApplied } from "../model/errors.js";
import { asUncertain } from "../model/outcomes.js";
import type { Transport } from "../model/ports.js";

/** Any `TitanClient`. Its keyspace and its kinds of keys and values do not matter. */
export type BackupClient = Pick<TitanClient, "admin" | "status">;

export function connectionOf(given: BackupClient): ClusterConnection {
  // The fetch client and each module format have their own class, which rules out instanceof.
  const caller = (given as Partial<KvClient<string, string>> | undefined)?.shared?.caller;
  if (caller === undefined) throw new TypeError("the first argument must be a TitanClient");
  const client = given as TitanClient;
  const bytes = (keyspace: string) => client.view({ keyspace, keys: "bytes", values: "bytes" });
  return {
    clock: caller.context.clock,
    random: caller.context.random,
    endpoints: caller.options.endpoints.map(({ address }) => address),
    maxMessageBytes: caller.options.maxMessageBytes,
    async call(method, request, options, kind) {
      const policy = kind === "read" ? READ : REPEATABLE_WRITE;
      // Both packages derive these types from the contract, in ways that the compiler cannot relate.
      return (await caller.call(method as never, request as never, options, policy)).answer;
    },
    keys: (keyspace, range) => bytes(keyspace).keys(range),
    entries: (keyspace, range) => bytes(keyspace).entries(range),
    quorumEntries: (keyspace, range) =>
      bytes(keyspace).quorum(keyspace, { values: "bytes" }).entries(range),
    getJson: (keyspace, key, options) =>
      client.view({ keyspace, values: "json" }).get(key, options),
    dropKeyspace: (name, options) => client.admin.dropKeyspace(name, options),
    openProbe(timeoutMs) {
      const transport = caller.ports.transport.withoutToken?.();
      return transport && probeOver(transport, timeoutMs);
    },
    failedPrecondition: (message, metadata) =>
      notApplied("CLIENT_FAILED_PRECONDITION", message, { metadata }),
    asUncertain,
  };
}

function probeOver(transport: Transport, timeoutMs: number): Probe {
  return async (address, request, signal) => {
    const connection = await transport.connect(parseEndpoint(address), signal, () => {});
    try {
      return (await connection.call("probeCluster", request, signal, timeoutMs)).isMember;
    } finally {
      connection.close();
    }
  };
}
