/** Interceptors of grpc-js that bound the memory of requests before any of our code sees them. */
import type { ServerHttp2Stream } from "node:http2";
import {
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import { Status } from "nice-grpc";
import { richStatus } from "./rpc-error.js";

interface Decoder {
  write(data: Buffer): readonly Buffer[];
  /** The size of the message under way, and how much of it is missing. */
  readonly readMessageSize: number;
  readonly readMessageRemaining: number;
  readPartialMessage: Buffer[];
}

interface Upload {
  readonly call: ServerInterceptingCallInterface;
  readonly decoder: Decoder;
  readonly stream: ServerHttp2Stream;
  bytes: number;
  startedMs: number;
  receivedMs: number;
}

/** A request that has been silent or incomplete for this long is refused before any other. */
const SILENT_MS = 2_000;
const INCOMPLETE_MS = 30_000;

interface Internals {
  readonly decoder?: Decoder;
  readonly stream?: ServerHttp2Stream;
}

/**
 * grpc-js gathers each request until it is whole, so a client that begins many and finishes none
 * could take any amount of memory. Beyond `limitBytes` in all, requests are refused.
 * This uses internal fields of grpc-js; without them only the bound is lost.
 */
export async function boundHalfReceived(
  limitBytes: number,
  nowMs: () => number = () => performance.now(),
): Promise<ServerInterceptor> {
  const refusal = await richStatus({
    status: Status.RESOURCE_EXHAUSTED,
    message:
      `partially received requests have reached the limit of ${limitBytes} bytes; the request was not applied: ` +
      "send less at once, or raise --max-request-bytes",
    reason: "OVERLOADED",
    metadata: { outcome: "not-applied" },
    retryMs: 100,
  });
  /** Oldest first. */
  const held = new Set<Upload>();
  let total = 0;

  const hold = (upload: Upload, bytes: number): void => {
    upload.receivedMs = nowMs();
    if (upload.bytes === 0) upload.startedMs = upload.receivedMs;
    total += bytes - upload.bytes;
    upload.bytes = bytes;
    if (bytes > 0) held.add(upload);
    else held.delete(upload);
  };

  /** Refuses requests until the rest fit. The last one may exceed the limit. */
  const makeRoom = (): void => {
    while (held.size > 1) {
      if (total <= limitBytes) return;
      const upload = nextToRefuse(held, nowMs());
      hold(upload, 0);
      // The decoder lives for as long as the client keeps the stream open.
      upload.decoder.readPartialMessage = [];
      upload.decoder.write = () => [];
      const hasAnswered = upload.stream.headersSent;
      upload.call.sendStatus(refusal);
      // Otherwise the client sends the rest anyway. A reset could overtake a status in trailers.
      if (!hasAnswered) setImmediate(() => upload.stream.close());
    }
  };

  return (_method, call) => {
    const base = call as ReturnType<ServerInterceptor>;
    const { decoder, stream } = call as unknown as Internals;
    if (decoder === undefined || stream === undefined) return base;
    const write = decoder.write.bind(decoder);
    let upload: Upload | undefined;
    decoder.write = (data) => {
      const messages = write(data);
      const missing = decoder.readMessageRemaining;
      if (upload === undefined) {
        if (missing === 0) return messages;
        const begun = { call, decoder, stream, bytes: 0, startedMs: 0, receivedMs: 0 };
        stream.once("close", () => hold(begun, 0));
        upload = begun;
      }
      // Each message of a stream has its own age.
      if (messages.length > 0) hold(upload, 0);
      if (missing > 0) hold(upload, decoder.readMessageSize - missing);
      makeRoom();
      return messages;
    };
    return base;
  };
}

/**
 * A slow request, or else the one with the most bytes missing. HTTP/2 interleaves requests, so if
 * progress did not count, retries would displace every request before it is whole.
 */
function nextToRefuse(oldestFirst: ReadonlySet<Upload>, nowMs: number): Upload {
  let worst = oldestFirst.values().next().value as Upload;
  if (nowMs - worst.startedMs >= INCOMPLETE_MS) return worst;
  for (const upload of oldestFirst) {
    if (nowMs - upload.receivedMs >= SILENT_MS) return upload;
    if (upload.decoder.readMessageRemaining >= worst.decoder.readMessageRemaining) worst = upload;
  }
  return worst;
}

/** How grpc-js words it, also for a message that is too large once decompressed. */
const IS_OVERSIZED = /^Received message .*larger than/;

/**
 * grpc-js refuses a request beyond `limitBytes` with a bare status. This puts ours in its place.
 */
export async function explainOversizedRequests(limitBytes: number): Promise<ServerInterceptor> {
  const message =
    `the request exceeds the maximum of ${limitBytes} bytes; the request was not applied: ` +
    "send less at once, or raise --max-value-bytes and --max-batch-bytes";
  const refusal = await richStatus({
    status: Status.INVALID_ARGUMENT,
    message,
    reason: "REQUEST_TOO_LARGE",
    metadata: { limit: String(limitBytes), outcome: "not-applied" },
    retryMs: undefined,
  });

  return (_method, call) => {
    const sendStatus = call.sendStatus.bind(call);
    // The innermost call refuses without asking any interceptor, so its method is replaced.
    call.sendStatus = (sent) => sendStatus(isOversized(sent) ? refusal : sent);
    return call as ReturnType<ServerInterceptor>;
  };
}

function isOversized({ code, details }: { readonly code: status; readonly details: string }) {
  return code === status.RESOURCE_EXHAUSTED && IS_OVERSIZED.test(details);
}
