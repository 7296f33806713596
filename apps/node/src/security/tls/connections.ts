/** Manages the connections to a TLS port: handshakes, limits and revalidation. */

import type { Socket } from "node:net";
import {
  createServer,
  type DetailedPeerCertificate,
  type SecureContextOptions,
  type Server,
  TLSSocket,
} from "node:tls";
import type { Clock } from "@titan/platform";
import { DIRECT_PROTOCOL } from "@titan/platform/direct-frames";
import { allowPartialTrustChain } from "../../model/node-internals.js";
import type { TlsSettings } from "../../model/settings/tls-settings.js";
import { type ClientCertificate, identify, nodeProblem } from "./certificates.js";

export interface ConnectionVerdict {
  readonly isPlaintext: boolean;
  /** It is set only for a verified certificate. */
  readonly certificate?: ClientCertificate | undefined;
  /** Why the connection is refused, if it is. */
  readonly refusal?: string | undefined;
  /** Why the connection may not act as a node, if it may not. */
  readonly nodeRefusal?: string | undefined;
}

const PLAINTEXT =
  "this port requires TLS, but the connection is plaintext: use an https:// endpoint or " +
  "--tls-ca-file (SDK: tls.caFile); a node needs a certificate and --tls-mode prefer or require";
const MISSING =
  "a TLS client certificate is required: give --tls-cert-file and --tls-key-file " +
  "(SDK: tls.certFile and tls.keyFile)";
const UNTRUSTED =
  "is not signed by a CA in the server's --tls-ca-file: get one from such a CA, " +
  "and send any intermediate certificates with it";
const INVALID: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "has expired: renew it or its CA",
  CERT_NOT_YET_VALID: "is not valid yet: compare the clocks of the server and the issuer",
  DEPTH_ZERO_SELF_SIGNED_CERT: "is self-signed: get one from a CA in the server's --tls-ca-file",
  INVALID_PURPOSE:
    "is not meant for clients: get one with the key usage clientAuth, from a CA that allows it",
};

/** Decides whether a connection is served, as a client's or as a node's. */
export function checkConnection(socket: Socket, settings: TlsSettings): ConnectionVerdict {
  const { tlsMode = "require", tlsCaFile, tlsNodeNames } = settings;
  if (!(socket instanceof TLSSocket)) {
    const refusal = tlsMode === "require" ? PLAINTEXT : undefined;
    return { isPlaintext: true, refusal, nodeRefusal: refusal };
  }
  const usual = tlsCaFile === undefined ? "NoClientCert" : "VerifyClientCertIfGiven";
  const policy = settings.tlsClientAuth ?? usual;
  const shown = socket.getPeerCertificate();
  if (shown?.raw === undefined) {
    const refusal = policy.startsWith("Require") ? MISSING : undefined;
    return { isPlaintext: false, refusal, nodeRefusal: `only nodes may do this, and ${MISSING}` };
  }
  if (!socket.authorized) {
    const code = String(socket.authorizationError);
    const nodeRefusal = `the TLS client certificate ${INVALID[code] ?? UNTRUSTED} (${code})`;
    const refusal = policy.includes("Verify") ? nodeRefusal : undefined;
    return { isPlaintext: false, refusal, nodeRefusal };
  }
  const certificate = identify(shown, tlsNodeNames);
  if (certificate.isNode) return { isPlaintext: false, certificate };
  return {
    isPlaintext: false,
    certificate: policy === "NoClientCert" ? undefined : certificate,
    nodeRefusal: `the TLS client certificate ${nodeProblem(shown, tlsNodeNames)}`,
  };
}

/** The content type of a TLS handshake record (RFC 8446, 5.1). */
const HANDSHAKE_RECORD = 0x16;
/** For ports that offer several protocols, in order of preference. */
const PROTOCOL_LISTS: Readonly<Record<string, string[]>> = {
  grpc: [DIRECT_PROTOCOL, "h2"],
  "http/1.1": ["http/1.1", "http/1.0"],
  "any-http": ["h2", "http/1.1", "http/1.0"],
};

/** Tells TLS from plaintext by a connection's first byte, and performs the server's handshake. */
export class Handshakes {
  /** This server never listens. Connections are handed to it. */
  readonly #server: Server;
  readonly #waiting = new Map<string, (socket: Socket) => void>();

  constructor(
    options: SecureContextOptions,
    protocol: { readonly alpn: string; readonly requestCert: boolean },
    onFailure: (reason: string) => void,
  ) {
    // Certificates are checked after the handshake, so that the peer can receive the reason for a
    // refusal.
    const { alpn, requestCert } = protocol;
    const ALPNProtocols = PROTOCOL_LISTS[alpn] ?? [alpn];
    this.#server = createServer(
      { ALPNProtocols, requestCert, rejectUnauthorized: false },
      (socket) => {
        socket.on("error", () => socket.destroy());
        const onReady = this.#waiting.get(keyOf(socket));
        if (onReady === undefined) socket.destroy();
        else onReady(socket);
      },
    );
    this.use(options);
    this.#server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      socket.destroy();
      if (error.code !== "ECONNRESET") onFailure(`TLS failed: ${error.code ?? error.message}`);
    });
  }

  /** Sets the TLS options for new connections. */
  use(options: SecureContextOptions): void {
    this.#server.setSecureContext(options);
    if (options.allowPartialTrustChain === true) allowPartialTrustChain(this.#server);
  }

  /**
   * Calls `onReady` with a TLS socket, or with `raw`, paused, and its first byte if that is
   * plaintext. If the handshake fails, `raw` is closed instead. The caller limits how long it may take.
   */
  accept(raw: Socket, onReady: (socket: Socket, firstByte?: number) => void): void {
    raw.on("error", () => raw.destroy());
    raw.once("data", (first: Buffer) => {
      raw.pause();
      raw.unshift(first);
      if (first[0] !== HANDSHAKE_RECORD) {
        onReady(raw, first[0]);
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

export const MAX_NEW_CONNECTIONS = 1024;
export const NEW_CONNECTION_MS = 10_000;

interface NewConnection {
  readonly cancelTimer: () => void;
  accepted?: Socket;
}

/** Limits the number and lifetime of connections that are silent, in a handshake or refused. */
export class NewConnections {
  readonly #clock: Pick<Clock, "schedule">;
  /** The connections by TCP socket, the oldest first. */
  readonly #entries = new Map<Socket, NewConnection>();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  /**
   * Starts tracking a connection. At the limit, the oldest one is evicted, so that idle connections
   * cannot lock out a real client.
   */
  add(raw: Socket): void {
    const cancelTimer = this.#clock.schedule(NEW_CONNECTION_MS, () => this.#settle(raw));
    this.#entries.set(raw, { cancelTimer });
    raw.once("close", () => this.#settle(raw));
    if (this.#entries.size <= MAX_NEW_CONNECTIONS) return;
    const [oldest = raw] = this.#entries.keys();
    this.#settle(oldest);
  }

  /** Keeps `raw` open, provided that data arrives on `socket` before the time limit. */
  accept(raw: Socket, socket: Socket): void {
    const entry = this.#entries.get(raw);
    if (entry !== undefined) entry.accepted = socket;
  }

  /** Closes all connections that are not being served. */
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

interface VerifiedConnection {
  readonly generation: number;
  readonly untilMs: number;
  readonly drain: () => void;
}

/** Finds the open connections whose client certificate may no longer be valid. */
export class VerifiedConnections {
  readonly #wallMs: () => number;
  readonly #entries = new Set<VerifiedConnection>();
  #generation = 0;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  /** Changes whenever a CA is removed. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * @param generation the value of `generation` before the handshake, since a CA may have been
   *   removed during it
   */
  add(socket: TLSSocket, generation: number, drain: () => void): void {
    const entry = { generation, untilMs: this.endOf(socket.getPeerCertificate(true)), drain };
    this.#entries.add(entry);
    socket.once("close", () => this.#entries.delete(entry));
  }

  /**
   * Marks all connections as outdated, since only a new handshake shows which ones relied on the
   * removed CA.
   */
  noteRemovedAuthority(): void {
    this.#generation += 1;
  }

  drainOutdated(): void {
    const nowMs = this.#wallMs();
    for (const entry of this.#entries) {
      if (entry.generation === this.#generation && nowMs <= entry.untilMs) continue;
      this.#entries.delete(entry);
      entry.drain();
    }
  }

  /** When a certificate that has just been verified, or one of its issuers, expires. */
  endOf(leaf: DetailedPeerCertificate): number {
    const chain = new Set([leaf]);
    for (const { issuerCertificate } of chain) chain.add(issuerCertificate ?? leaf);
    // An issuer that has expired already cannot be one that the handshake relied on.
    const nowMs = this.#wallMs();
    const ends = [...chain].map((one) => Date.parse(one.valid_to)).filter((end) => end >= nowMs);
    return Math.min(Date.parse(leaf.valid_to), ...ends);
  }
}
