/**
 * A network between node processes that tests can partition. Each node advertises the address of its
 * own proxy, which identifies the connecting node from the handshake. Traffic between any two nodes
 * can therefore be blocked in either direction, although all nodes use the same list of addresses.
 */

import { FAIR, TcpProxy, type Weather } from "./tcp-proxy.js";

/** A node's position in the list of targets, from 0. */
export type Place = number;

/**
 * The layout of the handshake's first message, which names both nodes
 * (docs/formats/raft-transport.md).
 */
const HELLO = { magic: "TRFT", fromAt: 8, toAt: 16, bytes: 24 };

export class ProxyNetwork {
  readonly #proxies: TcpProxy[] = [];
  /** The links that are blocked or delayed, by `from>to`. */
  readonly #weather = new Map<string, Weather>();
  /**
   * Maps Raft node IDs to places. A proxy learns its node's ID from the recipient named in a
   * handshake.
   */
  readonly #placeOfNumber = new Map<string, Place>();

  /** @param targets where each node listens, `host:port` */
  static async create(targets: readonly string[]): Promise<ProxyNetwork> {
    const network = new ProxyNetwork();
    for (const target of targets) await network.add(target);
    return network;
  }

  /** The address to advertise for a node. */
  addressOf(place: Place): string {
    return this.#proxyOf(place).address;
  }

  /** How much a node has been sent on the connections that others have opened to it. */
  deliveredBytes(place: Place): number {
    return this.#proxyOf(place).deliveredBytes;
  }

  /** Silently blocks all traffic in one direction. */
  block(from: Place, to: Place): void {
    this.#set(from, to, { isBlocked: true, delayMs: 0 });
  }

  /**
   * Partitions two sets of nodes, by calling {@link ProxyNetwork.block} in both directions for each
   * pair.
   */
  part(one: readonly Place[], other: readonly Place[]): void {
    for (const a of one) {
      for (const b of other) {
        this.block(a, b);
        this.block(b, a);
      }
    }
  }

  /** Delays all traffic in one direction. */
  delay(from: Place, to: Place, delayMs: number): void {
    this.#set(from, to, { isBlocked: false, delayMs });
  }

  /** Resets the connections to a node that are open now. */
  sever(place: Place): void {
    this.#proxyOf(place).sever();
  }

  /** Removes all blocks and delays. */
  heal(): void {
    this.#weather.clear();
    for (const proxy of this.#proxies) proxy.changed();
  }

  async close(): Promise<void> {
    await Promise.all(this.#proxies.map((proxy) => proxy.close()));
  }

  /** Adds a proxy in front of one more node, on the same host. @returns the node's place */
  async add(target: string): Promise<Place> {
    const place = this.#proxies.length;
    this.#proxies[place] = await TcpProxy.listen({
      target,
      host: target.slice(0, target.lastIndexOf(":")),
      identify: (bytes) => {
        const seen = Math.min(bytes.length, HELLO.magic.length);
        if (bytes.toString("latin1", 0, seen) !== HELLO.magic.slice(0, seen)) return "";
        if (bytes.length < HELLO.bytes) return undefined;
        this.#placeOfNumber.set(String(bytes.readBigUInt64LE(HELLO.toAt)), place);
        return String(bytes.readBigUInt64LE(HELLO.fromAt));
      },
      weather: ({ dialler }, direction) => {
        const other = dialler === undefined ? undefined : this.#placeOfNumber.get(dialler);
        if (other === undefined) return FAIR;
        const [from, to] = direction === "forth" ? [other, place] : [place, other];
        return this.#weather.get(`${from}>${to}`) ?? FAIR;
      },
    });
    return place;
  }

  #set(from: Place, to: Place, weather: Weather): void {
    this.#weather.set(`${from}>${to}`, weather);
    for (const place of [from, to]) this.#proxyOf(place).changed();
  }

  #proxyOf(place: Place): TcpProxy {
    const proxy = this.#proxies[place];
    if (proxy === undefined) throw new RangeError(`there is no node at place ${place}`);
    return proxy;
  }
}
