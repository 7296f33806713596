/**
 * Servers that are not Titan nodes, and a proxy that can go silent, for tests of connection
 * failures.
 */
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, type Server, type Socket } from "node:net";

/** A server that is no node. */
export interface Stranger {
  readonly endpoint: string;
  close(): Promise<void>;
}

/** A TCP server that accepts and never answers. */
export async function openBlackhole(): Promise<Stranger> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => sockets.delete(socket));
  });
  const port = await listen(server);
  return {
    endpoint: `127.0.0.1:${port}`,
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/** A server that speaks HTTP/1.1 and nothing else, as something on the wrong port may. */
export async function openHttpServer(): Promise<Stranger> {
  const server = createHttpServer();
  const port = await listen(server);
  return {
    endpoint: `127.0.0.1:${port}`,
    async close() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/** A TCP proxy that can go silent. Data that is sent meanwhile is lost. */
export interface Proxy {
  readonly endpoint: string;
  /** Stops forwarding data, on existing and new connections. */
  freeze(): void;
  /** Forwards new connections again. Earlier ones stay dead. */
  thaw(): void;
  close(): Promise<void>;
}

export async function openProxy(toPort: number): Promise<Proxy> {
  const sockets = new Set<Socket>();
  let frozen = false;
  const keep = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on("error", () => {}).on("close", () => sockets.delete(socket));
  };
  const server = createServer((near) => {
    keep(near);
    if (frozen) return;
    const far = keep(connect(toPort, "127.0.0.1"));
    near.pipe(far);
    far.pipe(near);
  });
  const port = await listen(server);
  return {
    endpoint: `127.0.0.1:${port}`,
    freeze() {
      frozen = true;
      for (const socket of sockets) socket.unpipe().pause();
    },
    thaw() {
      frozen = false;
    },
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function listen(server: Server): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const address = server.address();
      if (address === null || typeof address === "string") reject(new Error("no port"));
      else resolve(address.port);
    });
  });
}
