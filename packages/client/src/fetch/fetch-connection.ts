/**
 * The connection of the fetch client, which sends calls as gRPC-Web requests to one URL. It holds
 * no socket, so it is always up. A *probe* is a harmless request that tests the connection, and a
 * *sweep* sends many probes to clear dead connections from the pool of `fetch` (see `liveness.ts`).
 */

import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { reasonOf, throwIfAborted, unlessAborted } from "@titan/platform";
import {
  CALLS,
  type MessageType,
  type Methods,
  type PutRequest,
  type ScanRequest,
  type ScanResponse,
  SERVICES,
  type WatchRequest,
  type WatchResponse,
} from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";
import { nothing, wholeMs } from "../model/call-scope.js";
import { setDetacher } from "../model/detached-requests.js";
import { traceparentOf } from "../model/interceptors.js";
import { type Clock, type Connection, RpcFailure } from "../model/ports.js";
import { markUnsent } from "../model/unsent-requests.js";
import { probeRequest } from "../routing/cluster-identity.js";
import { connectionLost, STATUS } from "../transport/failure-mapping.js";
import { BearerToken } from "./bearer-token.js";
import { BoundCluster, FormerWrite } from "./bound-cluster.js";
import {
  bareFailure,
  checkStatus,
  innerFailure,
  isSilence,
  missingClusterId,
  networkFailure,
  ofCopy,
  ofResendable,
  proxyFailure,
  wrongCluster,
} from "./failures.js";
import type { ResolvedFetchOptions } from "./fetch-options.js";
import { discard, messagesOf, toFrame } from "./frames.js";
import { GlobalFetch } from "./global-fetch.js";
import { type JointCall, JointCalls } from "./joint-calls.js";
import { Liveness } from "./liveness.js";
import { SharedWatches } from "./shared-watches.js";

type Method = keyof Methods;
type RequestOf<M extends Method> = ReturnType<Methods[M]["requestType"]["decode"]>;
type ResponseOf<M extends Method> = ReturnType<Methods[M]["responseType"]["decode"]>;

interface Definition {
  readonly name: string;
  readonly requestType: MessageType<unknown, unknown>;
  readonly responseType: MessageType<unknown, unknown>;
}

const MEDIA_TYPE = /^application\/grpc-web(?:\+proto)?\s*(?:;|$)/i;
/** Eight digits are all that `grpc-timeout` takes. */
const MAX_TIMEOUT_MS = 99_999_999;
/**
 * The most scans that keep a request open. With one more for the watches, three of a browser's six
 * connections remain for calls.
 */
const STREAMED_SCANS = 2;
const LARGE_BYTES = 64 * 1024;
/**
 * A probe claims to know the highest possible epoch, so that its response contains no cluster map.
 */
const PROBE = probeRequest(Number.MAX_SAFE_INTEGER);
const CLUSTER_ID = "titan-cluster-id";
const PROMOTED_FROM = "titan-promoted-from";
/** A node answers these before it belongs to a cluster, and then has no ID to send. */
const NEED_NO_CLUSTER: ReadonlySet<Method> = new Set<Method>([
  "getStatus",
  "initCluster",
  "getLogLevels",
  "setLogLevel",
]);
/** A method that was answered this recently probably needs no new CORS preflight. */
const PREFLIGHT_MS = 30_000;
const REQUEST_ID_BYTES = 16;
const JOINED: ReadonlySet<Method> = new Set<JointCall["$case"]>(["get", "put", "delete"]);
/** A response of the pipeline service can be about half this large. */
const MIN_JOINT_MESSAGE_BYTES = 1024 * 1024;

/**
 * The administrative writes whose resent copy is refused if the first copy succeeded, each with the
 * read that shows its effect.
 */
const SHOWN_BY: Partial<Record<Method, "listKeyspaces" | "getAccess">> = {
  createKeyspace: "listKeyspaces",
  createQuorumKeyspace: "listKeyspaces",
  dropKeyspace: "listKeyspaces",
  changeUser: "getAccess",
  deleteUser: "getAccess",
  changeRole: "getAccess",
  deleteRole: "getAccess",
  revokeToken: "getAccess",
  setAccessMode: "getAccess",
};

export class FetchConnection implements Connection {
  readonly #options: ResolvedFetchOptions;
  readonly #clock: Clock;
  readonly #globalFetch: GlobalFetch;
  readonly #token: BearerToken;
  readonly #watches: SharedWatches | undefined;
  readonly #joint: JointCalls | undefined;
  #streamedScans = 0;
  readonly #liveness: Liveness;
  readonly #answeredAtMs = new Map<Method, number>();
  readonly #cluster = new BoundCluster();
  /** How many calls are sending a large request, or have an answer that has begun to arrive. */
  #answering = 0;

  constructor(options: ResolvedFetchOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.#globalFetch = new GlobalFetch(options.url);
    this.#liveness = new Liveness(options, clock);
    this.#token = new BearerToken(options);
    // In a Worker, the calls of two requests must not share one.
    if (options.isolatesCalls !== true && options.maxMessageBytes >= MIN_JOINT_MESSAGE_BYTES) {
      this.#joint = new JointCalls((calls, signal, onSend) =>
        this.#stream("pipeline", { calls }, signal, undefined, onSend),
      );
    }
    if (!options.multiplexing) return;
    this.#watches = new SharedWatches({
      clock,
      token: this.#token,
      open: (request, signal) => this.#stream("watchMany", request, signal),
    });
  }

  get failovers(): number {
    return this.#cluster.failovers;
  }

  async call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    signal: AbortSignal,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]> {
    const endMs = this.#clock.monotonicMs() + timeLeftMs;
    const markSent = markUnsent(signal);
    // `fetch` has no way to let the process exit during a request.
    setDetacher(signal, "abort");
    const liveness = this.#liveness;
    const { mayResend } = this.#options;
    const canOverlap = mayOverlap(method, request);
    const isRisky = liveness.isInDoubt && CALLS[method].kind === "write";
    if (isRisky || (!canOverlap && liveness.isIdle)) await this.#probe(signal, endMs);
    const mayBeOfCopy = mayResend ? await this.#observe(method, signal, endMs) : undefined;
    const sent = mayResend && method === "put" ? withRequestId(request as PutRequest) : request;
    const send = async (end: AbortSignal) => {
      const call = { $case: method, value: sent } as JointCall;
      const mayJoin = canOverlap && JOINED.has(method);
      let hasLeft = false;
      const onSend = (): void => {
        hasLeft = true;
        markSent();
      };
      try {
        const answer = mayJoin ? await this.#callJointly(call, end, endMs, onSend) : undefined;
        if (answer !== undefined) return answer;
      } catch (error) {
        // No node has run the joint request, and only some of its calls may be at fault.
        if (!(error instanceof FormerWrite)) throw error;
        hasLeft = false;
      }
      return this.#callOnce(method, sent as never, end, endMs, markSent).catch((error: unknown) => {
        // Whatever ended the joint request, a node may have applied this write from it.
        const isCopy = hasLeft && CALLS[method].kind !== "read";
        throw isCopy && error instanceof RpcFailure ? ofCopy(error) : error;
      });
    };
    try {
      if (this.#needsSweep) await this.#check(signal);
      return await (canOverlap ? liveness.interruptibly(signal, send) : send(signal));
    } catch (error) {
      if (!mayResend || !(error instanceof RpcFailure)) throw error;
      if (error.info !== undefined && (await mayBeOfCopy?.(error.info))) throw ofCopy(error);
      throw ofResendable(error, Reflect.get(request, "writeId") !== undefined);
    }
  }

  async *scan(request: ScanRequest, signal: AbortSignal): AsyncGenerator<ScanResponse, void> {
    // A silent scan is retried only after half of its time, which may not suffice for a sweep.
    if (this.#liveness.isIdle && !this.#liveness.isInDoubt && !this.isAnswering()) {
      const failure = await this.#check(signal);
      if (failure instanceof RpcFailure) throw failure;
    }
    if (this.#options.multiplexing && this.#streamedScans >= STREAMED_SCANS) {
      // The scanner asks again at this page's cursor.
      yield await this.#readPage(request, signal);
      return;
    }
    this.#streamedScans += 1;
    try {
      yield* this.#stream("scan", request, signal);
    } finally {
      this.#streamedScans -= 1;
    }
  }

  watch(
    request: WatchRequest,
    signal: AbortSignal,
    restart?: () => WatchRequest,
  ): AsyncIterable<WatchResponse> {
    const isShared = restart !== undefined && this.#watches?.isUsable === true;
    return isShared ? this.#watches.watch(restart, signal) : this.#stream("watch", request, signal);
  }

  isUp(): boolean {
    return true;
  }

  /**
   * Always false with `isolatesCalls`, since a call may then be discarded without decrementing the
   * counter.
   */
  isAnswering(): boolean {
    return this.#answering > 0 && this.#options.isolatesCalls !== true;
  }

  /** Does not abort requests, since each one ends with the signal of its call. */
  close(): void {
    this.#globalFetch.close();
  }

  /**
   * Holds a write back while no node answers. `fetch` rarely says whether a failed request was
   * sent, so the write's own failure would have an unknown outcome, and could not be retried.
   */
  async #probe(signal: AbortSignal, endMs: number): Promise<void> {
    const failure = await this.#check(signal);
    if (failure === "late") await this.#readFirst("getClusterMap", PROBE, signal, endMs);
    else if (failure !== undefined) throw asUnsent(failure);
  }

  get #needsSweep(): boolean {
    return this.#liveness.needsSweep && !this.isAnswering();
  }

  async #check(signal: AbortSignal): Promise<RpcFailure | "late" | undefined> {
    await this.#token.prepare(signal);
    const endMs = this.#clock.monotonicMs() + this.#options.timeoutMs;
    let probes = 0;
    const probe = (end: AbortSignal) => {
      if (++probes === 2 && this.#options.fetch === undefined)
        this.#globalFetch.onUnansweredProbe();
      return this.#callOnce("getClusterMap", PROBE, end, endMs);
    };
    return this.#liveness.check(probe, signal, () => this.isAnswering());
  }

  /**
   * Clears dead connections before a request that needs a CORS preflight. Chromium does not abort a
   * preflight, so one on a dead connection would block that connection for minutes. These probes
   * need no preflight, and a failure counts as an answer too.
   */
  async #protectPreflight(method: Method, signal: AbortSignal): Promise<void> {
    const sinceMs = this.#clock.monotonicMs() - (this.#answeredAtMs.get(method) ?? -Infinity);
    if (!this.#liveness.isIdle || this.#liveness.isInDoubt || sinceMs < PREFLIGHT_MS) return;
    const { url, fetch: send = this.#globalFetch.send } = this.#options;
    const ping = async (end: AbortSignal): Promise<void> => {
      const init = { method: "HEAD", cache: "no-store", redirect: "manual", signal: end } as const;
      try {
        // Without a query, a node takes this for a load balancer's check and adds no CORS headers.
        await send(`${url}/readyz?`, init);
      } catch {
        throwIfAborted(end);
      }
    };
    await this.#liveness.check(ping, signal, () => this.isAnswering());
  }

  /** Makes a read that precedes a write. @returns its answer, or the status of its refusal */
  async #readFirst<M extends Method>(
    method: M,
    request: RequestOf<M>,
    signal: AbortSignal,
    endMs: number,
  ): Promise<unknown> {
    try {
      return await this.#callOnce(method, request, signal, endMs);
    } catch (error) {
      if (!(error instanceof RpcFailure)) throw error;
      if (isSilence(error)) throw asUnsent(error);
      return error.status;
    }
  }

  /**
   * Reads what an administrative write changes, since a resent copy may reach another node.
   * @returns a function that tells whether the write itself may have caused its refusal
   */
  async #observe(
    write: Method,
    signal: AbortSignal,
    endMs: number,
  ): Promise<((refusal: NonNullable<RpcFailure["info"]>) => Promise<boolean>) | undefined> {
    const method = SHOWN_BY[write];
    if (method === undefined) return undefined;
    const read = () => this.#readFirst(method, {}, signal, endMs);
    const before = await read();
    return async ({ reason, metadata }) => {
      if (method === "getAccess") return !isDeepStrictEqual(before, await read().catch(nothing));
      const { keyspaces } = before as Partial<ResponseOf<"listKeyspaces">>;
      const existed = keyspaces?.some(({ name }) => name === metadata["keyspace"]);
      if (reason === "KEYSPACE_EXISTS") return existed !== true;
      return reason === "KEYSPACE_UNKNOWN" && existed !== false;
    };
  }

  /** Reads one page of a scan, and keeps no request open. */
  async #readPage(firstPage: ScanRequest, signal: AbortSignal): Promise<ScanResponse> {
    const traceparent = traceparentOf(firstPage);
    const calls = [{ id: 1, timeoutMs: 0, call: undefined, firstPage, traceparent }];
    const sent = this.#token.authorization;
    let page: ScanResponse | undefined;
    for await (const { answers } of this.#stream("pipeline", { calls }, signal)) {
      const answer = answers[0]?.answer;
      page ??= answers[0]?.firstPage;
      if (answer?.$case === "failure")
        await this.#token.fail(innerFailure(answer.value), sent, signal);
    }
    if (page !== undefined) return page;
    // The page is too large for a pipeline.
    for await (const streamed of this.#stream("scan", firstPage, signal)) return streamed;
    throw connectionLost("the server ended the scan without a page");
  }

  /** @returns undefined if the call has to be sent alone */
  async #callJointly(call: JointCall, signal: AbortSignal, endMs: number, onSend: () => void) {
    if (this.#joint === undefined) return undefined;
    await this.#token.prepare(signal);
    const { authorization } = this.#token;
    const timeoutMs = wholeMs(endMs - this.#clock.monotonicMs());
    try {
      return await unlessAborted(this.#joint.call({ call, timeoutMs, signal, onSend }), signal);
    } catch (error) {
      return this.#token.fail(error, authorization, signal);
    }
  }

  /** Makes a unary call. It ends with the signal even if a custom `fetch` ignores it. */
  #callOnce<M extends Method>(
    method: M,
    request: RequestOf<M>,
    signal: AbortSignal,
    endMs: number,
    onSend?: () => void,
  ) {
    const only = async (): Promise<ResponseOf<M>> => {
      let answer: ResponseOf<M> | undefined;
      for await (const one of this.#stream(method, request, signal, endMs, onSend)) {
        if (answer !== undefined) throw connectionLost("the response has more than one answer");
        answer = one;
      }
      if (answer === undefined) throw connectionLost("the response has no answer");
      return answer;
    };
    return unlessAborted(only(), signal);
  }

  /** Sends a request, and yields its answers. @param endMs the deadline, for a unary call */
  async *#stream<M extends Method>(
    method: M,
    request: RequestOf<M>,
    signal: AbortSignal,
    endMs?: number,
    onSend?: () => void,
  ): AsyncGenerator<ResponseOf<M>, void> {
    const service = SERVICES[CALLS[method].service];
    const { name, requestType, responseType } = Reflect.get(service.methods, method) as Definition;
    const message = requestType.encode(request).finish();
    await this.#token.prepare(signal);
    if (endMs === undefined && this.#needsSweep) await this.#check(signal);
    if (this.#options.isCrossOrigin) await this.#protectPreflight(method, signal);
    const { authorization } = this.#token;
    this.#cluster.send(request);
    const headers = this.#headers(method, request, endMs);
    const { failovers } = this;
    let answering = 0;
    const count = (): void => {
      if (endMs === undefined || answering > 0) return;
      answering = 1;
      this.#answering += 1;
    };
    try {
      // A large request counts as being answered, so that it is not hedged. A second copy would
      // only slow a slow link further.
      if (message.length > LARGE_BYTES) count();
      onSend?.();
      const response = await this.#post(`${service.fullName}/${name}`, headers, message, signal);
      const lacksId = !response.headers.has(CLUSTER_ID) && !NEED_NO_CLUSTER.has(method);
      count();
      this.#answeredAtMs.set(method, this.#clock.monotonicMs());
      let isFirst = true;
      const { maxMessageBytes } = this.#options;
      for await (const bytes of messagesOf(response.body, maxMessageBytes, signal, this.#clock)) {
        // A refusal may precede the node's check of the ID, and has no message.
        if (lacksId) throw missingClusterId();
        // Only the first message counts as a sign of life, since later ones say nothing about the
        // other connections.
        if (isFirst) this.#liveness.heard();
        isFirst = false;
        yield decode(responseType, bytes) as ResponseOf<M>;
      }
      return;
    } catch (error) {
      throwIfAborted(signal);
      if (error instanceof RpcFailure) this.#liveness.failed(error);
      const isForPrimary = failovers < this.failovers && isRefusalBy(this.#cluster.id, error);
      if (!isForPrimary) await this.#token.fail(error, authorization, signal);
    } finally {
      this.#answering -= answering;
    }
    // The promoted standby has refused a request that named its former primary.
    yield* this.#stream(method, request, signal, endMs);
  }

  #headers(method: Method, request: object, endMs: number | undefined): Record<string, string> {
    const { authorization } = this.#token;
    const traceparent = traceparentOf(request);
    const leftMs = endMs === undefined ? undefined : wholeMs(endMs - this.#clock.monotonicMs());
    const clusterId = this.#cluster.id;
    // A gateway whose CORS rules hide the cluster's ID would not allow this header either.
    const isAllowed = clusterId !== undefined || !this.#options.isBrowser;
    const needsId = isAllowed && endMs !== undefined && !mayOverlap(method, request);
    return {
      ...this.#options.headers,
      ...(clusterId !== undefined && { [CLUSTER_ID]: clusterId }),
      ...(needsId && { "titan-request-id": randomBytes(REQUEST_ID_BYTES).toString("base64url") }),
      "content-type": "application/grpc-web+proto",
      "x-grpc-web": "1",
      ...(authorization !== undefined && { authorization }),
      ...(traceparent !== undefined && { traceparent }),
      ...(leftMs !== undefined && { "grpc-timeout": `${Math.min(MAX_TIMEOUT_MS, leftMs)}m` }),
    };
  }

  /** @returns a response in gRPC-Web @throws RpcFailure */
  async #post(
    path: string,
    headers: Record<string, string>,
    message: Uint8Array,
    signal: AbortSignal,
  ): Promise<Response> {
    const { url, maxMessageBytes, uncached, fetch: send = this.#globalFetch.send } = this.#options;
    if (message.length > maxMessageBytes) {
      const problem = `the request has ${message.length} bytes, and the limit is ${maxMessageBytes}`;
      throw bareFailure(STATUS.RESOURCE_EXHAUSTED, problem, true);
    }
    throwIfAborted(signal);
    this.#liveness.sent();
    let response: Response;
    try {
      // A redirect would turn the request into a GET, or take its data to another server.
      const init = { method: "POST", redirect: "manual", headers, signal } as const;
      const sending = send(`${url}/${path}`, { ...uncached, ...init, body: toFrame(message) });
      response = await unlessAborted(Promise.resolve(sending), signal);
    } catch (error) {
      throw networkFailure(error, this.#options);
    }
    if (typeof response?.headers?.get !== "function") {
      throw new TypeError("the fetch function must return a Response");
    }
    try {
      const found = response.headers.get(CLUSTER_ID);
      const { id: expected = "" } = this.#cluster;
      if (found !== null && !this.#cluster.accept(found, response.headers.get(PROMOTED_FROM))) {
        // A proxy may have removed the request's header, so only the node's refusal is proof.
        throw wrongCluster(expected, found, await isRefusal(response, signal));
      }
      if (response.headers.has("grpc-status")) checkStatus(response.headers);
      const isGrpcWeb = MEDIA_TYPE.test(response.headers.get("content-type") ?? "");
      if (response.status !== 200 || !isGrpcWeb)
        throw proxyFailure(response, this.#clock.wallMs?.());
      return response;
    } catch (error) {
      discard(response.body);
      throw error;
    }
  }
}

/** Whether a request does no harm if it is sent again while the first is unanswered. */
function mayOverlap(method: Method, request: object): boolean {
  return CALLS[method].kind === "read" || Reflect.get(request, "writeId") !== undefined;
}

/** Makes the copies of a quorum put count as one sibling, whichever nodes they reach. */
function withRequestId(put: PutRequest): PutRequest {
  if (put.quorum === undefined || put.quorum.requestId.length > 0) return put;
  return { ...put, quorum: { ...put.quorum, requestId: randomBytes(REQUEST_ID_BYTES) } };
}

/** The failure of a write that was held back because of `cause`. */
function asUnsent(cause: RpcFailure): RpcFailure {
  const { status, message, info, retryAfterMs } = cause;
  return new RpcFailure({ status, message, info, retryAfterMs, neverSent: true }, { cause });
}

/** Whether this cluster has refused a request because it named another. */
function isRefusalBy(clusterId: string | undefined, error: unknown): boolean {
  const info = error instanceof RpcFailure ? error.info : undefined;
  return info?.reason === "WRONG_CLUSTER" && info.metadata["cluster_id"] === clusterId;
}

async function isRefusal({ body }: Response, signal: AbortSignal): Promise<boolean> {
  try {
    for await (const _ of messagesOf(body, LARGE_BYTES, signal)) break;
    return false;
  } catch (error) {
    return error instanceof RpcFailure && error.info?.metadata["outcome"] === "not-applied";
  }
}

function decode(type: MessageType<unknown, unknown>, bytes: Uint8Array): unknown {
  try {
    return type.decode(bytes);
  } catch (error) {
    throw bareFailure(STATUS.INTERNAL, `the response cannot be decoded: ${reasonOf(error)}`);
  }
}
