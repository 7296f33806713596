/** Errors as the console's API reports them. */

import { CallError, type StatusName } from "../../calls/rpc/rpc-error.js";
import { KV_ERRORS, KvError } from "../../model/kv/kv-error.js";
import type { ApiError } from "./api.js";

const HTTP_STATUS: Readonly<Partial<Record<StatusName, number>>> = {
  INVALID_ARGUMENT: 400,
  FAILED_PRECONDITION: 400,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  RESOURCE_EXHAUSTED: 429,
  UNIMPLEMENTED: 501,
  UNAVAILABLE: 503,
  DEADLINE_EXCEEDED: 504,
};

/** @returns undefined for an error that is a defect */
export function toApiError(error: unknown): ApiError | undefined {
  if (error instanceof KvError) {
    return { code: error.code, message: error.message, outcome: error.outcome };
  }
  if (!(error instanceof CallError)) return undefined;
  const { reason, message, metadata } = error.failure;
  return { code: reason, message, outcome: metadata["outcome"] };
}

export function httpStatusOf(error: unknown): number {
  if (error instanceof KvError) return HTTP_STATUS[KV_ERRORS[error.code].status] ?? 500;
  return error instanceof CallError ? (HTTP_STATUS[error.failure.status] ?? 500) : 500;
}
