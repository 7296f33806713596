/** The unread answers of an HTTP/2 stream. */

import { constants, type ServerHttp2Stream } from "node:http2";
import { AnswerOutlet, MOVING_BYTES } from "../../calls/rpc/answer-outlet.js";
import { hasQueuedWrites } from "../../model/node-internals.js";

export class Outlet extends AnswerOutlet<ServerHttp2Stream> {
  protected writtenBytes(): number {
    const { session } = this.stream;
    return session?.destroyed === false ? (session.socket.bytesWritten ?? 0) : 0;
  }

  /** A client that has paused one stream leaves the connection's window open and its socket empty. */
  protected isSaturated(): boolean {
    const { session } = this.stream;
    if (session?.destroyed !== false) return false;
    const { remoteWindowSize = Infinity } = session.state;
    return remoteWindowSize < MOVING_BYTES || hasQueuedWrites(session.socket);
  }

  /** A status would queue behind the unread data. The SDK retries or resumes after a reset. */
  protected cutOff(isOverdue: boolean): void {
    // A connection whose socket is full cannot even take the reset.
    if (isOverdue) this.stream.session?.destroy();
    else this.stream.close(constants.NGHTTP2_CANCEL);
  }
}
