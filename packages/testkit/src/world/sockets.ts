/** Stands in for `node:net`, as far as Titan uses it. The kernel's buffers are never full. */
import { EventEmitter } from "node:events";
import { type AddressInfo, isIP, isIPv4, isIPv6 } from "node:net";
import type { Endpoint } from "./network.js";
import { currentProcess } from "./world.js";

interface Address {
  readonly host: string;
  readonly port: number;
}

class Socket extends EventEmitter {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly writableLength = 0;
  closed = false;
  destroyed = false;
  readonly #endpoint: Endpoint;
  /** `undefined` stands for the end of the connection. */
  readonly #unread: (Buffer | undefined)[] = [];
  #isPaused = false;

  constructor(endpoint: Endpoint) {
    super();
    this.#endpoint = endpoint;
    this.remoteAddress = endpoint.remoteHost;
    this.remotePort = endpoint.remotePort;
    const take = (chunk?: Buffer): void => {
      this.#unread.push(chunk);
      this.#flow();
    };
    let isConnecting = endpoint.peer === undefined;
    endpoint.onOpen = () => {
      isConnecting = false;
      this.emit("connect");
    };
    endpoint.onMessage = take;
    endpoint.onClose = () => {
      const code = endpoint.peer === undefined ? "ECONNREFUSED" : "ECONNRESET";
      if (isConnecting) this.emit("error", systemError(code));
      take();
    };
  }

  write(chunk: Uint8Array, onWritten?: () => void): boolean {
    this.#endpoint.process.machine.world.traceBytes(chunk);
    this.#endpoint.send(Buffer.from(chunk));
    if (onWritten !== undefined) process.nextTick(onWritten);
    return true;
  }

  end(chunk?: Uint8Array): void {
    if (chunk !== undefined) this.write(chunk);
    this.destroy();
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#endpoint.close();
    this.#endpoint.process.post(() => {
      this.closed = true;
      this.emit("close");
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) process.nextTick(() => this.#flow());
  }

  cork(): void {}

  uncork(): void {}

  #flow(): void {
    while (!this.#isPaused && !this.destroyed && this.#unread.length > 0) {
      const chunk = this.#unread.shift();
      if (chunk === undefined) this.destroy();
      else this.emit("data", chunk);
    }
  }
}

class Server extends EventEmitter {
  readonly #process = currentProcess();
  #address: AddressInfo | null = null;
  #sockets = 0;

  listen({ host, port }: Address, onListening: () => void): void {
    if (this.#process.listeners.has(port)) {
      process.nextTick(() => this.emit("error", systemError("EADDRINUSE")));
      return;
    }
    this.#address = { address: host, port, family: "IPv4" };
    this.#process.listeners.set(port, (endpoint) => {
      this.#sockets += 1;
      const socket = new Socket(endpoint).once("close", () => {
        this.#sockets -= 1;
        this.#endIfDrained();
      });
      this.emit("connection", socket);
    });
    this.#process.post(onListening);
  }

  address(): AddressInfo | null {
    return this.#address;
  }

  close(onClosed: () => void): void {
    if (this.#address !== null) this.#process.listeners.delete(this.#address.port);
    this.#address = null;
    this.once("close", onClosed);
    this.#endIfDrained();
  }

  #endIfDrained(): void {
    if (this.#address === null && this.#sockets === 0) process.nextTick(() => this.emit("close"));
  }
}

function connect(options: Address & { readonly timeout?: number }, onConnect?: () => void): Socket {
  const owner = currentProcess();
  const { host, port, timeout } = options;
  const socket = new Socket(owner.machine.world.network.connect(owner, host, port));
  if (onConnect !== undefined) socket.once("connect", onConnect);
  if (timeout !== undefined) {
    const cancel = owner.schedule(timeout, () => socket.emit("timeout"));
    socket.once("close", cancel);
  }
  return socket;
}

function createServer(...args: readonly unknown[]): Server {
  return new Server().on("connection", args.at(-1) as (socket: Socket) => void);
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export const net: object = {
  connect,
  createConnection: connect,
  createServer,
  isIP,
  isIPv4,
  isIPv6,
};
