/** Errors as the console's API reports them. */

import { classifyError, type ErrorKind } from "@titan/kv-common";
import { CallError } from "../../calls/rpc/rpc-error.js";
import { BY_STATUS } from "../../http-server/http-failure.js";
import { KV_ERRORS, KvError } from "../../model/kv/kv-error.js";
import { messageWithSetting } from "../../model/kv/limit-settings.js";
import type { ApiError } from "./api.js";

const HTTP_STATUS = { ...BY_STATUS, FAILED_PRECONDITION: 400 };

const LIBRARY_STATUS: Partial<Record<ErrorKind, number>> = {
  denied: 403,
  overloaded: 429,
  unavailable: 503,
  timeout: 504,
};

/** A refusal whose code is not a reason of the gRPC API. */
export class ConsoleError extends Error {
  override readonly name: string = "ConsoleError";
  readonly described: ApiError;
  readonly httpStatus: number;

  constructor(described: ApiError, httpStatus = 400) {
    super(described.message);
    this.described = described;
    this.httpStatus = httpStatus;
  }
}

/** Converts what the SDK or `@titan/collections` has thrown. Other errors are returned unchanged. */
export function fromLibrary(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const { name, message, cause } = error;
  const { kind, outcome } = classifyError(error);
  if (error instanceof TypeError || error instanceof RangeError) {
    return new ConsoleError({ code: "FIELD_INVALID", message, outcome });
  }
  if (name !== "ClientError" && name !== "CollectionError") return error;
  // The node's own failure is the cause of the SDK's, whose message names an endpoint.
  const failure = cause instanceof Error ? cause.cause : undefined;
  const own = name === "ClientError" ? toApiError(failure) : undefined;
  const code = String(Reflect.get(error, "code"));
  const status = own === undefined ? LIBRARY_STATUS[kind] : httpStatusOf(failure);
  return new ConsoleError({ code, message, ...own, outcome }, status);
}

/** @returns undefined for an error that is a defect */
export function toApiError(error: unknown): ApiError | undefined {
  if (error instanceof ConsoleError) return error.described;
  if (error instanceof KvError) {
    return {
      code: error.code,
      message: inWords(messageWithSetting(error)),
      outcome: error.outcome,
    };
  }
  if (!(error instanceof CallError)) return undefined;
  const { reason, message, metadata } = error.failure;
  return { code: reason, message: inWords(message), outcome: metadata["outcome"] };
}

/** Spells out the gRPC field that begins a message: `default_ttl_ms` is "the default TTL in ms". */
function inWords(message: string): string {
  return message.replace(/^[a-z]+(_[a-z]+)+(?=: )/, (field) => {
    const words = field.replace(/_ms$/, " in ms").replaceAll("_", " ");
    return `the ${words.replace(/\bttl\b/, "TTL")}`;
  });
}

export function httpStatusOf(error: unknown): number {
  if (error instanceof ConsoleError) return error.httpStatus;
  if (error instanceof KvError) return HTTP_STATUS[KV_ERRORS[error.code].status];
  return error instanceof CallError ? HTTP_STATUS[error.failure.status] : 500;
}
