/** Faults on the wire are counted and reported, never thrown. */

import type { NodeId } from "../core/ids.js";

const NO_FAULTS = {
  /** The first bytes are not this protocol's. */
  "bad-magic": 0,
  /** A handshake is damaged or has invalid fields. */
  "bad-handshake": 0,
  /** The other end speaks another version of the protocol. */
  "wrong-version": 0,
  /** The peer that was dialled states a level below `minPeerLevel`. */
  "peer-too-old": 0,
  /** The other end belongs to another cluster. */
  "wrong-cluster": 0,
  /** An address leads to another node than the one that was meant. */
  "wrong-node": 0,
  /**
   * The address of the node that dials is not known, and there are `maxGuests` such nodes already.
   */
  "unknown-peer": 0,
  /** TLS failed, or the certificate is not a member's. */
  unauthorized: 0,
  /** The other end did not finish the handshake in time. */
  "handshake-timeout": 0,
  /** Too many handshakes were in progress, so the oldest was dropped. */
  "handshake-flood": 0,
  /** A record above its limit, or of impossible length. */
  "too-large": 0,
  /** Bytes were changed on the way. */
  "bad-checksum": 0,
  /** A record is of an unknown kind, or is not allowed at this point. */
  "unexpected-record": 0,
  /** The connection ended within a record. */
  "cut-short": 0,
  /** Nothing was heard for too long. */
  "peer-silent": 0,
  /** The same node dialled again, so its older connection was closed. */
  displaced: 0,
  /** A frame was refused because the queue was full. */
  "queue-full": 0,
  /** A stream was refused because as many as allowed were open. */
  "stream-limit": 0,
};

/** Why a connection ended or was refused, or why a frame was dropped. */
export type TcpFault = keyof typeof NO_FAULTS;

export interface TcpFaultDetail {
  /** The peer, as far as it is known; not proven before the handshake is over. */
  readonly peer?: NodeId;
  /** The other end's address. */
  readonly address?: string;
  /** With `"wrong-node"`, the node that answered at `address`. */
  readonly found?: number;
  /** A description for people. */
  readonly message?: string;
}

/** Receives the transport's faults. It must not throw, nor call back into the transport. */
export interface TcpTransportObserver {
  onFault?(fault: TcpFault, detail: TcpFaultDetail): void;
}

export class TcpFaults {
  readonly #counts = { ...NO_FAULTS };
  readonly #observer: TcpTransportObserver;

  constructor(observer: TcpTransportObserver) {
    this.#observer = observer;
  }

  add(fault: TcpFault, detail: TcpFaultDetail = {}): void {
    this.#counts[fault] += 1;
    this.#observer.onFault?.(fault, detail);
  }

  /** How often each has happened so far. */
  counts(): Readonly<Record<TcpFault, number>> {
    return { ...this.#counts };
  }
}
