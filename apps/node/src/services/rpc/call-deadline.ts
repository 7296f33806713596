/**
 * nice-grpc tells a handler when a deadline has passed, but not when it will. So an interceptor
 * puts the time that is left into the call's metadata, replacing whatever the client sent there.
 */
import {
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import type { RequestContext } from "./calls.js";

const HEADER = "titan-internal-time-left-ms";
/** This much of a client's time is kept back, so that the answer reaches it before it gives up. */
const SHARE_FOR_THE_WAY = 0.1;
const MOST_FOR_THE_WAY_MS = 100;

/**
 * grpc-js counts deadlines in 32 bits, so one beyond 24 days comes out as long past. A real
 * deadline is never this far past when its call arrives.
 */
const MISCOUNTED_MS = 1_000;

/** Keeps grpc-js from ending a call whose deadline it has miscounted. */
function ignoreDeadline(call: ServerInterceptingCallInterface): void {
  const sendStatus = call.sendStatus.bind(call);
  call.sendStatus = (sent) => {
    const isByTimer =
      sent.code === status.DEADLINE_EXCEEDED && sent.details === "Deadline exceeded";
    if (!isByTimer) sendStatus(sent);
  };
}

/** @param wallMs milliseconds since the Unix epoch, as gRPC counts deadlines */
export function tellTimeLeft(wallMs: () => number): ServerInterceptor {
  return (_method, call) => {
    const isMiscounted = Number(call.getDeadline()) - wallMs() < -MISCOUNTED_MS;
    if (isMiscounted) ignoreDeadline(call);
    const start = call.start.bind(call);
    call.start = (listener) => {
      const onReceiveMetadata = listener.onReceiveMetadata.bind(listener);
      listener.onReceiveMetadata = (metadata) => {
        metadata.remove(HEADER);
        const endMs = Number(call.getDeadline());
        const hasEnd = Number.isFinite(endMs) && !isMiscounted;
        if (hasEnd) metadata.set(HEADER, String(endMs - wallMs()));
        onReceiveMetadata(metadata);
      };
      start(listener);
    };
    return call as ReturnType<ServerInterceptor>;
  };
}

/** Milliseconds that a call may take: what its client gives it, and no more than `mostMs`. */
export function timeLeft({ metadata }: Pick<RequestContext, "metadata">, mostMs: number): number {
  const text = metadata.get(HEADER);
  if (text === undefined) return mostMs;
  return spare(Number(text), mostMs);
}

/** The part of a client's time that the call may take here, and at most `mostMs`. */
export function spare(leftMs: number, mostMs: number): number {
  const spareMs = Math.min(leftMs * SHARE_FOR_THE_WAY, MOST_FOR_THE_WAY_MS);
  return Math.max(0, Math.min(mostMs, leftMs - spareMs));
}
