/** Converts the failures of calls into gRPC statuses with google.rpc error details. */

import { Metadata as GrpcMetadata, status as GrpcStatus, type StatusObject } from "@grpc/grpc-js";
import { ERROR_DOMAIN } from "@titan/proto";
import { type CallContext, Metadata, Status } from "nice-grpc";
import {
  type ErrorDetails,
  ErrorInfo,
  errorDetailsServerMiddleware,
  RetryInfo,
  RichServerError,
} from "nice-grpc-error-details";
import type { FailureStatus } from "../../calls/rpc/rpc-error.js";

const DETAILS_KEY = "grpc-status-details-bin";

/** The number of a failure's gRPC status. */
export function statusNumberOf({ status }: FailureStatus): number {
  return Status[status];
}

/** A failure as grpc-js sends it. */
export async function toGrpcStatus(failure: FailureStatus): Promise<StatusObject> {
  const trailer = Metadata();
  await toServerError(failure, trailer);
  const metadata = new GrpcMetadata();
  for (const bytes of trailer.getAll(DETAILS_KEY)) metadata.set(DETAILS_KEY, Buffer.from(bytes));
  return { code: GrpcStatus[failure.status], details: failure.message, metadata };
}

/** A failure as nice-grpc sends it. Its details are put into `trailer`. */
export async function toServerError(
  { status, message, reason, metadata, retryMs }: FailureStatus,
  trailer: Metadata,
): Promise<RichServerError> {
  const details: ErrorDetails[] = [
    ErrorInfo.fromPartial({ reason, domain: ERROR_DOMAIN, metadata: { ...metadata } }),
  ];
  if (retryMs !== undefined) {
    const seconds = Math.floor(retryMs / 1000);
    const nanos = (retryMs % 1000) * 1_000_000;
    details.push(RetryInfo.fromPartial({ retryDelay: { seconds, nanos } }));
  }
  const error = new RichServerError(Status[status], message, details);
  // The package encodes details only in its middleware, which rethrows `error`. It is run on
  // failures alone, so that other calls do not pay for its two generators.
  const next = (): never => {
    throw error;
  };
  await errorDetailsServerMiddleware({ next } as never, { trailer } as CallContext)
    .next()
    .catch(() => undefined);
  return error;
}

/** The failure of one call inside a stream that carries many. */
export function toCallFailure({ status, message, reason, metadata, retryMs = 0 }: FailureStatus) {
  const details = Object.entries(metadata).map(([name, value]) => ({ name, value }));
  return { status: Status[status], message, reason, metadata: details, retryAfterMs: retryMs };
}
