/** Errors as the console's API reports them. */

import { CallError } from "../../calls/rpc/rpc-error.js";
import { BY_STATUS } from "../../http-server/http-failure.js";
import { KV_ERRORS, KvError } from "../../model/kv/kv-error.js";
import { messageWithSetting } from "../../model/kv/limit-settings.js";
import type { ApiError } from "./api.js";

const HTTP_STATUS = { ...BY_STATUS, FAILED_PRECONDITION: 400 };

/** @returns undefined for an error that is a defect */
export function toApiError(error: unknown): ApiError | undefined {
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
  if (error instanceof KvError) return HTTP_STATUS[KV_ERRORS[error.code].status];
  return error instanceof CallError ? HTTP_STATUS[error.failure.status] : 500;
}
