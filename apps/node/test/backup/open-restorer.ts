import { type Interceptor, TitanClient } from "@titan/client";
import type { TestCluster } from "../../src/testing/test-cluster.js";

interface Caller {
  call(method: string, request: object, ...rest: unknown[]): Promise<unknown>;
}

/** A client whose restores leave their keyspaces open, like the unfinished restores that earlier releases have stored. */
export function openRestorer(cluster: TestCluster, ...interceptors: Interceptor[]): TitanClient {
  const endpoints = [cluster.endpoint("n1")];
  const client = new TitanClient({ endpoints, timeoutMs: 60_000, interceptors });
  // An interceptor cannot change a request.
  const { caller } = (client as unknown as { shared: { caller: Caller } }).shared;
  const call = caller.call.bind(caller);
  caller.call = (method, request, ...rest) =>
    call(
      method,
      method === "createKeyspace" ? { ...request, restore: undefined } : request,
      ...rest,
    );
  return client;
}
