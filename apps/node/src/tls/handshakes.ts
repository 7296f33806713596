/** Tells TLS from plaintext by a connection's first byte, and performs the server's handshake. */
import type { Socket } from "node:net";
import { createServer, type SecureContextOptions, type Server } from "node:tls";

/** The content type of a TLS handshake record (RFC 8446, 5.1). */
const HANDSHAKE_RECORD = 0x16;

export class Handshakes {
  /** It never listens; connections are handed to it. */
  readonly #server: Server;
  readonly #waiting = new Map<string, (socket: Socket) => void>();

  constructor(
    options: SecureContextOptions,
    protocol: { readonly alpn: string; readonly requestCert: boolean },
    onFailure: (reason: string) => void,
  ) {
    // Certificates are judged after the handshake, when the other end can be told what is wrong.
    const { alpn, requestCert } = protocol;
    this.#server = createServer(
      { ...options, ALPNProtocols: [alpn], requestCert, rejectUnauthorized: false },
      (socket) => {
        socket.on("error", () => socket.destroy());
        const onReady = this.#waiting.get(keyOf(socket));
        if (onReady === undefined) socket.destroy();
        else onReady(socket);
      },
    );
    this.#server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      socket.destroy();
      if (error.code !== "ECONNRESET") onFailure(`TLS failed: ${error.code ?? error.message}`);
    });
  }

  /** Applies to new connections. */
  use(options: SecureContextOptions): void {
    this.#server.setSecureContext(options);
  }

  /**
   * Calls `onReady` with a TLS socket, or with `raw`, paused, if that is plaintext. If the
   * handshake fails, `raw` is closed instead. The caller limits how long it may take.
   */
  accept(raw: Socket, onReady: (socket: Socket) => void): void {
    raw.on("error", () => raw.destroy());
    raw.once("data", (first: Buffer) => {
      raw.pause();
      raw.unshift(first);
      if (first[0] !== HANDSHAKE_RECORD) {
        onReady(raw);
        return;
      }
      const key = keyOf(raw);
      this.#waiting.set(key, onReady);
      raw.once("close", () => this.#waiting.delete(key));
      this.#server.emit("connection", raw);
    });
  }
}

function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
