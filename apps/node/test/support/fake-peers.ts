import type { RequestScope } from "../../src/model/request-scope.js";
import type { CallHandler, PeerCalls, PeerHandler } from "../../src/peer/peer-calls.js";
import { withCodecs } from "../../src/peer/peer-network.js";

/** A test's network, which carries encoded bodies and dispatches them by method name. */
interface Wire {
  serve(method: string, handler: PeerHandler): unknown;
  call(to: number, method: string, body: Uint8Array, scope: RequestScope): Promise<Uint8Array>;
  isReachable(to: number): boolean;
}

/** @param self the local node, whose calls to itself bypass the wire; by default none do */
export function fakePeers(wire: Partial<Wire>, self = 0): PeerCalls {
  const handlers = new Map<string, CallHandler<never, unknown>>();
  return {
    self,
    isReachable: (to) => wire.isReachable?.(to) ?? true,
    serve(call, handler) {
      handlers.set(call.name, handler);
      wire.serve?.(call.name, withCodecs(call, handler));
    },
    async call(to, call, request, scope) {
      if (to === self) return handlers.get(call.name)!(request as never, scope, self) as never;
      const answer = await wire.call!(to, call.name, call.request.encode(request), scope);
      return call.answer.decode(answer, scope.memory);
    },
  };
}
