/** Interceptors of grpc-js that bound the memory of requests before any of our code sees them. */
import { constants, type ServerHttp2Stream } from "node:http2";
import {
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import { Status } from "nice-grpc";
import type { Outcome } from "../../model/kv/kv-error.js";
import {
  type MemoryBudget,
  Reservation,
  SMALL_BYTES,
  type Stallable,
} from "../../model/memory-budget.js";
import { richStatus } from "./rpc-error.js";

type Refusal = Awaited<ReturnType<typeof richStatus>>;

interface Decoder {
  write(data: Buffer): readonly Buffer[];
  /** The size of the message under way, and how much of it is missing. */
  readonly readMessageSize: number;
  readonly readMessageRemaining: number;
  readPartialMessage: Buffer[];
}

interface Internals {
  readonly decoder: Decoder;
  readonly stream: ServerHttp2Stream;
}

interface UploadDeps {
  readonly budget: MemoryBudget;
  readonly waitMs: number;
  readonly refusal: Refusal;
  /** The paused uploads by connection, in order of arrival. */
  readonly paused: Map<string, Set<Upload>>;
  pausedCount: number;
}

/** HTTP/2 lets a client send 64 KiB to a paused stream, and what has come keeps read buffers. */
const PAUSED_BYTES = 128 * 1024;
const FRAME_BYTES = 384 * 1024;
/** In checks of the budget, at four per second. */
const SILENT_CHECKS = 4;
const INCOMPLETE_CHECKS = 40;
/** An upload that has sent less than this counts as silent. */
const PROGRESS_BYTES = 8 * 1024;

/**
 * grpc-js gathers each request until it is whole, so a client that begins many could take any
 * amount of memory. Here a request reserves its announced size, or is paused until there is room.
 * This uses internal fields of grpc-js; without them only the bound is lost.
 */
export async function boundUploads(
  budget: MemoryBudget,
  waitMs: number,
): Promise<ServerInterceptor> {
  const refusal = await richStatus({
    status: Status.RESOURCE_EXHAUSTED,
    message:
      "the node has no memory to receive the request now; the request was not applied: " +
      "send less at once, or raise --max-request-bytes",
    reason: "OVERLOADED",
    metadata: { outcome: "not-applied" },
    retryMs: 100,
  });
  const deps: UploadDeps = { budget, waitMs, refusal, paused: new Map(), pausedCount: 0 };
  return ({ requestStream }, call) => {
    const base = call as ReturnType<ServerInterceptor>;
    const { decoder, stream } = call as Partial<Internals>;
    if (decoder === undefined || stream === undefined) return base;
    const mayHaveServed = trackServed(call, requestStream);
    const write = decoder.write.bind(decoder);
    let upload: Upload | undefined;
    decoder.write = (data) => {
      const messages = write(data);
      if (upload === undefined && decoder.readMessageRemaining === 0) return messages;
      upload ??= new Upload(deps, call, requestStream, mayHaveServed);
      upload.onData(messages.length > 0);
      return messages;
    };
    return base;
  };
}

/** @returns a test of whether a stream has passed on a request, which may be applied by now */
function trackServed(call: ServerInterceptingCallInterface, isStream: boolean): () => boolean {
  const { decoder } = call as Partial<Internals>;
  if (!isStream || decoder === undefined) return () => isStream;
  const write = decoder.write.bind(decoder);
  let hasServed = false;
  decoder.write = (data) => {
    const messages = write(data);
    hasServed ||= messages.length > 0;
    return messages;
  };
  return () => hasServed;
}

/** The requests of one call that arrive in pieces. */
class Upload implements Stallable {
  readonly owner: string;
  readonly #deps: UploadDeps;
  readonly #call: ServerInterceptingCallInterface & Internals;
  readonly #isStream: boolean;
  readonly #mayHaveServed: () => boolean;
  readonly #memory: Reservation;
  #waiting: AbortController | undefined;
  #isReceiving = false;
  #checks = 0;
  #progress = { checks: 0, missing: 0 };

  constructor(
    deps: UploadDeps,
    call: ServerInterceptingCallInterface,
    isStream: boolean,
    mayHaveServed: () => boolean,
  ) {
    this.#mayHaveServed = mayHaveServed;
    this.#deps = deps;
    this.#call = call as ServerInterceptingCallInterface & Internals;
    this.#isStream = isStream;
    this.owner = call.getPeer();
    this.#memory = new Reservation(deps.budget, this.owner);
    this.#call.stream.once("close", () => this.#end());
    if (isStream) return;
    // A whole request stays reserved while it is served, so that a burst waits at its clients.
    const sendMetadata = call.sendMetadata.bind(call);
    call.sendMetadata = (metadata) => {
      if (!this.#isReceiving) this.#end();
      sendMetadata(metadata);
    };
  }

  onData(hasCompleted: boolean): void {
    const { decoder } = this.#call;
    if (hasCompleted) {
      this.#isReceiving = false;
      this.#stopWaiting();
      this.#deps.budget.forget(this);
      if (this.#isStream) this.#memory.resize(0);
    }
    if (decoder.readMessageRemaining > 0 && !this.#isReceiving) this.#begin();
    // grpc-js resumes a stream whenever it wants the next message.
    if (this.#waiting !== undefined) this.#call.stream.pause();
  }

  isStalled(): boolean {
    const missing = this.#call.decoder.readMessageRemaining;
    // A stream that its handler has paused is not the client's fault.
    if (this.#call.stream.isPaused()) return false;
    this.#checks += 1;
    if (this.#progress.missing - missing >= PROGRESS_BYTES) {
      this.#progress = { checks: this.#checks, missing };
    }
    const isSilent = this.#checks - this.#progress.checks >= SILENT_CHECKS;
    return isSilent || this.#checks >= INCOMPLETE_CHECKS;
  }

  evict(): void {
    const { decoder, stream } = this.#call;
    this.#end();
    // The decoder lives for as long as the client keeps the stream open.
    decoder.readPartialMessage = [];
    decoder.write = () => [];
    // Earlier calls of a pipeline may have been applied, so its status must claim no outcome.
    if (stream.headersSent || this.#mayHaveServed()) return stream.close(constants.NGHTTP2_CANCEL);
    this.#call.sendStatus(this.#deps.refusal);
    // Otherwise the client sends the rest anyway.
    setImmediate(() => stream.close());
  }

  #begin(): void {
    const deps = this.#deps;
    const { decoder, stream } = this.#call;
    this.#isReceiving = true;
    const supervise = (): void => {
      this.#checks = 0;
      this.#progress = { checks: 0, missing: decoder.readMessageRemaining };
      deps.budget.supervise(this);
    };
    const bytes = decoder.readMessageSize;
    // The frames of pipelines carry small calls, which should not wait behind large ones.
    if (deps.budget.hasRoom(this.owner, bytes <= (this.#isStream ? FRAME_BYTES : SMALL_BYTES))) {
      this.#memory.resize(bytes);
      return supervise();
    }
    const waiting = new AbortController();
    this.#waiting = waiting;
    deps.paused.set(this.owner, (deps.paused.get(this.owner) ?? new Set()).add(this));
    deps.pausedCount += 1;
    const onTurn = (isGranted: boolean): void => {
      if (waiting.signal.aborted) return;
      if (!isGranted) return this.evict();
      this.#stopWaiting();
      supervise();
      stream.resume();
    };
    const turn = this.#memory.reserve(bytes, { timeoutMs: deps.waitMs, signal: waiting.signal });
    void Promise.resolve(turn).then(
      () => onTurn(true),
      () => onTurn(false),
    );
    if (deps.pausedCount * PAUSED_BYTES > deps.budget.fullBytes)
      lastOfLongest(deps.paused)?.evict();
  }

  #stopWaiting(): void {
    if (this.#waiting === undefined) return;
    const deps = this.#deps;
    this.#waiting.abort();
    this.#waiting = undefined;
    const line = deps.paused.get(this.owner);
    line?.delete(this);
    if (line?.size === 0) deps.paused.delete(this.owner);
    deps.pausedCount -= 1;
  }

  #end(): void {
    this.#stopWaiting();
    this.#deps.budget.forget(this);
    this.#memory.release();
  }
}

/** The connection with the most paused uploads loses one; among equals, the one that came first. */
function lastOfLongest(paused: ReadonlyMap<string, ReadonlySet<Upload>>): Upload | undefined {
  let longest: ReadonlySet<Upload> | undefined;
  for (const line of paused.values()) if (line.size > (longest?.size ?? 0)) longest = line;
  return [...(longest ?? [])].at(-1);
}

/** How grpc-js words it, also for a message that is too large once decompressed. */
const IS_OVERSIZED = /^Received message .*larger than/;

/**
 * grpc-js refuses a request beyond `limitBytes` with a bare status. This puts ours in its place.
 */
export async function explainOversizedRequests(limitBytes: number): Promise<ServerInterceptor> {
  const refusalWith = (outcome: Outcome, effect: string): Promise<Refusal> =>
    richStatus({
      status: Status.INVALID_ARGUMENT,
      message:
        `the request exceeds the maximum of ${limitBytes} bytes; ${effect}: ` +
        "send less at once, or raise --max-value-bytes and --max-batch-bytes",
      reason: "REQUEST_TOO_LARGE",
      metadata: { limit: String(limitBytes), outcome },
      retryMs: undefined,
    });
  const first = await refusalWith("not-applied", "the request was not applied");
  const later = await refusalWith("unknown", "earlier ones in its stream may have been applied");

  return ({ requestStream }, call) => {
    const mayHaveServed = trackServed(call, requestStream);
    const sendStatus = call.sendStatus.bind(call);
    // The innermost call refuses without asking any interceptor, so its method is replaced.
    call.sendStatus = (sent) => {
      const refusal = mayHaveServed() ? later : first;
      sendStatus(isOversized(sent) ? refusal : sent);
    };
    return call as ReturnType<ServerInterceptor>;
  };
}

function isOversized({ code, details }: { readonly code: status; readonly details: string }) {
  return code === status.RESOURCE_EXHAUSTED && IS_OVERSIZED.test(details);
}
