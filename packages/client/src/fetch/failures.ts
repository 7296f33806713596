/**
 * Makes an {@link RpcFailure} of a gRPC status, of a proxy's answer, or of a failed `fetch`.
 *
 * A proxy may give any status after it has passed the request on, so none of its answers proves
 * that a write was not applied.
 */

import { isRecord, posixCode, reasonOf } from "@titan/platform";
import { ERROR_DOMAIN, type PipelineFailure } from "@titan/proto";
import { READ } from "../call/retry-policies.js";
import { RpcFailure } from "../model/ports.js";
import { classifyFailure, connectionLost, STATUS } from "../transport/failure-mapping.js";
import type { ResolvedFetchOptions } from "./fetch-options.js";

type Details = Pick<RpcFailure, "info" | "retryAfterMs">;

const NO_DETAILS: Details = { info: undefined, retryAfterMs: undefined };
const NOT_TITAN = "check that url leads to a node's --api-addr";

/** What an HTTP status without a gRPC status means. All others from 500 on are temporary. */
const BY_HTTP_STATUS: Readonly<Record<number, number>> = {
  400: STATUS.INVALID_ARGUMENT,
  401: STATUS.UNAUTHENTICATED,
  403: STATUS.PERMISSION_DENIED,
  407: STATUS.PERMISSION_DENIED,
  408: STATUS.UNAVAILABLE,
  413: STATUS.RESOURCE_EXHAUSTED,
  421: STATUS.UNAVAILABLE,
  425: STATUS.UNAVAILABLE,
  429: STATUS.UNAVAILABLE,
  431: STATUS.INVALID_ARGUMENT,
  501: STATUS.UNIMPLEMENTED,
};

/** Node.js gives these codes only before it has a connection to send on. */
const UNCONNECTED =
  /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ERR_TLS_CERT_.*|.*_CERT(_IN_CHAIN)?|CERT_.*|UNABLE_TO_VERIFY_LEAF_SIGNATURE)$/;

export function bareFailure(status: number, message: string, neverSent = false): RpcFailure {
  return new RpcFailure({ status, message, ...NO_DETAILS, neverSent });
}

/** @param fields a trailer, or the headers of a response that has only those */
export function checkStatus(fields: { get(name: string): string | null | undefined }): void {
  const text = fields.get("grpc-status") ?? "";
  if (text === "0") return;
  const status = /^([1-9]|1[0-6])$/.test(text) ? Number(text) : STATUS.UNKNOWN;
  const message = unescaped(fields.get("grpc-message") ?? `gRPC status "${text.slice(0, 16)}"`);
  throw new RpcFailure({ status, message, ...detailsOf(fields.get("grpc-status-details-bin")) });
}

/** The failure for a response that is not gRPC-Web. Its body, often a page of HTML, is not read. */
export function proxyFailure({ status, type, headers }: Response, wallMs?: number): RpcFailure {
  if (type === "opaqueredirect" || (status >= 300 && status < 400)) {
    const message = "received a redirect, which is not followed: set url to the final address";
    return bareFailure(STATUS.UNIMPLEMENTED, message);
  }
  const code =
    BY_HTTP_STATUS[status] ?? (status >= 500 ? STATUS.UNAVAILABLE : STATUS.UNIMPLEMENTED);
  const mediaType =
    headers.get("content-type")?.split(";", 1)[0]?.slice(0, 64) ?? "no content type";
  const remedy = headers.has("titan-reason")
    ? "the fetch function and any proxy must keep the request's method and headers"
    : NOT_TITAN;
  const advice = code === STATUS.UNIMPLEMENTED ? `: ${remedy}` : "";
  return new RpcFailure({
    status: code,
    message: `received HTTP status code ${status} with ${mediaType} instead of gRPC-Web${advice}`,
    info: undefined,
    retryAfterMs: retryAfterOf(headers, wallMs),
  });
}

/**
 * Parses `Retry-After`. A date is measured against the response's own `Date`, since the two clocks
 * may differ.
 */
function retryAfterOf(headers: Headers, wallMs = Number.NaN): number | undefined {
  const text = headers.get("retry-after") ?? "";
  if (/^\d{1,10}$/.test(text)) return 1_000 * Number(text);
  const delayMs = parseHttpDate(text) - (parseHttpDate(headers.get("date") ?? "") || wallMs);
  return Number.isNaN(delayMs) ? undefined : Math.max(0, delayMs);
}

/** All three forms of RFC 9110 begin with a weekday and are in GMT, which one of them omits. */
function parseHttpDate(text: string): number {
  if (!/^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)/.test(text)) return Number.NaN;
  return Date.parse(text.endsWith("GMT") ? text : `${text} GMT`);
}

/** Whether no node has answered, although one may a moment later. */
export function isSilence({ status, info }: RpcFailure): boolean {
  return status === STATUS.UNAVAILABLE && info === undefined;
}

/** Whether a connection broke, as opposed to being refused or bringing a proxy's answer. */
export function isNetworkFailure({ cause, neverSent }: RpcFailure): boolean {
  return cause !== undefined && !neverSent;
}

/** @param wasRefused whether the other cluster says that it did not run the request */
export function wrongCluster(expected: string, found: string, wasRefused: boolean): RpcFailure {
  return new RpcFailure({
    status: STATUS.FAILED_PRECONDITION,
    message:
      `the URL leads to cluster ${found}, and this client belongs to ${expected}: ` +
      "if the cluster was replaced on purpose, create a new client or restart the program",
    info: { reason: "WRONG_CLUSTER", metadata: { cluster_id: found, expected } },
    retryAfterMs: undefined,
    neverSent: wasRefused,
  });
}

/**
 * The failure for an answer that could be any cluster's. It is temporary, since a node that is just
 * starting has no ID yet. As in any outage, later writes wait for a probe and are not sent.
 */
export function missingClusterId(): RpcFailure {
  return bareFailure(
    STATUS.UNAVAILABLE,
    "the response lacks Titan-Cluster-Id, so it may be another cluster's: " +
      "a proxy must pass on the Titan-… headers, and its CORS rules must expose them",
  );
}

/** The failure for a `fetch` that has rejected. */
export function networkFailure(error: unknown, options: ResolvedFetchOptions): RpcFailure {
  const cause = isRecord(error) ? error["cause"] : undefined;
  const code = posixCode(cause) ?? "";
  const why = cause === undefined ? "" : ` (${explain(cause, code)})`;
  // Browsers hide the reason.
  const advice = options.isBrowser ? "; a page of another origin needs --api-origins" : "";
  // The runtime or a custom function may have made an earlier attempt.
  const neverSent = !options.mayResend && options.fetch === undefined && UNCONNECTED.test(code);
  return connectionLost(`${reasonOf(error)}${why}${advice}`, neverSent, error);
}

function explain(cause: unknown, code: string): string {
  if (/^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/.test(code)) {
    return "the server does not speak TLS: check the scheme and port of url";
  }
  const reason = reasonOf(cause).trim() || code;
  return isRecord(cause) && cause["name"] === "HTTPParserError"
    ? `${reason}: ${NOT_TITAN}`
    : reason;
}

/**
 * Marks a refusal as uncertain where the runtime may silently resend a request whose connection
 * breaks. The node may then refuse the second copy although the first was applied. This affects
 * only refusals that the first copy may have escaped: temporary ones, those of its session or by
 * another cluster and, for a write without a write ID, those for lack of room.
 */
export function ofResendable(failure: RpcFailure, hasId: boolean): RpcFailure {
  const { status, info } = failure;
  if (info === undefined) return failure;
  const isFull = !hasId && status === STATUS.RESOURCE_EXHAUSTED;
  const isOfOrigin = info.reason === "SESSION_EXPIRED" || info.reason === "WRONG_CLUSTER";
  return isFull || isOfOrigin || classifyFailure(failure, READ).retry ? ofCopy(failure) : failure;
}

/** Marks a refusal that may be that of a second copy, which makes the outcome unknown. */
export function ofCopy(failure: RpcFailure): RpcFailure {
  const { status, message, info, retryAfterMs } = failure;
  const init = { status, message, info, retryAfterMs, mayBeOfCopy: true } as const;
  return new RpcFailure(init, { cause: failure });
}

/** The failure of one call or watch within a stream. */
export function innerFailure(failure: PipelineFailure): RpcFailure {
  const { status, message, reason, retryAfterMs } = failure;
  const metadata = Object.fromEntries(failure.metadata.map(({ name, value }) => [name, value]));
  const info = { reason, metadata };
  return new RpcFailure({ status, message, info, retryAfterMs: retryAfterMs || undefined });
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Reads a google.rpc.Status, and leaves out details that cannot be decoded. */
function detailsOf(base64: string | null | undefined): Details {
  let { info, retryAfterMs } = NO_DETAILS;
  try {
    for (const any of new Fields(Buffer.from(base64 ?? "", "base64")).messages(3)) {
      const [detail] = any.messages(2);
      const type = any.text(1).split("/").at(-1);
      if (type === "google.rpc.ErrorInfo" && detail?.text(2) === ERROR_DOMAIN) {
        const entries = detail.messages(3).map((entry) => [entry.text(1), entry.text(2)] as const);
        info = { reason: detail.text(1), metadata: Object.fromEntries(entries) };
      } else if (type === "google.rpc.RetryInfo") {
        const [delay] = detail?.messages(1) ?? [];
        retryAfterMs = delay && 1_000 * delay.number(1) + Math.ceil(delay.number(2) / 1_000_000);
      }
    }
  } catch {
    return NO_DETAILS;
  }
  return { info, retryAfterMs };
}

/**
 * The fields of a protobuf message that has only varints and bytes, by number. The library that the
 * gRPC client decodes these three messages with would add a second protobuf runtime to a page.
 */
class Fields {
  readonly #fields: { readonly field: number; readonly value: number | Uint8Array }[] = [];

  /** @throws RangeError */
  constructor(bytes: Uint8Array) {
    let at = 0;
    const varint = (): number => {
      for (let value = 0, scale = 1; at < bytes.length && scale < 2 ** 53; scale *= 128) {
        const byte = bytes[at++] as number;
        value += (byte & 127) * scale;
        if (byte < 128) return value;
      }
      throw new RangeError("malformed varint");
    };
    while (at < bytes.length) {
      const [tag, number] = [varint(), varint()];
      const isBytes = tag % 8 === 2 && at + number <= bytes.length;
      if (!isBytes && tag % 8 !== 0) throw new RangeError("malformed field");
      const value = isBytes ? bytes.subarray(at, (at += number)) : number;
      this.#fields.push({ field: Math.floor(tag / 8), value });
    }
  }

  messages(field: number): Fields[] {
    return this.#bytes(field).map((bytes) => new Fields(bytes));
  }

  text(field: number): string {
    return Buffer.from(this.#bytes(field).at(-1) ?? []).toString();
  }

  number(field: number): number {
    const value = this.#fields.findLast((one) => one.field === field)?.value;
    return typeof value === "number" ? value : 0;
  }

  #bytes(number: number): Uint8Array[] {
    return this.#fields.flatMap(({ field, value }) =>
      field === number && typeof value !== "number" ? [value] : [],
    );
  }
}
