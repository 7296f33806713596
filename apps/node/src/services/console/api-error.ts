/** Errors as the console's API reports them. */

import { Status } from "nice-grpc";
import { RichServerError } from "nice-grpc-error-details";
import { KV_ERRORS, KvError } from "../../model/kv/kv-error.js";
import type { ApiError } from "./api.js";

const HTTP_STATUS: Readonly<Partial<Record<Status, number>>> = {
  [Status.INVALID_ARGUMENT]: 400,
  [Status.FAILED_PRECONDITION]: 400,
  [Status.UNAUTHENTICATED]: 401,
  [Status.PERMISSION_DENIED]: 403,
  [Status.NOT_FOUND]: 404,
  [Status.ALREADY_EXISTS]: 409,
  [Status.ABORTED]: 409,
  [Status.RESOURCE_EXHAUSTED]: 429,
  [Status.UNIMPLEMENTED]: 501,
  [Status.UNAVAILABLE]: 503,
  [Status.DEADLINE_EXCEEDED]: 504,
};

/** @returns undefined for an error that is a defect */
export function toApiError(error: unknown): ApiError | undefined {
  if (error instanceof KvError) {
    return { code: error.code, message: error.message, outcome: error.outcome };
  }
  if (!(error instanceof RichServerError)) return undefined;
  const info = error.extra.find((detail) => detail.$type === "google.rpc.ErrorInfo");
  return info && { code: info.reason, message: error.details, outcome: info.metadata["outcome"] };
}

export function httpStatusOf(error: unknown): number {
  if (error instanceof KvError) return HTTP_STATUS[Status[KV_ERRORS[error.code].status]] ?? 500;
  return error instanceof RichServerError ? (HTTP_STATUS[error.code] ?? 500) : 500;
}
