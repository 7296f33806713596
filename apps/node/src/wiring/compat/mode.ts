/** The definition of a compatibility mode: its command line and its services. */

import type { UnaryContext } from "../../calls/rpc/calls.js";
import type { FailureStatus } from "../../calls/rpc/rpc-error.js";
import type { SettingName } from "../../model/settings/settings.js";
import type { Draft } from "./draft.js";
import type { Gateway } from "./gateway.js";
import type { Type } from "./schema.js";

export interface Option {
  /** The flag's name, without dashes. */
  readonly flag: string;
  readonly variable?: string;
  /**
   * The Titan setting that the option maps to, or `r` or `w` for the mode's read or write quorum.
   * Without a target, the option is ignored with a warning.
   */
  readonly target?: SettingName | "r" | "w";
  /** Translates the value. @throws ConfigError */
  readonly convert?: (text: string, source: string, warn: (warning: string) => void) => string;
}

export interface Mode {
  readonly options: readonly Option[];
  /** Other environment variables that the mode reads, which are not settings. */
  readonly alsoReads?: readonly string[];
  /** Adds defaults and derived settings, once all sources are merged. @throws ConfigError */
  complete(draft: Draft): void;
  /** Whether its keys are in a quorum keyspace with the mode's name, instead of in `default`. */
  readonly isQuorum: boolean;
  readonly packageName: string;
  readonly services: Readonly<Record<string, Readonly<Record<string, Method>>>>;
}

export interface Method<Request = never, Response = unknown> {
  readonly request: Type;
  readonly response: Type;
  serve(request: Request, gateway: Gateway, context: UnaryContext): Promise<Partial<Response>>;
  /** The response that reports a failure, or undefined to send it as a gRPC status. */
  readonly fail?: (failure: FailureStatus) => Partial<Response> | undefined;
  /** Whether it answers at once while the node starts. Other methods wait. */
  readonly isProbe?: boolean;
}

export function method<Request, Response>(
  request: Type<Request>,
  response: Type<Response>,
  handling: Pick<Method<NoInfer<Request>, NoInfer<Response>>, "serve" | "fail" | "isProbe">,
): Method {
  return { request, response, ...handling };
}

/**
 * Formats a failure for a response's error field. The text mentions an unknown outcome, because the
 * response has no field for it.
 */
export function errorText({ message, metadata }: FailureStatus): string {
  return metadata["outcome"] === "unknown"
    ? `${message}; the write may have been applied`
    : message;
}

export function isUnavailable({ status }: FailureStatus): boolean {
  return status === "UNAVAILABLE" || status === "DEADLINE_EXCEEDED";
}
