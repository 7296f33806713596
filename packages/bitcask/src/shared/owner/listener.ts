import type { Socket } from "node:net";
import { type Clock, randomHex, SystemRandom } from "@titan/platform";
import { writeFailure } from "../../model/system/io-errors.js";
import { Channel } from "../wire/channel.js";
import { listenAt } from "../wire/endpoint.js";
import { greetAsBusy } from "../wire/handshake.js";

/**
 * The limit on *strangers*: connections that have not completed the handshake. The oldest is dropped.
 */
const MAX_STRANGERS = 256;
const HANDSHAKE_MS = 30_000;

/**
 * The socket on which the process that has a shared store open accepts the other processes. It listens
 * for as long as this process holds the store's lock.
 */
export class Listener {
  readonly id = randomHex(new SystemRandom(), 16);
  readonly #clock: Clock;
  readonly #channels = new Set<Channel>();
  readonly #strangers = new Map<Channel, () => void>();
  #stop: (() => void) | undefined;
  /**
   * Accepts a connection, or returns false to refuse it. It is unset while the store is being
   * opened or closed.
   */
  onChannel: ((channel: Channel) => boolean) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async start(directory: string, heldPath: string): Promise<void> {
    const isCrowded = (): boolean => this.#strangers.size >= MAX_STRANGERS;
    try {
      this.#stop = await listenAt(directory, heldPath, this.id, this.#accept.bind(this), isCrowded);
    } catch (error) {
      throw writeFailure(error, "listen for other processes in", directory);
    }
  }

  /** Cancels the handshake timeout of a connection, which then no longer counts as a stranger. */
  admit(channel: Channel): void {
    this.#strangers.get(channel)?.();
    this.#strangers.delete(channel);
  }

  stop(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  closeConnections(): void {
    for (const channel of this.#channels) channel.close();
  }

  #accept(socket: Socket): void {
    const [oldest] = this.#strangers.keys();
    if (oldest !== undefined && this.#strangers.size >= MAX_STRANGERS) {
      this.admit(oldest);
      oldest.close();
    }
    const channel = new Channel(socket, false);
    this.#channels.add(channel);
    this.#strangers.set(
      channel,
      this.#clock.schedule(HANDSHAKE_MS, () => channel.close()),
    );
    socket.on("close", () => {
      this.admit(channel);
      this.#channels.delete(channel);
    });
    if (this.onChannel?.(channel) !== true) greetAsBusy(channel);
  }
}
