/** Limits the number and lifetime of connections that are silent, in a handshake or refused. */
import type { Socket } from "node:net";
import type { Clock } from "@titan/bitcask";

export const MAX_NEW_CONNECTIONS = 1024;
export const NEW_CONNECTION_MS = 10_000;

interface Entry {
  readonly cancelTimer: () => void;
  accepted?: Socket;
}

export class NewConnections {
  readonly #clock: Pick<Clock, "schedule">;
  /** By TCP socket, the oldest first. */
  readonly #entries = new Map<Socket, Entry>();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  /** The oldest one makes room, so that idle connections cannot lock out a real client. */
  add(raw: Socket): void {
    const cancelTimer = this.#clock.schedule(NEW_CONNECTION_MS, () => this.#settle(raw));
    this.#entries.set(raw, { cancelTimer });
    raw.once("close", () => this.#settle(raw));
    if (this.#entries.size <= MAX_NEW_CONNECTIONS) return;
    const [oldest = raw] = this.#entries.keys();
    this.#settle(oldest);
  }

  /** Lets `raw` stay, provided that something arrives on `socket` in time. */
  accept(raw: Socket, socket: Socket): void {
    const entry = this.#entries.get(raw);
    if (entry !== undefined) entry.accepted = socket;
  }

  /** Closes all that are not being served. */
  close(): void {
    for (const raw of this.#entries.keys()) this.#settle(raw);
  }

  #settle(raw: Socket): void {
    const entry = this.#entries.get(raw);
    if (entry === undefined) return;
    this.#entries.delete(raw);
    entry.cancelTimer();
    if ((entry.accepted?.bytesRead ?? 0) === 0) raw.destroy();
  }
}
