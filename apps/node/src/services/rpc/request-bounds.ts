/** Interceptors of grpc-js that bound the memory of requests before any of our code sees them. */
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
}

interface Internals {
  readonly decoder?: Decoder;
  readonly stream?: { once(event: "close", listener: () => void): void };
}

/**
 * grpc-js gathers each request until it is whole, so a client that begins many and finishes none
 * could take any amount of memory. Beyond `limitBytes` in all, the request that has waited longest
 * is refused. This reads internal fields of grpc-js; without them only the bound is lost.
 */
export async function boundHalfReceived(limitBytes: number): Promise<ServerInterceptor> {
  const refusal = await richStatus({
    status: Status.RESOURCE_EXHAUSTED,
    message:
      `partially received requests have reached the limit of ${limitBytes} bytes; the request was not applied: ` +
      "send less at once, or raise --max-request-bytes",
    reason: "OVERLOADED",
    metadata: { outcome: "not-applied" },
    retryMs: 100,
  });
  /** Bytes by call, the one that has waited longest first. */
  const held = new Map<ServerInterceptingCallInterface, number>();
  let total = 0;

  const hold = (call: ServerInterceptingCallInterface, bytes: number): void => {
    total += bytes - (held.get(call) ?? 0);
    held.delete(call);
    if (bytes > 0) held.set(call, bytes);
  };

  /** Refuses the slowest requests until the rest fit. The last one may exceed the limit. */
  const makeRoom = (): void => {
    for (const [slowest] of held) {
      if (total <= limitBytes || held.size < 2) return;
      hold(slowest, 0);
      slowest.sendStatus(refusal);
    }
  };

  return (_method, call) => {
    const base = call as ReturnType<ServerInterceptor>;
    const { decoder, stream } = call as unknown as Internals;
    if (decoder === undefined || stream === undefined) return base;
    const write = decoder.write.bind(decoder);
    let isWatched = false;
    decoder.write = (data) => {
      const messages = write(data);
      const missing = decoder.readMessageRemaining;
      if (missing === 0 && !isWatched) return messages;
      if (!isWatched) stream.once("close", () => hold(call, 0));
      isWatched = true;
      hold(call, missing === 0 ? 0 : decoder.readMessageSize - missing);
      makeRoom();
      return messages;
    };
    return base;
  };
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
