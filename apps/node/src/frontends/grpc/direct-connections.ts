/**
 * Offers direct connections to the clients of gRPC pipelines, and keeps track of them.
 *
 * An offer has a *ticket*, which the client's hello names, and a *proof*, with which the node's welcome
 * answers. So the client knows that it has reached the same node, and the node knows the gRPC
 * connection whose limits the direct one shares.
 */

import type { Socket } from "node:net";
import { type Random, randomHex } from "@titan/platform";
import type { ClientConnections } from "../../model/client-connections.js";
import { DirectCarrier, type DirectDeps, type Offer } from "./direct-carrier.js";

const OFFER_DIGITS = 16;

export class DirectConnections {
  readonly #deps: DirectDeps & { readonly random: Random };
  readonly #clients: ClientConnections;
  readonly #open = new Set<DirectCarrier>();
  /** The offers to open gRPC connections. */
  readonly #byTicket = new Map<string, Offer>();
  readonly #byOrigin = new Map<string, Offer>();

  constructor(deps: DirectDeps & { readonly random: Random }, clients: ClientConnections) {
    this.#deps = deps;
    this.#clients = clients;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Lets a gRPC connection get offers until it closes. */
  admitOrigin(socket: Socket, origin: string): void {
    const draw = (): string => randomHex(this.#deps.random, OFFER_DIGITS);
    const offer = { origin, ticket: draw(), proof: draw() };
    this.#byTicket.set(offer.ticket, offer);
    this.#byOrigin.set(origin, offer);
    socket.once("close", () => {
      this.#byTicket.delete(offer.ticket);
      if (this.#byOrigin.get(origin) === offer) this.#byOrigin.delete(origin);
    });
  }

  /** @returns the value of the offer's header, unless descriptors are scarce */
  offerTo(origin: string): string | undefined {
    const offer = this.#clients.isCrowded ? undefined : this.#byOrigin.get(origin);
    return offer && `${offer.ticket} ${offer.proof}`;
  }

  /** @returns a function that asks the client to leave the connection */
  serve(socket: Socket, peer: string): () => void {
    const carrier = new DirectCarrier(this.#deps, socket, peer, (ticket) =>
      this.#clients.isCrowded ? undefined : this.#byTicket.get(ticket),
    );
    this.#open.add(carrier);
    socket.once("close", () => this.#open.delete(carrier));
    this.#clients.markOptional(socket, () => carrier.retire());
    return () => carrier.retire();
  }

  /** Ends each connection once its calls are answered. */
  close(): void {
    for (const carrier of this.#open) carrier.end();
  }
}
