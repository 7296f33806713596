/** Keeps other web sites from using a port through a visitor's browser. */

import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";

const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/i;

export class SameOrigin {
  readonly #origins: ReadonlySet<string>;
  readonly #names: ReadonlySet<string>;

  /** @param names the node's own host names */
  constructor(names: readonly string[], origins: readonly string[]) {
    const urls = origins.map((origin) => new URL(origin));
    const all = ["localhost", ...names, ...urls.map(({ hostname }) => hostname)];
    this.#origins = new Set(urls.map(({ origin }) => origin));
    this.#names = new Set(all.map((name) => name.toLowerCase()));
  }

  /** @param advice how to allow the request */
  refusalOf({ host = "", origin }: IncomingHttpHeaders, advice: string): string | undefined {
    if (!this.allowsName(nameInHost(host))) {
      return `the host ${JSON.stringify(host)} is not allowed: ${advice}`;
    }
    if (origin === undefined || this.allowsOrigin(origin, host)) return undefined;
    return `the origin ${JSON.stringify(origin)} is not allowed: ${advice}`;
  }

  /** DNS rebinding needs a name, so any IP address is safe. */
  allowsName(name: string): boolean {
    return isIP(name) !== 0 || this.#names.has(name);
  }

  isListed(origin: string): boolean {
    return this.#origins.has(origin);
  }

  /** The scheme may differ from that of the connection, if a proxy terminates TLS. */
  allowsOrigin(origin: string, host: string): boolean {
    return this.isListed(origin) || origin === `http://${host}` || origin === `https://${host}`;
  }
}

/**
 * Whether the content type is JSON. Another site cannot send that type from a form, or without a
 * CORS preflight.
 */
export function isJson(headers: IncomingHttpHeaders): boolean {
  return /^application\/json\s*(;|$)/i.test(headers["content-type"] ?? "");
}

/** The name or address in a Host header, in lower case; empty if the header is malformed. */
export function nameInHost(host: string): string {
  const match = HOST.exec(host);
  return (match?.[1] ?? match?.[2] ?? "").toLowerCase();
}
