/** A client's current token, which a function may replace when it is refused. */

import { reasonOf, unlessAborted } from "@titan/platform";
import { toAuthorization } from "../model/credential-options.js";
import { RpcFailure } from "../model/ports.js";
import { connectionLost, STATUS } from "../transport/failure-mapping.js";
import type { ResolvedFetchOptions } from "./fetch-options.js";

export class BearerToken {
  /** The value of the `authorization` header. */
  authorization: string | undefined;
  readonly #source: (() => string | Promise<string>) | undefined;
  readonly #isolatesCalls: boolean;
  #renewal: Promise<void> | undefined;

  constructor({ token, isolatesCalls = false }: ResolvedFetchOptions) {
    if (typeof token === "string") this.authorization = toAuthorization(token, "the token");
    else this.#source = token;
    this.#isolatesCalls = isolatesCalls;
  }

  /** Asks the function for the first token. @throws RpcFailure */
  async prepare(signal: AbortSignal): Promise<void> {
    if (this.authorization !== undefined) return;
    await this.#renew(signal).catch((error: unknown) => {
      throw connectionLost(`cannot get a token: ${reasonOf(error)}`, true, error);
    });
  }

  /**
   * Throws the failure of a call. If its token was refused and there is a newer one, the failure
   * becomes a transient one, which calls, scans and watches retry as any other.
   * @param sent the authorization that the call had
   */
  async fail(error: unknown, sent: string | undefined, signal: AbortSignal): Promise<never> {
    if (!(error instanceof RpcFailure) || error.status !== STATUS.UNAUTHENTICATED) throw error;
    if (error.info?.metadata["layer"] === "tls") throw error;
    let { message } = error;
    try {
      if (this.authorization === sent) await this.#renew(signal);
    } catch (problem) {
      message += `; cannot get a token: ${reasonOf(problem)}`;
    }
    const status = this.authorization === sent ? error.status : STATUS.UNAVAILABLE;
    const init = { status, message, info: error.info, retryAfterMs: undefined };
    throw new RpcFailure(init, { cause: error });
  }

  /** Concurrent calls share one attempt, unless they are isolated. */
  async #renew(signal: AbortSignal): Promise<void> {
    const source = this.#source;
    if (source === undefined) return;
    const ask = async (): Promise<void> => {
      this.authorization = toAuthorization(await source(), "the token function's result");
    };
    const renewal = this.#isolatesCalls ? ask() : (this.#renewal ??= ask());
    try {
      await unlessAborted(renewal, signal);
    } finally {
      // This also runs after an abort, so a function that hangs once is asked again.
      if (this.#renewal === renewal) this.#renewal = undefined;
    }
  }
}
