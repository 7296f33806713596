import type { Admission } from "../../src/calls/rpc/admission.js";
import { type Caller, Calls, type RequestContext } from "../../src/calls/rpc/calls.js";
import { RpcErrors } from "../../src/calls/rpc/rpc-error.js";
import { silentLogger } from "../../src/model/logger.js";

export const CLIENT: RequestContext = { peer: "client", metadata: { get: () => undefined } };

function unrestrictedCaller({ peer, metadata }: RequestContext): Caller {
  return {
    address: peer,
    metadata,
    user: undefined,
    authorize: () => undefined,
    supervise: () => () => undefined,
    audit: () => undefined,
  };
}

/** The path of calls, without access control and monitoring. */
export function unrestrictedCalls(admission: Admission, nextIncident = () => "incident"): Calls {
  const errors = new RpcErrors({ logger: silentLogger, nextIncident });
  return new Calls(admission, errors, unrestrictedCaller);
}
