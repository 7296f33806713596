/** What goes wrong on the wire: named, counted and told, never thrown. */

import type { NodeId } from "../core/ids.js";

const NO_FAULTS = {
  /** The first bytes are not this protocol's. */
  "bad-magic": 0,
  /** A handshake that is damaged or says impossible things. */
  "bad-handshake": 0,
  /** The other end speaks another version of the protocol. */
  "wrong-version": 0,
  /** The other end belongs to another cluster. */
  "wrong-cluster": 0,
  /** Somebody else was meant: an address leads to another node than the map says. */
  "wrong-node": 0,
  /** The address of the node that dials is not known, and there are `maxGuests` such nodes already. */
  "unknown-peer": 0,
  /** TLS failed, or `authorize` refused the certificate. */
  unauthorized: 0,
  /** The other end did not finish the handshake in time. */
  "handshake-timeout": 0,
  /** Too many handshakes at once: the oldest made room. */
  "handshake-flood": 0,
  /** A record above its limit, or of impossible length. */
  "too-large": 0,
  /** Bytes were changed on the way. */
  "bad-checksum": 0,
  /** A record that is unknown, or has no place where it stands. */
  "unexpected-record": 0,
  /** The connection ended within a record. */
  "cut-short": 0,
  /** Nothing was heard for too long. */
  "peer-silent": 0,
  /** The same node came again; the older connection is taken for dead. */
  displaced: 0,
  /** A frame was refused because the queue was full. */
  "queue-full": 0,
  /** A stream was refused because as many as allowed were open. */
  "stream-limit": 0,
};

/** Why a connection ended or was refused, or why a frame was dropped. */
export type TcpFault = keyof typeof NO_FAULTS;

/** What is known of a fault. */
export interface TcpFaultDetail {
  /** The peer, as far as it is known; not proven before the handshake is over. */
  readonly peer?: NodeId;
  /** The other end's address. */
  readonly address?: string;
  /** For people. */
  readonly message?: string;
}

/** Told what happens. Must not throw, nor call back into the transport. */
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
