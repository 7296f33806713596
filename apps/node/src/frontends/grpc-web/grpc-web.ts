/**
 * Serves Titan's API over gRPC-Web, on the HTTP API port. A gRPC-Web client sends its whole request
 * before it reads, so the two client-streaming methods receive all their messages in one body.
 */

import { reasonOf } from "@titan/platform";
import { CALLS, type MessageType, SERVICES } from "@titan/proto";
import type { MethodName } from "../../calls/rpc/calls.js";
import type { Reply, ResentWrites } from "../../calls/rpc/resent-writes.js";
import type { FailureStatus } from "../../calls/rpc/rpc-error.js";
import { HttpError, type HttpFailure, requestTooLarge } from "../../http-server/http-failure.js";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { maxMessageBytes, type Settings } from "../../model/settings/settings.js";
import { toGrpcStatus } from "../grpc/grpc-status.js";
import type { ApiProtocol } from "../http/api-port.js";
import type { Exchange, HeaderList, RequestHead } from "../http/exchange.js";
import { refusePreconditions } from "../http/preconditions.js";
import { fromText, HEADER_BYTES, splitMessages, toFrames } from "./frames.js";

interface Route {
  readonly method: MethodName;
  readonly requestType: MessageType<unknown, unknown>;
  readonly responseType: MessageType<unknown, unknown>;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

/**
 * The routes, by exact path. Extra path prefixes are not accepted, because they could bypass a
 * proxy's path rules.
 */
const ROUTES: ReadonlyMap<string, Route> = new Map(
  Object.values(SERVICES).flatMap(({ fullName, methods }) =>
    Object.entries<Omit<Route, "method"> & { readonly name: string }>(methods as never).map(
      ([method, rest]) => [`/${fullName}/${rest.name}`, { ...rest, method } as Route] as const,
    ),
  ),
);

const MEDIA_TYPE = /^application\/grpc-web(-text)?(?:\+proto)?\s*(?:;|$)/i;
const BINARY: HeaderList = ["content-type", "application/grpc-web+proto"];
const TEXT: HeaderList = ["content-type", "application/grpc-web-text+proto"];
/** Without this header, nginx holds a stream's messages back until its buffer is full. */
const UNBUFFERED: HeaderList = ["x-accel-buffering", "no"];
const OK = "grpc-status:0\r\n";
const UNIT_MS = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 } as const;

export class GrpcWeb implements ApiProtocol {
  readonly #maxMessageBytes: number;
  readonly #map: () => ClusterMap;
  readonly #certificateNames: (peer: string) => readonly string[] | undefined;
  readonly #resent: ResentWrites;
  readonly #timeoutMs: number;

  /** @param map throws `NOT_SERVING` until the node belongs to a cluster */
  constructor(
    settings: Settings,
    resent: ResentWrites,
    map: () => ClusterMap,
    certificateNames: (peer: string) => readonly string[] | undefined,
  ) {
    this.#certificateNames = certificateNames;
    this.#map = map;
    this.#maxMessageBytes = maxMessageBytes(settings);
    this.#timeoutMs = settings.requestTimeout;
    this.#resent = resent;
  }

  accepts({ method, url = "", headers }: RequestHead): boolean {
    if (url.startsWith("/titan.v1.")) return true;
    return method === "POST" && MEDIA_TYPE.test(headers["content-type"] ?? "");
  }

  async serve(exchange: Exchange): Promise<void> {
    const route = routeOf(exchange);
    refusePreconditions(exchange.request.headers);
    exchange.timeLeftMs = timeoutOf(exchange.request);
    const messages = await this.#read(exchange);
    this.#checkCluster(exchange);
    if (!route.requestStream && messages.length !== 1) {
      throw invalidField("request", `expected one message, not ${messages.length}`);
    }
    const request = route.requestStream ? decodeAll(route, messages) : decode(route, messages[0]);
    try {
      if (route.responseStream) await stream(exchange, route, request);
      else end(exchange, ...(await this.#call(exchange, route, request, messages[0] as Buffer)));
    } catch (error) {
      if (exchange.isGone) return;
      end(exchange, undefined, await trailerOf(exchange.failureOf(error)));
    }
  }

  /**
   * Rejects a request that has not reached a handler. A client that does not speak gRPC-Web gets
   * the error as JSON.
   */
  refuse(exchange: Exchange, failure: HttpFailure): void {
    const { method, headers } = exchange.request;
    if (method !== "POST" || !MEDIA_TYPE.test(headers["content-type"] ?? "")) {
      return exchange.sendFailure(failure, ["allow", "POST"]);
    }
    const metadata = { outcome: "not-applied", ...failure.metadata };
    void trailerOf({ ...failure, metadata }).then((trailer) => end(exchange, undefined, trailer));
  }

  /**
   * Names this cluster in the response, and refuses a request that names another. A promoted standby
   * also names its primary, whose clients then adopt the new ID and send their request again.
   */
  #checkCluster(exchange: Exchange): void {
    const expected = exchange.request.headers["titan-cluster-id"];
    let map: ClusterMap;
    try {
      map = this.#map();
    } catch (error) {
      if (expected === undefined) return;
      throw error;
    }
    const { clusterId: id, promotion } = map;
    const primaryId = promotion?.primaryClusterId;
    exchange.corsHeaders = [
      ...(exchange.corsHeaders ?? []),
      ...["titan-cluster-id", id],
      ...(primaryId === undefined ? [] : ["titan-promoted-from", primaryId]),
    ];
    if (expected === undefined || expected === id) return;
    const message = `this is cluster ${id}, and Titan-Cluster-Id names another`;
    throw new KvError({ code: "WRONG_CLUSTER", message, metadata: { cluster_id: id } });
  }

  #call(exchange: Exchange, route: Route, request: unknown, message: Buffer): Promise<Reply> {
    const run = async (): Promise<Reply> => {
      try {
        return [encode(route, await exchange.call(route.method, request as never)), OK];
      } catch (error) {
        return [undefined, await trailerOf(exchange.failureOf(error))];
      }
    };
    const { "titan-request-id": id, authorization } = exchange.request.headers;
    if (id === undefined || CALLS[route.method].kind === "read") return run();
    // A resent request gets the original's result without being authorized again, so it matches only
    // if it has the same credentials.
    const credentials = [authorization, this.#certificateNames(exchange.peer)];
    const timeoutMs = exchange.timeLeftMs ?? this.#timeoutMs;
    return this.#resent.once([id, route.method, credentials], message, timeoutMs, (leftMs) => {
      if (exchange.timeLeftMs !== undefined) exchange.timeLeftMs = leftMs;
      return run();
    });
  }

  async #read(exchange: Exchange): Promise<Buffer[]> {
    const framedBytes = HEADER_BYTES + this.#maxMessageBytes;
    const isEncoded = isText(exchange);
    const body = await exchange.readBody({
      bytes: isEncoded ? 4 * Math.ceil(framedBytes / 3) : framedBytes,
      exceeded: () => requestTooLarge(this.#maxMessageBytes),
    });
    return splitMessages(isEncoded ? fromText(body) : body);
  }
}

function routeOf(exchange: Exchange): Route {
  const { method, url = "", headers } = exchange.request;
  if (method !== "POST") throw new HttpError("METHOD_NOT_ALLOWED", "gRPC-Web requires POST");
  if (!MEDIA_TYPE.test(headers["content-type"] ?? "")) {
    throw new HttpError(
      "MEDIA_TYPE_UNSUPPORTED",
      "this path speaks gRPC-Web: send application/grpc-web+proto (buf curl: --protocol grpcweb)",
    );
  }
  const [path = ""] = url.split("?", 1);
  const route = ROUTES.get(path);
  if (route !== undefined && exchange.offers(route.method)) return route;
  const advice =
    path.indexOf("/titan.v1.") > 0
      ? ": correct the client's URL, or the proxy must remove its path prefix"
      : "";
  const message = `there is no method ${path.slice(0, 200)} on this port${advice}`;
  throw new KvError({ code: "NOT_IMPLEMENTED", message });
}

function timeoutOf({ headers }: RequestHead): number | undefined {
  const text = headers["grpc-timeout"];
  if (text === undefined) return undefined;
  const [, count, unit] = /^(\d{1,8})([HMSmun])$/.exec(String(text)) ?? [];
  if (unit === undefined) throw invalidField("grpc-timeout", 'must look like "5000m"');
  return Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS];
}

function isText({ request }: Exchange): boolean {
  return MEDIA_TYPE.exec(request.headers["content-type"] ?? "")?.[1] !== undefined;
}

/** A binary request gets a text response if its Accept header prefers that. */
function wantsText(exchange: Exchange): boolean {
  const weights = { text: 0, binary: 0 };
  for (const range of exchange.request.headers.accept?.split(",") ?? []) {
    const type = MEDIA_TYPE.exec(range.trim());
    if (type === null) continue;
    const weight = /;\s*q=([\d.]+)/i.exec(range)?.[1] ?? 1;
    weights[type[1] === undefined ? "binary" : "text"] = Number(weight);
  }
  return weights.text > weights.binary || isText(exchange);
}

/** A malformed message becomes the error with which its handler refuses it. */
function decode({ requestType }: Route, message: Buffer | undefined): unknown {
  try {
    return requestType.decode(message as Buffer);
  } catch (error) {
    return invalidField("request", `malformed message: ${reasonOf(error)}`);
  }
}

async function* decodeAll(route: Route, messages: readonly Buffer[]): AsyncGenerator {
  for (const message of messages) yield decode(route, message);
}

function encode({ responseType }: Route, answer: unknown): Uint8Array {
  return responseType.encode(answer).finish();
}

async function stream(exchange: Exchange, route: Route, request: unknown): Promise<void> {
  const isEncoded = wantsText(exchange);
  for await (const answer of exchange.stream(route.method, request as never)) {
    if (!exchange.response.headersSent) {
      exchange.begin(200, [...(isEncoded ? TEXT : BINARY), ...UNBUFFERED]);
      // Release the request's memory, so that a long-lived stream does not block other uploads. A
      // pipeline keeps it, because it still has calls to make.
      if (route.method !== "pipeline") exchange.body?.release();
    }
    const frame = toFrames(encode(route, answer));
    exchange.writeMessage(isEncoded ? frame.toString("base64") : frame);
  }
  end(exchange, undefined, OK);
}

/**
 * Ends the response. The status always goes in the body, because proxies limit the size of headers
 * and browsers hide them.
 */
function end(exchange: Exchange, message: Uint8Array | undefined, trailer: string): void {
  const isEncoded = wantsText(exchange);
  const frames = toFrames(message, trailer);
  const body = isEncoded ? frames.toString("base64") : frames;
  if (exchange.response.headersSent) exchange.end(body);
  else exchange.send(200, isEncoded ? TEXT : BINARY, body);
}

async function trailerOf(failure: HttpFailure): Promise<string> {
  const { code, details, metadata } = await toGrpcStatus(failure as FailureStatus);
  // The round trip replaces lone surrogates, which cannot be escaped.
  const message = encodeURIComponent(Buffer.from(details).toString());
  const lines = Object.entries(metadata.getMap()).map(
    ([name, bytes]) => `${name}:${Buffer.from(bytes).toString("base64")}\r\n`,
  );
  return `grpc-status:${code}\r\ngrpc-message:${message}\r\n${lines.join("")}`;
}
