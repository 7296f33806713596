/** The credentials of one connection, and what follows when a server refuses them. */
import type { SecureContext } from "node:tls";
import { reasonOf } from "@titan/platform";
import { type Metadata, Status } from "nice-grpc-common";
import type { Credentials } from "./credentials.js";
import { RpcFailure } from "./ports.js";

const UNAUTHENTICATED: number = Status.UNAUTHENTICATED;

export function isUnauthenticated(error: unknown): error is RpcFailure {
  return error instanceof RpcFailure && error.status === UNAUTHENTICATED;
}

export class ConnectionCredentials {
  readonly #credentials: Credentials | undefined;
  /** What the handshake was made with. */
  readonly #context: SecureContext | undefined;
  #isOutdated = false;

  constructor(credentials: Credentials | undefined) {
    this.#credentials = credentials;
    this.#context = credentials?.context;
  }

  get authorization(): string | undefined {
    return this.#credentials?.authorization;
  }

  /** Whether the connection was refused, and only a new handshake can change that. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** Adds the token to a call's headers. @returns what was added */
  addTo(metadata: Metadata): string | undefined {
    const { authorization } = this;
    if (authorization !== undefined) metadata.set("authorization", authorization);
    return authorization;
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
    this.#isOutdated ||= hasNewCertificates();
    const isRenewed = hasNewCertificates() || (!isByTls && this.authorization !== sent);
    const status = isRenewed ? Status.UNAVAILABLE : error.status;
    // A server starts no call of a connection that it refuses, however many a pipeline has sent.
    const init = { status, message, info: error.info, retryAfterMs: undefined, neverSent: isByTls };
    throw new RpcFailure(init, { cause: error });
  }
}
