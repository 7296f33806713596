/**
 * Tracks the responses on an HTTP/2 stream that the client has not yet read, and resets the stream when
 * `AnswerOutlet` decides that the client has stalled.
 */

import { constants, type ServerHttp2Stream } from "node:http2";
import { AnswerOutlet, MOVING_BYTES } from "../../calls/rpc/answer-outlet.js";
import { hasQueuedWrites } from "../../model/node-internals.js";

export class Outlet extends AnswerOutlet<ServerHttp2Stream> {
  protected writtenBytes(): number {
    const { session } = this.stream;
    return session?.destroyed === false ? (session.socket.bytesWritten ?? 0) : 0;
  }

  /**
   * Whether the whole connection is congested. That is not so if the client has only paused one stream,
   * which leaves the connection's flow-control window open and its socket empty.
   */
  protected isSaturated(): boolean {
    const { session } = this.stream;
    if (session?.destroyed !== false) return false;
    const { remoteWindowSize = Infinity } = session.state;
    return remoteWindowSize < MOVING_BYTES || hasQueuedWrites(session.socket);
  }

  /** Resets the stream, since a status would queue behind the unread data. The SDK then retries. */
  protected cutOff(isOverdue: boolean): void {
    // A connection whose socket is full cannot even take the reset.
    if (isOverdue) this.stream.session?.destroy();
    else this.stream.close(constants.NGHTTP2_CANCEL);
  }
}
