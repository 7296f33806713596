/**
 * Simulates the network between nodes. Frames (batches of messages) can be lost, duplicated,
 * delayed and reordered, and links can be cut in one direction or both. As with TCP, each pair of
 * nodes shares a connection. Each end learns of its loss or recovery after its own delay.
 */

import { SeededRandom } from "../testing/seeded-random.js";
import { US_PER_MS } from "./sim-loop.js";
import type { SimStream, SimTransport } from "./sim-transport.js";
import type { SimWorld } from "./sim-world.js";

export interface Weather {
  /** The percentages of frames that are lost, duplicated and reordered. */
  readonly loss: number;
  readonly repeat: number;
  readonly overtake: number;
}

export const FAIR: Weather = { loss: 0, repeat: 0, overtake: 0 };

/** Microseconds until the loss or the return of a connection is noticed. */
const MAX_LOSS_US = 250_000;
const MAX_RETURN_US = 60_000;
/** The maximum extra delay of a reordered frame. */
const MAX_OVERTAKEN_US = 60_000;

const STREAM_BREAK_PERCENT = 30;

export class SimNetwork {
  weather = FAIR;
  /** While set, each piece of a stream may interrupt it. */
  breaksStreams = false;
  /**
   * Counts the transports made so far, to tell a node's connections from those of its last process.
   */
  generations = 0;
  readonly world: SimWorld;
  readonly ends = new Map<number, SimTransport>();
  readonly streams = new Set<SimStream>();
  readonly #random: SeededRandom;
  /** How many faults currently cut each link. */
  readonly #cuts = new Map<number, number>();
  /** Cuts of one direction that nobody is notified of. */
  readonly #silentCuts = new Map<number, number>();
  /** The directions whose frames go to a broken shared connection. Streams are unaffected. */
  readonly #breaks = new Set<{ readonly way: number }>();
  /** When the latest frame of each link arrives, so that later ones stay behind it. */
  readonly #lastArrivals = new Map<number, number>();

  constructor(world: SimWorld) {
    this.world = world;
    this.#random = new SeededRandom(world.seed, 1);
  }

  /** Draws a delay from node to node. */
  latencyUs(): number {
    return this.#random.between(...this.world.settings.latencyUs);
  }

  attach(transport: SimTransport): void {
    this.ends.set(transport.id, transport);
    for (const other of this.ends.keys()) this.#notifyLater(transport.id, other);
  }

  /** Removes the transport of a process that has ended. */
  detach(transport: SimTransport): void {
    if (this.ends.get(transport.id) !== transport) return;
    this.ends.delete(transport.id);
    for (const other of this.ends.keys()) this.#notifyLater(transport.id, other);
    this.#breakStreams((stream) => stream.ends.includes(transport.id));
  }

  cut(from: number, to: number, isSilent = false): void {
    const cuts = isSilent ? this.#silentCuts : this.#cuts;
    const way = wayOf(from, to);
    cuts.set(way, (cuts.get(way) ?? 0) + 1);
    this.#breakStreams(({ ends }) => ends.includes(from) && ends.includes(to));
    if (!isSilent) this.#notifyLater(from, to);
  }

  mend(from: number, to: number, isSilent = false): void {
    const cuts = isSilent ? this.#silentCuts : this.#cuts;
    const way = wayOf(from, to);
    cuts.set(way, Math.max(0, (cuts.get(way) ?? 0) - 1));
    this.#notifyLater(from, to);
  }

  /**
   * Breaks the connection that two nodes share, until the lower ID has dialled again. The higher one's
   * host is not told. Its frames are lost until its transport notices, and then take its own connection.
   */
  breakShared(a: number, b: number, forMs: number): void {
    const [low, high] = [Math.min(a, b), Math.max(a, b)];
    const { loop, coverage } = this.world;
    const up = { way: wayOf(low, high) };
    const down = { way: wayOf(high, low) };
    const forUs = forMs * US_PER_MS;
    coverage.hit("shared-connection-broken");
    this.#breaks.add(up).add(down);
    this.#notifyLater(low, high);
    loop.after(Math.min(forUs, this.#random.nextInt(MAX_LOSS_US)), () => this.#breaks.delete(down));
    loop.after(forUs, () => {
      this.#breaks.delete(up);
      // Frames on the new shared connection may overtake those on the higher node's own.
      this.#lastArrivals.delete(down.way);
      this.#notifyLater(low, high);
    });
  }

  /**
   * Decides at random whether to interrupt a stream now. Streams can make some progress first, so
   * that resumed streams are interrupted too.
   */
  isStreamBreaking(): boolean {
    return this.breaksStreams && this.#random.isChance(STREAM_BREAK_PERCENT);
  }

  /** Ends all faults of the network. */
  heal(): void {
    this.weather = FAIR;
    this.breaksStreams = false;
    this.#cuts.clear();
    this.#silentCuts.clear();
    this.#breaks.clear();
    for (const one of this.ends.keys()) {
      for (const other of this.ends.keys()) if (one < other) this.#notifyLater(one, other);
    }
  }

  isCut(from: number, to: number): boolean {
    const way = wayOf(from, to);
    return (this.#cuts.get(way) ?? 0) > 0 || (this.#silentCuts.get(way) ?? 0) > 0;
  }

  carry(from: number, to: number, frame: Uint8Array): void {
    const { coverage } = this.world;
    const { loss, repeat } = this.weather;
    if (this.isCut(from, to) || this.#isBroken(from, to)) return;
    if (this.#random.isChance(loss)) {
      coverage.hit("frame-lost");
      return;
    }
    const copy = frame.slice();
    this.#deliver(from, to, copy);
    if (!this.#random.isChance(repeat)) return;
    coverage.hit("frame-repeated");
    this.#deliver(from, to, copy);
  }

  #deliver(from: number, to: number, frame: Uint8Array): void {
    const { loop, coverage, trace } = this.world;
    const way = wayOf(from, to);
    const isOvertaken = this.#random.isChance(this.weather.overtake);
    const last = this.#lastArrivals.get(way) ?? 0;
    let delayUs = this.latencyUs();
    if (isOvertaken) {
      coverage.hit("frame-overtaken");
      delayUs += this.#random.nextInt(MAX_OVERTAKEN_US);
    } else {
      delayUs = Math.max(delayUs, last - loop.nowUs);
      this.#lastArrivals.set(way, loop.nowUs + delayUs);
    }
    const receiver = this.ends.get(to);
    receiver?.process.after(delayUs, () => {
      if (this.isCut(from, to) || this.#isBroken(from, to)) return;
      trace.number(way);
      trace.bytes(frame);
      receiver.handler?.onFrame(from, frame);
    });
  }

  /** Tells both ends, each after its own delay, whether they are connected. */
  #notifyLater(a: number, b: number): void {
    if (a === b) return;
    const maxDelayUs = this.#isConnected(a, b) ? MAX_RETURN_US : MAX_LOSS_US;
    this.world.loop.after(this.#random.nextInt(maxDelayUs), () => this.#notify(a, b));
    this.world.loop.after(this.#random.nextInt(maxDelayUs), () => this.#notify(b, a));
  }

  #notify(at: number, peer: number): void {
    const end = this.ends.get(at);
    const there = this.ends.get(peer);
    if (end === undefined) return;
    const isUp = this.#isConnected(at, peer) && !(at < peer && this.#isBroken(at, peer));
    const generation = isUp ? there?.generation : undefined;
    end.process.after(0, () => end.hearOf(peer, generation));
  }

  #isBroken(from: number, to: number): boolean {
    return this.#breaks.values().some(({ way }) => way === wayOf(from, to));
  }

  #isConnected(a: number, b: number): boolean {
    if (!this.ends.has(a) || !this.ends.has(b)) return false;
    const isOpen = (way: number): boolean => (this.#cuts.get(way) ?? 0) === 0;
    return isOpen(wayOf(a, b)) && isOpen(wayOf(b, a));
  }

  #breakStreams(isBroken: (stream: SimStream) => boolean): void {
    for (const stream of this.streams) if (isBroken(stream)) stream.abort();
  }
}

function wayOf(from: number, to: number): number {
  return from * 1024 + to;
}
