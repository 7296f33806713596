/** Registers the contract's services with a gRPC server. */
import { SERVICES } from "@titan/proto";
import type { CallContext, Server, ServiceImplementation } from "nice-grpc";
import { withMalformedRequests } from "./calls.js";

/** An implementation of each service. Every method must be made by `Calls`, which checks access. */
export type ContractServices = {
  readonly [Name in keyof typeof SERVICES]: ServiceImplementation<(typeof SERVICES)[Name]>;
};

type Handler = (request: unknown, context: CallContext) => unknown;

/** Adds all services, and puts the name of the method into each call's context for `Calls`. */
export function addServices(server: Pick<Server, "add">, services: ContractServices): void {
  for (const [name, definition] of Object.entries(SERVICES)) {
    const service: object = services[name as keyof ContractServices];
    const handlers = Object.entries(service as Record<string, Handler>).map(([method, handle]) => {
      const named: Handler = (request, context) =>
        handle(request, Object.assign(context, { method }));
      return [method, named] as const;
    });
    server.add(withMalformedRequests(definition), Object.fromEntries(handlers) as never);
  }
}
