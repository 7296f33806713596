/**
 * A TCP proxy that blocks, delays and resets connections. It runs in userspace, so it needs no
 * privileges.
 *
 * When a real network drops all packets, neither end is notified. So a blocked direction holds its
 * bytes, up to the size of the socket buffers, and delivers them once it is healed, as TCP would by
 * retransmitting. In contrast, `sever` resets the connection, which both ends notice at once.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** "forth" is from the connecting side to the server, and "back" is the reverse. */
export type Direction = "forth" | "back";

/** The network conditions of one direction of one connection. */
export interface Weather {
  /** Whether all traffic is held back, without either end being notified. */
  readonly isBlocked: boolean;
  /** How long bytes take, in milliseconds. They stay in order. */
  readonly delayMs: number;
}

export const FAIR: Weather = { isBlocked: false, delayMs: 0 };

/** A connection through the proxy. `dialler` is the result of `identify` for its first bytes. */
export interface ProxiedConnection {
  readonly dialler: string | undefined;
}

export interface TcpProxyOptions {
  /** Where the server listens, `host:port`. */
  readonly target: string;
  /** The IPv4 address that the proxy listens at. @default "127.0.0.1" */
  readonly host?: string;
  /**
   * Returns the conditions of one direction of a connection. It is called again after
   * {@link TcpProxy.changed}.
   */
  readonly weather?: (connection: ProxiedConnection, direction: Direction) => Weather;
  /**
   * Identifies the connecting side from its first bytes. It returns undefined if it needs more bytes,
   * and "" if they do not identify anyone.
   */
  readonly identify?: (bytes: Buffer) => string | undefined;
}

/** Beyond this many delayed bytes in one direction, the sender has to wait. */
const MAX_DELAYED_BYTES = 8 * 1024 * 1024;

export class TcpProxy {
  readonly #options: TcpProxyOptions;
  readonly #server: Server;
  readonly #links = new Set<Link>();
  #closedBytes = 0;

  /** Listens on a free port. */
  static async listen(options: TcpProxyOptions): Promise<TcpProxy> {
    // Half-open ends are passed on as such.
    const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true });
    server.listen(0, options.host ?? "127.0.0.1");
    await once(server, "listening");
    return new TcpProxy(options, server);
  }

  private constructor(options: TcpProxyOptions, server: Server) {
    this.#options = options;
    this.#server = server;
    server.on("connection", (socket) => this.#onConnection(socket));
  }

  /** What to dial instead of the target. */
  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `${address}:${port}`;
  }

  /** Connections that are open now. */
  get connectionCount(): number {
    return this.#links.size;
  }

  /** How much has been passed to the server. */
  get deliveredBytes(): number {
    return [...this.#links].reduce((sum, link) => sum + link.deliveredBytes, this.#closedBytes);
  }

  /**
   * Applies new network conditions. Call it whenever the `weather` option would give another result.
   */
  changed(): void {
    for (const link of this.#links) link.update();
  }

  /** Resets connections that are open now. */
  sever(): void {
    for (const link of this.#links) link.destroy();
  }

  async close(): Promise<void> {
    this.sever();
    if (!this.#server.listening) return;
    this.#server.close();
    await once(this.#server, "close");
  }

  #onConnection(socket: Socket): void {
    const link = new Link(socket, this.#options, () => {
      if (this.#links.delete(link)) this.#closedBytes += link.deliveredBytes;
    });
    this.#links.add(link);
  }
}

/** Both directions of a connection. */
class Link implements ProxiedConnection {
  readonly #near: Socket;
  readonly #far: Socket;
  readonly #options: TcpProxyOptions;
  readonly #flows: readonly Flow[];
  readonly #onClosed: () => void;
  dialler: string | undefined;
  #head: Buffer | undefined = Buffer.alloc(0);

  constructor(near: Socket, options: TcpProxyOptions, onClosed: () => void) {
    const separator = options.target.lastIndexOf(":");
    const [host, port] = [options.target.slice(0, separator), options.target.slice(separator + 1)];
    this.#near = near;
    this.#far = connect({ host, port: Number(port), noDelay: true, allowHalfOpen: true });
    this.#options = options;
    this.#onClosed = onClosed;
    const weather = (direction: Direction) => () => options.weather?.(this, direction) ?? FAIR;
    this.#flows = [
      new Flow(this.#near, this.#far, weather("forth")),
      new Flow(this.#far, this.#near, weather("back")),
    ];
    for (const socket of [this.#near, this.#far]) {
      // When one socket fails or closes, close the other too.
      socket.on("error", () => this.destroy());
      socket.once("close", () => this.destroy());
    }
    if (options.identify === undefined) this.#begin();
    else this.#near.on("readable", this.#onHead);
  }

  get deliveredBytes(): number {
    return this.#far.bytesWritten;
  }

  /** Looks at the first bytes, and puts them back. */
  readonly #onHead = (): void => {
    const chunk = this.#near.read() as Buffer | null;
    if (chunk === null || this.#head === undefined) return;
    this.#head = Buffer.concat([this.#head, chunk]);
    const dialler = this.#options.identify?.(this.#head);
    if (dialler === undefined) return;
    this.dialler = dialler;
    this.#near.off("readable", this.#onHead);
    this.#near.unshift(this.#head);
    this.#head = undefined;
    this.#begin();
  };

  #begin(): void {
    for (const flow of this.#flows) flow.begin();
  }

  update(): void {
    for (const flow of this.#flows) flow.update();
  }

  destroy(): void {
    this.#onClosed();
    for (const flow of this.#flows) flow.stop();
    for (const socket of [this.#near, this.#far]) {
      if (!socket.destroyed) socket.resetAndDestroy();
    }
  }
}

/** One direction of a connection. */
class Flow {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #weather: () => Weather;
  readonly #delayed: { readonly dueMs: number; readonly chunk: Buffer | "end" }[] = [];
  #delayedBytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #isBegun = false;
  #isStopped = false;

  constructor(from: Socket, to: Socket, weather: () => Weather) {
    this.#from = from;
    this.#to = to;
    this.#weather = weather;
  }

  begin(): void {
    this.#isBegun = true;
    this.#from.on("data", (chunk: Buffer) => this.#onChunk(chunk));
    this.#from.once("end", () => this.#onChunk("end"));
    this.#to.on("drain", () => this.update());
    this.update();
  }

  /** Forwards data, and pauses or resumes reading, according to the current network conditions. */
  update(): void {
    if (!this.#isBegun || this.#isStopped) return;
    const { isBlocked } = this.#weather();
    if (!isBlocked) this.#pass();
    const isFull = this.#to.writableNeedDrain || this.#delayedBytes >= MAX_DELAYED_BYTES;
    if (isBlocked || isFull) this.#from.pause();
    else this.#from.resume();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #onChunk(chunk: Buffer | "end"): void {
    const { delayMs } = this.#weather();
    this.#delayed.push({ dueMs: performance.now() + delayMs, chunk });
    this.#delayedBytes += chunk.length;
    this.update();
  }

  #pass(): void {
    clearTimeout(this.#timer);
    for (let [first] = this.#delayed; first !== undefined; [first] = this.#delayed) {
      const waitMs = first.dueMs - performance.now();
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.update(), Math.ceil(waitMs));
        return;
      }
      this.#delayed.shift();
      this.#delayedBytes -= first.chunk.length;
      if (first.chunk === "end") this.#to.end();
      else this.#to.write(first.chunk);
    }
  }
}
