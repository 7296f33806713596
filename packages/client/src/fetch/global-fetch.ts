/**
 * The global `fetch`, kept off HTTP/2 where the runtime allows that. All requests share one HTTP/2
 * connection, which stays in the pool when they are aborted, so probes cannot remove a dead one.
 * Node.js also fails the requests that cross a GOAWAY, instead of resending them.
 */

import { isRecord, posixCode } from "@titan/platform";
import type { Fetch } from "./fetch-options.js";

interface Dispatcher {
  readonly isMockActive?: boolean;
  dispatch(options: object, handler: object): boolean;
}

interface Runtime {
  readonly process?: { readonly versions?: { readonly undici?: string } };
  readonly Deno?: { createHttpClient?(options: object): { close(): void } };
}

/** The first version of the `fetch` of Node.js that offers HTTP/2 by default. */
const UNDICI_WITH_HTTP2 = 8;

/** Each version of the dispatcher interface has its own global instance. */
function globalDispatcher(version: 1 | 2): Dispatcher | undefined {
  return Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${version}`)) as never;
}

/**
 * A dispatcher that forces HTTP/1.1. It delegates to the global one, which keeps the program's
 * settings, such as a proxy. A polyfill's handlers use the old interface.
 */
const HTTP1: Dispatcher = {
  dispatch(options, handler) {
    const dispatcher = globalDispatcher("onRequestStart" in handler ? 2 : 1) as Dispatcher;
    return dispatcher.dispatch({ ...options, allowH2: false }, handler);
  },
};

export class GlobalFetch {
  #denoClient: { close(): void } | undefined;
  /**
   * False without TLS, where HTTP/2 is not used anyway, and for a gateway that speaks only HTTP/2.
   */
  #prefersHttp1: boolean;

  constructor(url: string) {
    this.#prefersHttp1 = url.startsWith("https:");
  }

  readonly send: Fetch = async (url, init) => {
    const fields = this.#prefersHttp1 ? this.#http1Fields() : undefined;
    if (fields === undefined) return fetch(url, init);
    try {
      return await fetch(url, { ...init, ...fields });
    } catch (error) {
      const cause = isRecord(error) ? error["cause"] : undefined;
      const reason = posixCode(cause) ?? String(cause ?? error);
      if (!/no_?application_?protocol/i.test(reason)) throw error;
      // The handshake has failed, so nothing was sent.
      this.#prefersHttp1 = false;
      return fetch(url, init);
    }
  };

  /** Deno's client is a resource that must be closed, so it is created only when it is needed. */
  onUnansweredProbe(): void {
    if (!this.#prefersHttp1) return;
    this.#denoClient ??= (globalThis as Runtime).Deno?.createHttpClient?.({ http2: false });
  }

  close(): void {
    this.#prefersHttp1 = false;
    this.#denoClient?.close();
    this.#denoClient = undefined;
  }

  #http1Fields(): object | undefined {
    if (this.#denoClient !== undefined) return { client: this.#denoClient };
    const version = Number.parseInt((globalThis as Runtime).process?.versions?.undici ?? "0", 10);
    const dispatcher = version >= UNDICI_WITH_HTTP2 ? globalDispatcher(2) : undefined;
    return dispatcher === undefined || dispatcher.isMockActive ? undefined : { dispatcher: HTTP1 };
  }
}
