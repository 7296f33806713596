/** Makes a host look like one of a release without history IDs: it sends, reads and stores none. */

import type { GroupLogs } from "../../host/ports.js";
import { decodeFrame, encodeFrame } from "../../host/wire/frame-codec.js";
import { isHistoryMessage } from "../../host/wire/host-message.js";
import type { Transport } from "../../transport/transport.js";
import type { GroupUpdate } from "../../wal/group-update.js";

export function transportWithoutHistory(inner: Transport): Transport {
  return {
    maxFrameBytes: inner.maxFrameBytes,
    start: (handler) =>
      inner.start({
        onFrame: (from, frame) => handler.onFrame(from, stripFrame(frame)),
        onPeerState: (peer, state, why) => handler.onPeerState(peer, state, why),
        onStream: (from, header, chunks) => handler.onStream(from, stripFrame(header), chunks),
      }),
    send: (to, frame) => inner.send(to, stripFrame(frame)),
    openStream: (to, header) => inner.openStream(to, stripFrame(header)),
    setPeer: (peer, address) => inner.setPeer(peer, address),
    removePeer: (peer) => inner.removePeer(peer),
    queuedBytes: (to) => inner.queuedBytes(to),
    close: () => inner.close(),
  };
}

export function logWithoutHistory(inner: GroupLogs): GroupLogs {
  return {
    maxBatchBytes: inner.maxBatchBytes,
    groupIds: () => inner.groupIds(),
    storage: (group) => inner.storage(group),
    append: (updates, options) => inner.append(updates.map(stripUpdate), options),
  };
}

function stripFrame(frame: Uint8Array): Uint8Array {
  // Sender and addressee are not part of the bytes.
  const decoded = decodeFrame(frame, { from: 1, to: 1 });
  if ("problem" in decoded) return frame;
  const known = decoded.messages.filter(({ message }) => !isHistoryMessage(message));
  return encodeFrame(known.map(({ group, message }) => ({ group, message })));
}

function stripUpdate(update: GroupUpdate): GroupUpdate {
  if ("remove" in update || update.hardState === undefined) return update;
  return { ...update, hardState: { ...update.hardState, history: undefined } };
}
