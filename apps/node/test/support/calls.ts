import { silentLogger } from "../../src/model/logger.js";
import type { Admission } from "../../src/services/rpc/admission.js";
import { type Caller, Calls, type RequestContext } from "../../src/services/rpc/calls.js";
import { RpcErrors } from "../../src/services/rpc/rpc-error.js";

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
