/** Converts the errors of nice-grpc into {@link RpcFailure}. */
import "../../static/preload-grpc.cjs";
import { ERROR_DOMAIN } from "@titan/proto";
import { type CallOptions, ClientError as GrpcError, type Metadata } from "nice-grpc-common";
import {
  type ErrorDetails,
  errorDetailsClientMiddleware,
  RichClientError,
} from "nice-grpc-error-details";
import { RpcFailure } from "../model/ports.js";
import { NEVER_BEGUN } from "./grpc-internals.js";

/**
 * Converts a gRPC error, omitting details that cannot be decoded. Other errors, such as an abort,
 * are returned unchanged.
 * @param isBegun whether the server has sent its headers, which proves that it has begun the call
 */
export async function toRpcFailure(
  error: unknown,
  trailer: Metadata | undefined,
  isBegun = false,
): Promise<unknown> {
  if (!(error instanceof GrpcError)) return error;
  const details = trailer === undefined ? [] : await detailsOf(error, trailer);
  let info: RpcFailure["info"];
  let retryAfterMs: number | undefined;
  for (const detail of details) {
    if (!("$type" in detail)) continue;
    if (detail.$type === "google.rpc.ErrorInfo" && detail.domain === ERROR_DOMAIN) {
      info = { reason: detail.reason, metadata: { ...detail.metadata } };
    } else if (detail.$type === "google.rpc.RetryInfo" && detail.retryDelay !== undefined) {
      const { seconds, nanos } = detail.retryDelay;
      retryAfterMs = Math.max(0, seconds * 1_000 + Math.ceil(nanos / 1_000_000));
    }
  }
  const { code: status, details: message } = error;
  const neverSent =
    !isBegun && info === undefined && NEVER_BEGUN.get(status)?.test(message) === true;
  return new RpcFailure({ status, message, info, retryAfterMs, neverSent }, { cause: error });
}

/** Replays a failed call for the middleware. */
// eslint-disable-next-line require-yield -- a unary call yields nothing
async function* failedCall(
  error: GrpcError,
  trailer: Metadata,
  options: CallOptions,
): AsyncGenerator<never, never, undefined> {
  options.onTrailer?.(trailer);
  throw error;
}

/**
 * Decodes the trailer's details. The library offers only a middleware, which would slow every call,
 * so it is run on a replay of the failure.
 */
async function detailsOf(error: GrpcError, trailer: Metadata): Promise<readonly ErrorDetails[]> {
  const failed = errorDetailsClientMiddleware(
    {
      requestStream: false,
      responseStream: false,
      request: undefined,
      method: { path: error.path, requestStream: false, responseStream: false, options: {} },
      next: (_request, options) => failedCall(error, trailer, options),
    },
    {},
  );
  try {
    await failed.next();
    return [];
  } catch (rich) {
    return rich instanceof RichClientError ? rich.extra : [];
  }
}
