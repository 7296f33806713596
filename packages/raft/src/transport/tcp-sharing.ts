/**
 * Lets two nodes send their frames on one connection, so that TCP's acknowledgements travel with the
 * answers and need no packets of their own. That is the connection which the lower ID has dialled.
 *
 * The higher node has checked the address, certificate and level only of the process that it has dialled
 * itself. So it sends a *tag* on the connection that it has accepted, and shares that connection only
 * once the tag has come back on its own, and only while both last. A peer that cannot share ignores tags.
 */

import type { NodeId } from "../core/ids.js";
import { TAG_COUNT, type TcpConnection } from "./tcp-connection.js";
import type { TcpContext } from "./tcp-options.js";

/** The connections for frames between two nodes, as one of them sees them. */
export interface ConnectionPair {
  readonly dialled: TcpConnection;
  readonly accepted: TcpConnection;
}

interface Offer extends ConnectionPair {
  readonly tag: number;
  state: "sent" | "confirmed" | "in-use";
}

export class TcpSharing {
  readonly #context: TcpContext;
  readonly #isHigher: boolean;
  /** The latest offer of the higher node. */
  #offer: Offer | undefined;
  /** The connection on which the lower node has agreed to receive frames. */
  #agreed: TcpConnection | undefined;
  /** The accepted connection on which the higher node has sent frames. */
  #used: TcpConnection | undefined;

  constructor(context: TcpContext, peer: NodeId) {
    this.#context = context;
    this.#isHigher = context.nodeId > peer;
  }

  /** Whether this node sends on the connection that the peer has dialled, or is about to. */
  get isSharing(): boolean {
    const offer = this.#offer;
    return offer !== undefined && offer.state !== "sent" && isShareable(offer);
  }

  /** The connection that carries the frames of both nodes, or did so last. */
  get shared(): TcpConnection | undefined {
    return this.#agreed ?? this.#used;
  }

  /** Whether the peer may send frames on a connection that this node has dialled. */
  expectsFrames(dialled: TcpConnection): boolean {
    return this.#agreed === dialled;
  }

  /** Called when both connections are open, and one of them is new. */
  onPair(pair: ConnectionPair): void {
    if (!this.#isHigher || !isShareable(pair)) return;
    // The first tag is random, so that a late answer to an earlier process confirms nothing.
    const last = this.#offer?.tag ?? this.#context.random.nextInt(TAG_COUNT);
    const tag = (last + 1) % TAG_COUNT;
    this.#offer = { ...pair, tag, state: "sent" };
    pair.accepted.sendTag(tag);
  }

  /** Called when a tag has come on the dialled connection. */
  onTag(tag: number, pair: ConnectionPair): void {
    if (!isShareable(pair)) return;
    if (!this.#isHigher) {
      this.#agreed = pair.dialled;
      pair.accepted.sendTag(tag);
    } else if (this.#offer?.tag === tag && this.#offer.state === "sent") {
      this.#offer.state = "confirmed";
    }
  }

  /**
   * Called when the dialled connection has ended, and with it the proof of who the peer is. The frames
   * that wait for it must not leave, and only closing their connection takes them back.
   */
  onDialledEnd(reason: string): void {
    if (this.#used !== undefined && this.#used.queuedBytes > 0) this.#used.destroy(reason);
  }

  /** Chooses the connection for the next frame. */
  choose(dialled: TcpConnection): TcpConnection {
    const offer = this.#offer;
    if (offer === undefined || !this.isSharing) return dialled;
    // A frame must not overtake a queue. Only those that have already left can still arrive after it.
    if (offer.state === "confirmed" && dialled.queuedBytes > 0) return dialled;
    offer.state = "in-use";
    this.#used = offer.accepted;
    // The dialled connection decides whether the peer is up, so it must notice a loss in the usual time.
    dialled.skipRest();
    return offer.accepted;
  }
}

/** While a cluster moves to TLS, one connection may be plaintext. The other's frames stay encrypted. */
function isShareable({ dialled, accepted }: ConnectionPair): boolean {
  return !dialled.isOver && !accepted.isOver && dialled.isEncrypted === accepted.isEncrypted;
}
