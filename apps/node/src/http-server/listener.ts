/** The listener of the monitoring port, the console and the HTTP API, with its connection limit. */

import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import type { AddressInfo, Server, Socket } from "node:net";
import { reasonOf } from "@titan/platform";
import { clientConnections } from "../model/client-connections.js";
import type { Logger } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import { hostOf, splitAddress } from "../model/settings/host-port.js";

interface Connection {
  readonly socket: Socket;
  /** Whether it must not be closed to make room. */
  readonly isServing?: boolean;
}

interface ListenerOptions {
  /** The setting that has the port's address. */
  readonly flag: string;
  /** What the log calls one of its connections. */
  readonly label: string;
  readonly maxConnections: number;
  /** How many connections this port may accept beyond the process's limit on client connections. */
  readonly reservedConnections?: number;
  readonly logger: Logger;
}

export class HttpListener<Open extends Connection = Connection> {
  readonly server: Server;
  /** The open connections. The first is the first to be evicted. */
  readonly connections = new Map<Socket | string, Open>();
  readonly #options: ListenerOptions;

  constructor(server: Server, options: ListenerOptions) {
    this.server = server;
    this.#options = options;
  }

  /** @returns `HOST:PORT` with the actual port @throws NodeError `NODE_ADDRESS` */
  async listen(address: string): Promise<string> {
    const { flag, label, logger, reservedConnections: extra } = this.#options;
    const admission = { extra, makeRoom: () => this.#closeOldestIdle() };
    this.server.on("connection", (socket: Socket) => clientConnections.admit(socket, admission));
    const { host, port } = splitAddress(address);
    await once(this.server.listen(port, hostOf(address)), "listening").catch((cause: unknown) => {
      const message = `cannot listen on ${address}: ${reasonOf(cause)}. Choose another ${flag}`;
      throw new NodeError("NODE_ADDRESS", message, { cause });
    });
    this.server.on("error", (error) => logger.warn({ error }, `${label} was lost`));
    return `${host}:${(this.server.address() as AddressInfo).port}`;
  }

  /** Tracks a connection until it closes. @returns false if its key is taken or there is no room */
  admit(connection: Open, key: Socket | string = connection.socket): boolean {
    if (this.connections.has(key)) return false;
    const isFull = this.connections.size >= this.#options.maxConnections;
    if (isFull && !this.#closeOldestIdle()) return false;
    this.connections.set(key, connection);
    connection.socket.once("close", () => {
      if (this.connections.get(key) === connection) this.connections.delete(key);
    });
    return true;
  }

  /** Marks a connection as recently used, so that it is evicted last. */
  touch(key: string): void {
    const open = this.connections.get(key);
    if (open !== undefined && this.connections.delete(key)) this.connections.set(key, open);
  }

  /** Cuts off all connections. Idempotent. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.server.close(() => resolve());
      for (const { socket } of this.connections.values()) socket.destroy();
    });
  }

  /**
   * Evicts the oldest connection that is not serving a request, so idle ones cannot lock clients out.
   */
  #closeOldestIdle(): boolean {
    for (const [key, { socket, isServing }] of this.connections) {
      if (isServing === true) continue;
      this.connections.delete(key);
      socket.destroy();
      return true;
    }
    return false;
  }
}

/**
 * After its last response, Node closes a socket in both directions. A client that is still sending
 * then gets a reset, and loses the response. This closes only the sending direction (RFC 9112,
 * section 9.6), so the caller must limit how long the client keeps the other one open.
 */
export function closeInStages(socket: Socket): void {
  socket.destroySoon = () => void socket.end();
}

export function hasBody({ headers }: IncomingMessage): boolean {
  return "transfer-encoding" in headers || Number(headers["content-length"]) > 0;
}
