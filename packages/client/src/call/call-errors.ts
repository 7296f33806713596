/** Words the errors of calls that no server has refused. `attempts.ts` decides their outcomes. */
import { reasonOf } from "@titan/platform";
import type { CallScope } from "../model/call-scope.js";
import { abortedError, ClientError, type ClientErrorInit, closedError } from "../model/errors.js";
import { ConnectFailure, type EndpointPool } from "../routing/endpoint-pool.js";

/** What a call was doing when it ended. */
export type Phase = "queued" | "connecting" | "opening" | "pausing" | "sent";

type Details = Omit<ClientErrorInit, "code" | "message">;

interface EndedCall {
  readonly scope: CallScope;
  readonly phase: Phase;
  readonly pool: EndpointPool;
  /** The error of the latest try that has failed. */
  readonly last: ClientError | undefined;
  readonly answersLate: boolean;
}

/** Makes the error of a call that timed out, was aborted or was closed. */
export function endedError(call: EndedCall, details: Details): ClientError {
  const { end } = call.scope;
  const init = { ...details, cause: end?.cause ?? call.last };
  if (end?.kind === "closed") return closedError(init);
  return end?.kind === "aborted" ? abortedError(init) : timeoutError(call, init);
}

function timeoutError(
  { scope, phase, pool, last, answersLate }: EndedCall,
  init: Details,
): ClientError {
  const within = `within ${scope.statedTimeoutMs} ms`;
  if (phase === "sent") {
    const before = last === undefined ? "" : `; previous attempt: ${last.message}`;
    const message = `${init.endpoint ?? "the server"} did not answer ${within}${before}`;
    // A node that answers late sends no timeout error, so the client supplies that error's details.
    const { reason, metadata } = answersLate
      ? { reason: "TIMED_OUT", metadata: { outcome: init.outcome } }
      : (last ?? {});
    const why = { reason, ...(metadata && { metadata }) };
    return new ClientError({ ...init, ...why, code: "CLIENT_TIMEOUT", message });
  }
  const { suffix: why, metadata } = pool.problem();
  if (phase === "queued") {
    const message = `not started ${within}: too many concurrent calls${why}`;
    return new ClientError({ ...init, code: "CLIENT_TIMEOUT", message, metadata });
  }
  if (last !== undefined) return last;
  const missing = phase === "opening" ? "no session for the write" : "no connection";
  const message = `${missing} ${within}${why}`;
  return new ClientError({ ...init, code: "CLIENT_UNAVAILABLE", message, metadata });
}

export function unconnectedError(cause: unknown, details: Details): ClientError {
  const init = { ...details, cause };
  const failure = cause instanceof ConnectFailure ? cause : undefined;
  if (failure?.wrongCluster !== undefined) return failure.wrongCluster.toClientError(init);
  const metadata = failure?.failedLayer;
  return new ClientError({
    ...init,
    code: "CLIENT_UNAVAILABLE",
    message: reasonOf(cause),
    metadata,
  });
}

/** Wraps an error that the transport should never throw. */
export function defectError(cause: unknown, details: Details): ClientError {
  const message = `${details.endpoint}: ${reasonOf(cause)}`;
  return new ClientError({ ...details, code: "CLIENT_INTERNAL", message, cause });
}
