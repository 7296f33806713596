/**
 * What the SDK needs from grpc-js beyond its public API: a private field, and the wording of errors.
 * The version is pinned, and test/grpc-internals.test.ts fails when one of them changes.
 * The other workarounds are static/preload-grpc.cjs, which has to be a CommonJS file of its own, and
 * `grpc-channel` and `grpc-keepalive` of `@titan/platform`, which the server shares.
 */

import type { ClientHttp2Session } from "node:http2";
import { allowPingsWhileDraining, type ReceiveWindows } from "@titan/platform";
import { subchannelsOf } from "@titan/platform/grpc-channel";
import { adaptKeepalive } from "@titan/platform/grpc-keepalive";
import { warnOnce } from "@titan/platform/portable-checks";
import type { Channel } from "nice-grpc";
import { Status } from "nice-grpc-common";
import type { Uploads } from "./uploads.js";

export { answerPingsByData } from "@titan/platform/grpc-keepalive";

/**
 * The messages of grpc-js for calls that no server has begun: there was no connection to send or
 * resend on, the server refused the stream (RFC 9113, 8.7), the request is over this side's limit,
 * or the server lacks the method. Only the text identifies these cases. If it changes, such writes
 * safely count as "unknown".
 */
export const NEVER_BEGUN: ReadonlyMap<Status, RegExp> = new Map([
  [
    Status.UNAVAILABLE,
    /^(Channel closed before call started|No connection established|Stream refused by server)/,
  ],
  [Status.RESOURCE_EXHAUSTED, /^Attempted to send message with a size larger than/],
  [Status.UNIMPLEMENTED, /^The server does not implement the method/],
]);

/** grpc-js reports a stream that the other side's HTTP/2 reset as INTERNAL with these words. */
export const STREAM_RESET = /RST_STREAM/;
/** grpc-js says this of an answer that is over this side's limit. */
export const ANSWER_TOO_LARGE = /^Received message .*larger than/;
/** grpc-js says this when a proxy refuses the size of a request (RFC 9110, status 413). */
export const BODY_TOO_LARGE = /HTTP status code 413/;

/**
 * Keeps the keepalive of a ready channel from dropping the calls that a GOAWAY allows to finish.
 * grpc-js has no public way to the HTTP/2 session. If it is not found, the process gets one warning.
 */
export function keepAliveWhileDraining(channel: Channel): void {
  const sessions = sessionsOf(channel);
  for (const session of sessions) allowPingsWhileDraining(session);
  if (sessions.length > 0) return;
  warnOnce(
    "this version of @grpc/grpc-js is not supported: calls in flight may fail when a server " +
      "restarts; install the version that @titan/client depends on, without an override",
    "TitanGrpcWarning",
  );
}

/** Adapts the receive window and the keepalive of a ready channel, which grpc-js keeps fixed. */
export function adaptToLink(
  channel: Channel,
  windows: ReceiveWindows,
  uploads: Uploads,
  keepaliveTimeoutMs: number,
): void {
  for (const session of sessionsOf(channel)) {
    const request = session.request.bind(session);
    const onData = adaptKeepalive(session, {
      timeoutMs: keepaliveTimeoutMs,
      unansweredBytes: () => uploads.unansweredBytes,
    });
    session.request = (headers, options) => {
      const stream = request(headers, options);
      windows.add(stream, onData);
      uploads.add(stream);
      return stream;
    };
  }
}

/**
 * Decides whether a channel keeps the process alive. grpc-js lets it do so while any request is in
 * flight. After `detachCalls`, only scans and watches do, because each call that the program waits
 * for has a timer that keeps the process alive.
 */
export class ProcessHold {
  readonly #channel: Channel;
  #streams = 0;
  #areCallsDetached = false;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  readonly detachCalls = (): void => {
    this.#areCallsDetached = true;
    this.#update();
  };

  /** Counts a scan or watch that begins (1) or ends (-1). */
  countStream(change: 1 | -1): void {
    this.#streams += change;
    this.#update();
  }

  #update(): void {
    if (!this.#areCallsDetached) return;
    for (const session of sessionsOf(this.#channel)) {
      if (this.#streams > 0) session.ref();
      else session.unref();
    }
  }
}

/** The IP address to which a ready channel is connected, among those of its host. */
export function remoteAddressOf(channel: Channel): string | undefined {
  return sessionsOf(channel).find(({ destroyed }) => !destroyed)?.socket?.remoteAddress;
}

function sessionsOf(channel: Channel): ClientHttp2Session[] {
  return subchannelsOf(channel).flatMap(({ transport }) => transport?.session ?? []);
}
