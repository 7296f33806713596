/** A client's current token and certificates, which may be replaced while it runs. */

import "../../static/preload-grpc.cjs";
import { readFileSync } from "node:fs";
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type SecureContext,
} from "node:tls";
import {
  existingPart,
  reasonOf,
  reasonWithoutPath,
  throwIfAborted,
  unlessAborted,
} from "@titan/platform";
import { HIDDEN } from "@titan/platform/secrets";
import {
  checkTlsRuntime,
  type Pem,
  parseCertificates,
  parseKeyPair,
  pemText,
  serverNameIndication,
  TLS_PROTOCOL,
  trustOptions,
} from "@titan/platform/tls";
import { ChannelCredentials, type ChannelOptions } from "nice-grpc";
import {
  type ResolvedCredentials,
  type TlsOptions,
  toAuthorization,
} from "../model/credential-options.js";
import { RpcFailure } from "../model/ports.js";
import { STATUS } from "./failure-mapping.js";

export class Credentials {
  readonly #options: ResolvedCredentials;
  #authorization: string | undefined;
  #context: SecureContext | undefined;
  /** The text that `#context` was made from. */
  #loaded: string | undefined;
  #renewal: Promise<void> | undefined;

  /** @throws RangeError for a token, certificate or key that cannot be read or used, or an unsafe runtime */
  constructor(options: ResolvedCredentials) {
    this.#options = options;
    if (options.tls !== undefined && options.tls.insecureSkipVerify !== true) checkTlsRuntime();
    this.#loadCertificates();
    const { token } = options;
    if (typeof token !== "function") this.#loadToken(token);
  }

  /** The value of the `authorization` header. */
  get authorization(): string | undefined {
    return this.#authorization;
  }

  /**
   * The TLS context, or undefined without TLS. It is a new object whenever the certificates have
   * changed.
   */
  get context(): SecureContext | undefined {
    return this.#context;
  }

  /** Gets ready for a new connection. */
  async prepare(signal: AbortSignal): Promise<void> {
    const lacksToken = this.#options.token !== undefined && this.#authorization === undefined;
    if (lacksToken) await this.renew(signal);
    else this.#reloadCertificates();
  }

  /** How to open a channel, and a direct connection, to `host`; undefined without TLS. */
  tlsTo(
    host: string,
  ):
    | { credentials: ChannelCredentials; options: ChannelOptions; direct: ConnectionOptions }
    | undefined {
    const secureContext = this.#context;
    if (secureContext === undefined) return undefined;
    const { serverName = host, insecureSkipVerify = false } = this.#options.tls ?? {};
    const servername = serverNameIndication(serverName);
    const checks = {
      rejectUnauthorized: !insecureSkipVerify,
      checkServerIdentity: (_sent, certificate) => checkServerIdentity(serverName, certificate),
    } satisfies ConnectionOptions;
    return {
      credentials: ChannelCredentials.createFromSecureContext(secureContext, checks),
      options: { "grpc.ssl_target_name_override": servername },
      direct: { ...checks, secureContext, servername },
    };
  }

  /** Gets token and certificates again. Concurrent callers share one attempt. */
  async renew(signal: AbortSignal): Promise<void> {
    throwIfAborted(signal);
    this.#renewal ??= this.#reload();
    const renewal = this.#renewal;
    try {
      await unlessAborted(renewal, signal, () => new Error("the token function took too long"));
    } finally {
      // This also runs after an abort, so a function that hangs once is asked again.
      if (this.#renewal === renewal) this.#renewal = undefined;
    }
  }

  async #reload(): Promise<void> {
    this.#reloadCertificates();
    const { token } = this.#options;
    try {
      if (typeof token !== "function") this.#loadToken(token);
      else this.#authorization = toAuthorization(await token(), "the token function's result");
    } catch (cause) {
      throw new Error(`cannot get a token: ${reasonOf(cause)}`, { cause });
    }
  }

  #loadToken(token: string | undefined): void {
    const { tokenFile } = this.#options;
    if (token !== undefined) this.#authorization = toAuthorization(token, "the token");
    if (tokenFile === undefined) return;
    const text = readText(tokenFile, "the token file");
    this.#authorization = toAuthorization(text, `the token in ${tokenFile}`);
  }

  #reloadCertificates(): void {
    try {
      this.#loadCertificates();
    } catch {
      // Files are replaced one at a time, so the previous certificates stay in use until the new
      // files match.
    }
  }

  #loadCertificates(): void {
    const { tls } = this.#options;
    if (tls === undefined) return;
    const [ca, cert, key] = [pemOf(tls, "ca"), pemOf(tls, "cert"), pemOf(tls, "key")];
    const loaded = [ca?.text, cert?.text, key?.text].join();
    if (loaded === this.#loaded) return;
    const pair = cert && key && parseKeyPair(cert, key);
    this.#context = createSecureContext({
      ...TLS_PROTOCOL,
      ...(ca && trustOptions(parseCertificates(ca))),
      cert: pair?.chain.map(String).join(""),
      key: pair?.key,
    });
    this.#loaded = loaded;
  }
}

export function isUnauthenticated(error: unknown): error is RpcFailure {
  return error instanceof RpcFailure && error.status === STATUS.UNAUTHENTICATED;
}

/** The credentials of one connection, and what follows when a server refuses them. */
export class ConnectionCredentials {
  readonly #credentials: Credentials | undefined;
  /** The certificates with which the handshake was made. */
  readonly #context: SecureContext | undefined;
  /** Whether the connection was refused, and only a new handshake can change that. */
  isOutdated = false;

  constructor(credentials: Credentials | undefined) {
    this.#credentials = credentials;
    this.#context = credentials?.context;
  }

  get authorization(): string | undefined {
    return this.#credentials?.authorization;
  }

  /**
   * Throws the failure of a call. If its credentials were refused and there are newer ones, the
   * failure becomes a transient one, which calls, scans and watches retry as any other.
   * @param sent the authorization that the call had
   */
  async fail(error: unknown, sent: string | undefined, signal: AbortSignal): Promise<never> {
    if (!isUnauthenticated(error)) throw error;
    const hasNewCertificates = (): boolean => this.#credentials?.context !== this.#context;
    let { message } = error;
    try {
      if (this.authorization === sent) await this.#credentials?.renew(signal);
    } catch (problem) {
      message += `; ${reasonOf(problem)}`;
    }
    const isByTls = error.info?.metadata["layer"] === "tls";
    this.isOutdated ||= hasNewCertificates();
    const isRenewed = hasNewCertificates() || (!isByTls && this.authorization !== sent);
    const status = isRenewed ? STATUS.UNAVAILABLE : error.status;
    // A server starts no call of a connection that it refuses, however many a pipeline has sent.
    const init = { status, message, info: error.info, retryAfterMs: undefined, neverSent: isByTls };
    throw new RpcFailure(init, { cause: error });
  }
}

function pemOf(tls: TlsOptions, name: "ca" | "cert" | "key"): Pem | undefined {
  const [content, file] = [tls[name], tls[`${name}File`]];
  if (content !== undefined) return { text: pemText(content), source: `tls.${name}` };
  if (file === undefined) return undefined;
  const kind = `the TLS ${name} file`;
  // A certificate's file may hold its private key too.
  return { text: readText(file, kind, name !== "ca"), source: `${kind} ${file}` };
}

function readText(path: string, kind: string, isSecret = true): string {
  let reason: string;
  try {
    return pemText(readFileSync(path));
  } catch (error) {
    reason = reasonWithoutPath(error);
  }
  const shown = isSecret ? existingPart(path) : path;
  const source = shown === HIDDEN ? kind : `${kind} ${shown}`;
  throw new RangeError(`cannot read ${source} (${reason}): check its path and permissions`);
}
