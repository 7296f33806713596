/** Calls to the node. URLs are relative, so the console works under any path of a proxy. */
import { signal } from "@preact/signals";
import type { ApiError, ConsoleApi, RequestOf, ResponseOf } from "../model/api.js";
import { stored } from "./browser.js";

const CALL_TIMEOUT_MS = 60_000;
const UNAVAILABLE = 503;
const TRANSIENT_STATUSES = [429, UNAVAILABLE, 504];

export const token = stored("sessionStorage", "token", "");
/** Set when the node refuses the credentials. */
export const rejection = signal<CallError | undefined>(undefined);

export class CallError extends Error {
  readonly code: string;
  readonly outcome: string | undefined;
  /** Whether the same request may succeed later. */
  readonly isTransient: boolean;

  constructor({ code, message, outcome }: ApiError, status = UNAVAILABLE) {
    super(message);
    this.code = code;
    this.outcome = outcome;
    this.isTransient = TRANSIENT_STATUSES.includes(status);
  }
}

function unreachable(message = "The node does not respond"): CallError {
  return new CallError({ code: "UNREACHABLE", message, outcome: "unknown" });
}

export async function post(name: string, request: object, signal: AbortSignal): Promise<Response> {
  const secret = token.peek();
  const response = await fetch(`api/${name}`, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      ...(secret !== "" && { authorization: `Bearer ${secret}` }),
    },
    body: JSON.stringify(request),
    signal,
  }).catch(() => Promise.reject(unreachable()));
  if (response.ok) return response;
  const body = (await response.json().catch(() => null)) as { error?: ApiError } | null;
  if (!body?.error?.code)
    throw unreachable(`The request failed with HTTP status ${response.status}`);
  const error = new CallError(body.error, response.status);
  if (error.code === "UNAUTHENTICATED" && secret === token.peek()) rejection.value = error;
  throw error;
}

export async function call<Name extends keyof ConsoleApi>(
  name: Name,
  request: RequestOf<Name>,
  signal?: AbortSignal,
): Promise<ResponseOf<Name>> {
  const timeout = AbortSignal.timeout(CALL_TIMEOUT_MS);
  const response = await post(name, request, signal ? AbortSignal.any([signal, timeout]) : timeout);
  return (await response.json().catch(() => Promise.reject(unreachable()))) as ResponseOf<Name>;
}
