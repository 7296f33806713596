/**
 * Keeps the keepalive of grpc-js from dropping a connection that is only slow. It gives each ping a
 * fixed time, although the ping and its answer each wait behind up to a flow-control window of data.
 */

import type { Http2Session } from "node:http2";
import { allowPingsWhileDraining } from "./http2-drain.js";
import type { BasicClock } from "./ports.js";
import { MAX_WINDOW_BYTES } from "./receive-windows.js";
import { schedule } from "./system/timers.js";

/**
 * How much received data counts as the answer to a ping. A few small responses must not hide that
 * the peer receives nothing.
 */
const PING_ANSWER_BYTES = 64 * 1024;
/** A ping gets one more second for this much data ahead of it, which suffices at 256 kbit/s. */
const BYTES_PER_SECOND = 32 * 1024;
const NO_PAYLOAD = Buffer.alloc(0);

type PingCallback = (error: Error | null, durationMs: number, payload: Buffer) => void;

export interface KeepaliveOptions {
  /** How long a ping may take if no data is ahead of it. */
  readonly timeoutMs: number;
  /** The size of the requests that have had no answer, if the caller knows it. */
  readonly unansweredBytes?: () => number;
  /** Its timers must let the process exit. @default the system's */
  readonly clock?: Pick<BasicClock, "schedule">;
}

const IDLE_CLOCK: Pick<BasicClock, "schedule"> = {
  schedule: (delayMs, callback) => schedule(delayMs, callback, false),
};

const adapted = new WeakMap<Http2Session, (bytes: number) => void>();

/**
 * Adapts the keepalive of a session to slow links, in both directions. Idempotent.
 * @returns the function to call with the size of all data that arrives
 */
export function adaptKeepalive(
  session: Http2Session,
  options: KeepaliveOptions,
): (bytes: number) => void {
  return adapted.getOrInsertComputed(session, () => {
    const onData = answerPingsByData(session);
    extendPingDeadlines(session, options);
    return onData;
  });
}

/**
 * The answer to a ping waits behind the peer's data, so enough of that data counts as the answer.
 * Such an answer has an empty payload.
 * @returns the function to call with the size of all data that arrives
 */
export function answerPingsByData(session: Http2Session): (bytes: number) => void {
  allowPingsWhileDraining(session);
  const ping = session.ping.bind(session);
  let latest: { missingBytes: number; readonly answer: PingCallback } | undefined;
  session.ping = ((callback: PingCallback): boolean => {
    let isAnswered = false;
    const answer: PingCallback = (...result) => {
      if (!isAnswered) callback(...result);
      isAnswered = true;
    };
    latest = { missingBytes: PING_ANSWER_BYTES, answer };
    return ping(answer);
  }) as Http2Session["ping"];
  return (bytes) => {
    if (latest === undefined) return;
    latest.missingBytes -= bytes;
    if (latest.missingBytes > 0) return;
    latest.answer(null, 0, NO_PAYLOAD);
    latest = undefined;
  };
}

/**
 * A ping waits behind this side's data, so its deadline grows with that data. No sign of progress
 * could do instead, because Node reads nothing while its own write is in progress.
 *
 * The timer of grpc-js cannot be extended. So each ping is reported as answered at once, and then
 * as failed if it misses its deadline, at which grpc-js drops the connection.
 */
function extendPingDeadlines(session: Http2Session, options: KeepaliveOptions): void {
  const { timeoutMs, unansweredBytes, clock = IDLE_CLOCK } = options;
  const ping = session.ping.bind(session);
  /** How many bytes of the socket the peer is known to have received. */
  let receivedBytes = 0;
  let isWaiting = false;

  const allowedMs = (): number => {
    const unconfirmedBytes = writtenBytes(session) - receivedBytes;
    const bytes = Math.min(unconfirmedBytes, unansweredBytes?.() ?? Infinity, MAX_WINDOW_BYTES);
    return timeoutMs + 1_000 * Math.floor(bytes / BYTES_PER_SECOND);
  };

  const send = (fail: (error: Error) => void): boolean => {
    const bytesAhead = writtenBytes(session);
    const waitUntil = (endMs: number, waitedMs: number): (() => void) =>
      clock.schedule(endMs - waitedMs, () => {
        const laterMs = allowedMs();
        if (laterMs > endMs) cancel = waitUntil(laterMs, endMs);
        else fail(new Error(`no answer to a ping within ${endMs} ms`));
      });
    let cancel = waitUntil(timeoutMs, 0);
    isWaiting = true;
    return ping((error, _durationMs, payload) => {
      cancel();
      isWaiting = false;
      if (error) fail(error);
      else if (payload.length > 0) receivedBytes = bytesAhead;
    });
  };

  session.ping = ((callback: PingCallback): boolean => {
    if (!isWaiting && !send((error) => callback(error, 0, NO_PAYLOAD))) return false;
    queueMicrotask(() => callback(null, 0, NO_PAYLOAD));
    return true;
  }) as Http2Session["ping"];
}

function writtenBytes(session: Http2Session): number {
  // A destroyed session has no socket, and other runtimes may not count its bytes.
  return session.destroyed ? 0 : session.socket?.bytesWritten || 0;
}
