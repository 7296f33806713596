/**
 * Manages a node's TLS: it keeps the current certificates, and applies them to incoming and
 * outgoing connections.
 */

import { setMaxListeners } from "node:events";
import { readFile } from "node:fs/promises";
import type { Server, Socket } from "node:net";
import { addAbortSignal } from "node:stream";
import {
  checkServerIdentity,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type SecureContext,
  TLSSocket,
} from "node:tls";
import { type Clock, reasonOf } from "@titan/platform";
import { explainHandshake, serverNameIndication } from "@titan/platform/tls";
import type { TcpSecurity } from "@titan/raft/transport";
import type { Logger } from "../../model/logger.js";
import { NodeError } from "../../model/node-error.js";
import { hostOf } from "../../model/settings/host-port.js";
import { type TlsSettings, usesTls } from "../../model/settings/tls-settings.js";
import {
  type CertificatePorts,
  type Certificates,
  type ClientCertificate,
  hostProblem,
  loadCertificates,
  nodeProblem,
} from "./certificates.js";
import {
  type ConnectionVerdict,
  checkConnection,
  Handshakes,
  NewConnections,
  VerifiedConnections,
} from "./connections.js";

export interface NodeTlsDeps {
  readonly clock: Pick<Clock, "schedule" | "monotonicMs">;
  readonly logger: Logger;
  /** @default the machine's real files and clock, even if the node's data is in memory */
  readonly files?: CertificatePorts;
}

interface TlsStats {
  readonly certificateExpiresAtMs: number;
  /** When the CA chain of the node's certificate expires. */
  readonly caExpiresAtMs: number | undefined;
  readonly isReloadFailing: boolean;
  readonly refusedConnections: number;
}

interface DialOptions {
  readonly secureContext: SecureContext;
  readonly servername: string;
  readonly rejectUnauthorized: true;
  readonly checkServerIdentity: (host: string, shown: PeerCertificate) => Error | undefined;
}

/** The Raft connections that this node has opened to one host. */
interface DialledHost {
  readonly closer: AbortController;
  /** The earliest expiry of the certificates that the host has shown. */
  untilMs: number;
}

/**
 * The interval at which the files are polled. Unlike `fs.watch`, polling also works with swapped
 * symbolic links and network file systems.
 */
const RELOAD_MS = 1_000;
/** How long calls may continue over a connection whose certificate needs a new check. */
export const DRAIN_MS = 30_000;
const REFUSAL_LOG_MS = 10_000;
const DAY_MS = 86_400_000;
const EXPIRY_WARNING_MS = 14 * DAY_MS;

/**
 * @returns undefined when TLS is off
 * @throws NodeError `NODE_CONFIG_INVALID`
 */
export async function openTls(
  settings: TlsSettings,
  deps: NodeTlsDeps,
): Promise<NodeTls | undefined> {
  if (!usesTls(settings)) return undefined;
  const { files = { readFile, wallMs: Date.now } } = deps;
  try {
    return new NodeTls(settings, await loadCertificates(settings, files), { ...deps, files });
  } catch (cause) {
    throw new NodeError("NODE_CONFIG_INVALID", reasonOf(cause), { cause });
  }
}

export class NodeTls {
  readonly mode: "allow" | "prefer" | "require";
  /** The open connections of the gRPC port and the console, by the `peer` of their calls. */
  readonly grpcConnections = new Map<string, ConnectionVerdict>();
  readonly #settings: TlsSettings;
  readonly #deps: Required<NodeTlsDeps>;
  readonly #handshakes: Handshakes[] = [];
  readonly #warnedAtMs = new Map<string, number>();
  readonly #verified: VerifiedConnections;
  /** Closes the incoming connections of the Raft port, including those in a handshake. */
  #raftConnections = connectionCloser();
  readonly #dialledHosts = new Map<string, DialledHost>();
  #current: Certificates;
  #hosts: readonly string[] = [];
  #reloading: Promise<void> | undefined;
  #reloadProblem: string | undefined;
  #refusedConnections = 0;
  /** Cancels the next reload. It is undefined after `close`. */
  #cancelReload: (() => void) | undefined;

  constructor(settings: TlsSettings, certificates: Certificates, deps: Required<NodeTlsDeps>) {
    this.mode = settings.tlsMode ?? "require";
    this.#settings = settings;
    this.#current = certificates;
    this.#deps = deps;
    this.#verified = new VerifiedConnections(deps.files.wallMs);
    this.#reloadLater();
    if (this.mode === "require") return;
    const message = "plaintext is still accepted from anyone: finish with --tls-mode require";
    deps.logger.warn({ tlsMode: this.mode }, message);
  }

  /**
   * Checks that other nodes will accept this one at its advertised addresses.
   * @throws NodeError `NODE_CONFIG_INVALID`, unless the node is alone
   */
  checkAdvertised(addresses: readonly string[], isAlone: boolean): void {
    this.#hosts = addresses.map((address) => this.#settings.tlsServerName ?? hostOf(address));
    const problem = this.#peerProblem(this.#current);
    if (problem === undefined) return;
    if (!isAlone) throw new NodeError("NODE_CONFIG_INVALID", problem);
    this.#deps.logger.warn({ problem }, "no other node can join this one with these TLS files");
  }

  /** The verified certificate behind a gRPC call. @param peer from the call's context */
  clientCertificateOf(peer: string): ClientCertificate | undefined {
    return this.grpcConnections.get(peer)?.certificate;
  }

  /**
   * Returns why a request to a server set up by {@link NodeTls.secureHttp} must be refused, if it
   * must, and counts the refusal.
   */
  refusalOf(socket: Socket): string | undefined {
    const { refusal } = checkConnection(socket, this.#settings);
    if (refusal !== undefined) this.noteRefusal(refusal, socket.remoteAddress);
    return refusal;
  }

  stats(): TlsStats {
    return {
      certificateExpiresAtMs: this.#current.expiresAtMs,
      caExpiresAtMs: this.#current.caExpiresAtMs,
      isReloadFailing: this.#reloadProblem !== undefined,
      refusedConnections: this.#refusedConnections,
    };
  }

  /** How to connect to another node; undefined for plaintext. */
  dialOptions(host: string): DialOptions | undefined {
    if (this.mode === "allow") return undefined;
    const { tlsServerName: name = host, tlsNodeNames } = this.#settings;
    return {
      secureContext: this.#current.context,
      servername: serverNameIndication(name),
      rejectUnauthorized: true,
      checkServerIdentity: (_sent, shown) => {
        const problem = nodeProblem(shown, tlsNodeNames);
        if (problem === undefined) return checkServerIdentity(name, shown);
        return new Error(`TLS failed: its certificate ${problem}`);
      },
    };
  }

  raftSecurity(): TcpSecurity {
    const handshakes = this.#handshakesFor("titan-raft", true);
    return {
      dialOptions: (host) => this.#raftDialOptions(host),
      explain: ({ message }) => explainDial(message),
      accept: (raw, onReady) =>
        handshakes.accept(addAbortSignal(this.#raftConnections.signal, raw), (socket) => {
          const { nodeRefusal } = checkConnection(socket, this.#settings);
          if (nodeRefusal !== undefined) this.#refusedConnections += 1;
          else if (socket instanceof TLSSocket)
            this.#verified.add(socket, this.#verified.generation, () => socket.destroy());
          onReady(socket, nodeRefusal);
        }),
    };
  }

  /** Makes a server of `node:http` speak TLS. Its handler must ask {@link NodeTls.refusalOf}. */
  secureHttp(server: Server, onConnection?: Parameters<NodeTls["gate"]>[1]): void {
    const listeners = server.listeners("connection") as ((socket: Socket) => void)[];
    const gate = this.gate("http/1.1", (socket, verdict) => {
      for (const listener of listeners) listener.call(server, socket);
      socket.resume();
      return onConnection?.(socket, verdict);
    });
    server.removeAllListeners("connection").on("connection", gate.accept);
    // Close the gate too, or the server would wait for silent connections that it does not know of.
    const close = server.close.bind(server);
    server.close = (callback) => {
      gate.close();
      return close(callback);
    };
  }

  /**
   * Returns the connection handler of a client port. Refused connections are passed to `serve` too,
   * so that it can tell them why, and are closed soon afterwards.
   * @param serve may return a function that drains the connection once its certificate needs a new
   *   check
   */
  gate(
    alpn: "grpc" | "http/1.1" | "any-http",
    serve: (
      socket: Socket,
      verdict: ConnectionVerdict,
      firstByte?: number,
    ) => (() => void) | undefined,
  ): { readonly accept: (raw: Socket) => void; readonly close: () => void } {
    // Nodes call the gRPC port too, so it asks for a certificate under every policy.
    const requestCert = alpn === "grpc" || this.#settings.tlsClientAuth !== "NoClientCert";
    const handshakes = this.#handshakesFor(alpn, requestCert);
    const connections = new NewConnections(this.#deps.clock);
    const accept = (raw: Socket): void => {
      connections.add(raw);
      const { generation } = this.#verified;
      handshakes.accept(raw, (socket, firstByte) => {
        const verdict = checkConnection(socket, this.#settings);
        if (verdict.refusal === undefined) connections.accept(raw, socket);
        const drain = serve(socket, verdict, firstByte);
        if (drain === undefined || !(socket instanceof TLSSocket)) return;
        this.#verified.add(socket, generation, () => {
          drain();
          const cancel = this.#deps.clock.schedule(DRAIN_MS, () => socket.destroy());
          socket.once("close", cancel);
        });
      });
    };
    return { accept, close: () => connections.close() };
  }

  /** Counts a refusal. Logging is rate-limited, since anyone can cause refusals. */
  noteRefusal(problem: string, address?: string): void {
    this.#refusedConnections += 1;
    this.#warnEvery(REFUSAL_LOG_MS, { problem, address }, "a connection was refused");
  }

  /** Reads the files now, unless a read is in progress. Problems are logged, not thrown. */
  reload(): Promise<void> {
    this.#reloading ??= this.#reload().finally(() => (this.#reloading = undefined));
    return this.#reloading;
  }

  /** Stops reading the files. Idempotent. */
  close(): void {
    this.#cancelReload?.();
    this.#cancelReload = undefined;
  }

  /** The transport keeps its sockets to itself, so they are closed by host, through a signal. */
  #raftDialOptions(host: string): (DialOptions & { readonly signal: AbortSignal }) | undefined {
    const options = this.dialOptions(host);
    if (options === undefined) return undefined;
    const dialled = this.#dialledHosts.getOrInsertComputed(host, () => ({
      closer: connectionCloser(),
      untilMs: Infinity,
    }));
    return {
      ...options,
      signal: dialled.closer.signal,
      checkServerIdentity: (sent, shown) => {
        const problem = options.checkServerIdentity(sent, shown);
        if (problem !== undefined) return problem;
        const endMs = this.#verified.endOf(shown as DetailedPeerCertificate);
        dialled.untilMs = Math.min(dialled.untilMs, endMs);
        return undefined;
      },
    };
  }

  #closeDialled(isOutdated: (dialled: DialledHost) => boolean): void {
    for (const [host, dialled] of this.#dialledHosts) {
      if (!isOutdated(dialled)) continue;
      this.#dialledHosts.delete(host);
      dialled.closer.abort();
    }
  }

  #handshakesFor(alpn: string, requestCert: boolean): Handshakes {
    const onFailure = (problem: string): void => this.noteRefusal(problem);
    const handshakes = new Handshakes(this.#current.options, { alpn, requestCert }, onFailure);
    this.#handshakes.push(handshakes);
    return handshakes;
  }

  #peerProblem({ peerProblem, own }: Certificates): string | undefined {
    const problem = peerProblem ?? hostProblem(own, this.#hosts);
    return problem && `--tls-cert-file ${this.#settings.tlsCertFile} ${problem}`;
  }

  #reloadLater(): void {
    this.#cancelReload?.();
    this.#cancelReload = this.#deps.clock.schedule(RELOAD_MS, () => void this.reload());
  }

  async #reload(): Promise<void> {
    const { logger, files } = this.#deps;
    try {
      const next = await loadCertificates(this.#settings, files, this.#current);
      if (next !== this.#current) this.#use(next);
      this.#reloadProblem = undefined;
    } catch (error) {
      const problem = reasonOf(error);
      if (problem !== this.#reloadProblem) {
        logger.warn({ problem }, "the TLS files cannot be used: the previous ones stay in use");
      }
      this.#reloadProblem = problem;
    }
    this.#verified.drainOutdated();
    this.#closeDialled(({ untilMs }) => untilMs < files.wallMs());
    const { expiresAtMs, caExpiresAtMs = expiresAtMs } = this.#current;
    const endMs = Math.min(expiresAtMs, caExpiresAtMs);
    if (endMs - files.wallMs() < EXPIRY_WARNING_MS) {
      const state = endMs < files.wallMs() ? "has expired" : "expires soon";
      const expires = new Date(endMs).toISOString();
      this.#warnEvery(DAY_MS, { expires }, `the TLS certificate or its CA ${state}: renew it`);
    }
    if (this.#cancelReload !== undefined) this.#reloadLater();
  }

  #use(next: Certificates): void {
    const problem = this.#peerProblem(next);
    const wasAccepted = this.#peerProblem(this.#current) === undefined;
    if (problem !== undefined && wasAccepted) throw new Error(problem);
    for (const handshakes of this.#handshakes) handshakes.use(next.options);
    if (this.#current.options.ca.some((ca) => !next.options.ca.includes(ca))) {
      this.#verified.noteRemovedAuthority();
      // The nodes connect again at once, unless their certificates relied on that CA.
      this.#closeDialled(() => true);
      this.#raftConnections.abort();
      this.#raftConnections = connectionCloser();
    }
    this.#current = next;
    const expires = new Date(next.expiresAtMs).toISOString();
    this.#deps.logger.info({ serial: next.own.serialNumber, expires }, "reloaded the TLS files");
  }

  #warnEvery(intervalMs: number, fields: object, message: string): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - (this.#warnedAtMs.get(message) ?? -Infinity) < intervalMs) return;
    this.#warnedAtMs.set(message, nowMs);
    this.#deps.logger.warn(fields, message);
  }
}

/** A controller whose signal any number of sockets may listen to. */
function connectionCloser(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Says what to do about a failed handshake with a node; undefined for other failures. */
export function explainDial(message: string): string | undefined {
  return message.startsWith("TLS failed") ? message : explainHandshake(message);
}
