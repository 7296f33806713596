/** Keeps other web sites from using the console through a visitor's browser. */

import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";

export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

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

  refusalOf({ host = "", origin }: IncomingHttpHeaders): string | undefined {
    const advice = "if the console is meant to be used there, add its URL to --console-origins";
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

/** The name or address in a Host header, in lower case; empty if the header is malformed. */
export function nameInHost(host: string): string {
  const match = HOST.exec(host);
  return (match?.[1] ?? match?.[2] ?? "").toLowerCase();
}
