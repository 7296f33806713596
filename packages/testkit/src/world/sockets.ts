/** Stands in for `node:net`, as far as Titan uses it. The kernel's buffers are never full. */
import { EventEmitter } from "node:events";
import { type AddressInfo, isIP, isIPv4, isIPv6 } from "node:net";
import type { Endpoint } from "./network.js";
import { currentProcess } from "./world.js";

interface Address {
  readonly host: string;
  readonly port: number;
}

export class Socket extends EventEmitter {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly writableLength = 0;
  bytesRead = 0;
  connecting: boolean;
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
      // The frames of gRPC are objects.
      if (chunk !== undefined) this.bytesRead += chunk.length ?? 1;
      this.#unread.push(chunk);
      this.#flow();
    };
    this.connecting = endpoint.peer === undefined;
    endpoint.onOpen = () => {
      this.connecting = false;
      this.emit("connect");
    };
    endpoint.onMessage = take;
    endpoint.onClose = () => {
      const code = endpoint.peer === undefined ? "ECONNREFUSED" : "ECONNRESET";
      if (this.connecting) this.emit("error", systemError(code));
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

  unshift(chunk: Buffer): void {
    this.#unread.unshift(chunk);
  }

  /** Gives the connection, with what is unread, to the stand-in for gRPC. Its end closes the socket. */
  handOver(serve: (endpoint: Endpoint) => void): void {
    const endpoint = this.#endpoint;
    const close = endpoint.close.bind(endpoint);
    endpoint.close = () => {
      endpoint.close = close;
      this.destroy();
    };
    serve(endpoint);
    for (const message of this.#unread.splice(0)) {
      if (message === undefined) endpoint.onClose?.();
      else endpoint.onMessage?.(message as never);
    }
  }

  setNoDelay(): this {
    return this;
  }

  ref(): void {}

  unref(): void {}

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

  listen({ host, port }: Address, onListening?: () => void): this {
    if (this.#process.listeners.has(port)) {
      process.nextTick(() => this.emit("error", systemError("EADDRINUSE")));
      return this;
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
    if (onListening !== undefined) this.once("listening", onListening);
    this.#process.post(() => this.emit("listening"));
    return this;
  }

  address(): AddressInfo | null {
    return this.#address;
  }

  close(onClosed?: () => void): this {
    if (this.#address !== null) this.#process.listeners.delete(this.#address.port);
    this.#address = null;
    if (onClosed !== undefined) this.once("close", onClosed);
    this.#endIfDrained();
    return this;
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
