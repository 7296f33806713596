/** Keeps web sites from using the API through a visitor's browser, unless CORS allows them. */

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { nameInHost, SameOrigin } from "../../http-server/same-origin.js";
import type { Settings } from "../../model/settings/settings.js";
import type { ApiConnection } from "./api-connection.js";
import type { Exchange, HeaderList } from "./exchange.js";

const METHODS = "GET, HEAD, PUT, DELETE, POST";
/** How long browsers may cache a preflight response. This is Chromium's maximum. */
const PREFLIGHT_SECONDS = "7200";
/**
 * The response headers that pages may read. They are listed because browsers ignore `*` if a
 * request has credentials.
 */
const EXPOSED =
  "*, allow, accept-encoding, date, etag, retry-after, titan-cluster-id, titan-promoted-from, titan-reason, titan-siblings, titan-ttl-ms, www-authenticate";
const EMBEDDED =
  "a page of another origin may not embed or open this: use fetch, with its origin in --api-origins";

export class ApiOrigins {
  readonly #sameOrigin: SameOrigin;
  /** The suffixes of wildcard host names, such as `.example.com` for `*.example.com`. */
  readonly #suffixes: readonly string[];

  /** @param names the node's own host names */
  constructor(names: readonly string[], { apiHosts = [], apiOrigins = [] }: Settings) {
    const wildcards = apiHosts.filter((name) => name.startsWith("*"));
    this.#sameOrigin = new SameOrigin([...names, ...apiHosts], apiOrigins);
    this.#suffixes = wildcards.map((name) => name.slice(1).toLowerCase());
  }

  /**
   * Checks the Host and Origin headers, and sets the CORS headers of an allowed request.
   * @returns the reason for refusing the request, or undefined if it is allowed
   */
  refusalOf(exchange: Exchange, connection: ApiConnection): string | undefined {
    // Browsers always send a host. Health checks over HTTP/1.0 do not.
    const { host = "localhost", origin } = exchange.request.headers;
    if (host !== connection.allowedHost) {
      if (!this.#allowsName(nameInHost(host).replace(/\.$/, ""), connection.socket)) {
        return `the host ${quote(host)} is not allowed: if it names this server, add it to --api-hosts`;
      }
      connection.allowedHost = host;
    }
    if (origin === undefined) return isFromOtherPage(exchange) ? EMBEDDED : undefined;
    if (!this.#sameOrigin.allowsOrigin(origin, host)) {
      return `the origin ${quote(origin)} is not allowed: if its pages may use the API, add it to --api-origins`;
    }
    exchange.corsHeaders = [
      ...["access-control-allow-origin", origin],
      ...["access-control-expose-headers", EXPOSED],
      // Allow credentials only for listed origins. An unlisted one may be this host without TLS,
      // whose pages a network attacker can forge.
      ...(this.#sameOrigin.isListed(origin) ? ["access-control-allow-credentials", "true"] : []),
      ...["vary", "origin"],
    ];
    return undefined;
  }

  #allowsName(name: string, socket: Socket): boolean {
    if (name === "") return false;
    if (this.#sameOrigin.allowsName(name)) return true;
    if (this.#suffixes.some((suffix) => name.endsWith(suffix))) return true;
    const own = socket instanceof TLSSocket ? socket.getX509Certificate() : undefined;
    return own?.checkHost(name) !== undefined;
  }
}

/** The answer to a preflight request from an allowed origin; undefined for any other request. */
export function preflightHeaders({ request, corsHeaders }: Exchange): HeaderList | undefined {
  const { method, headers } = request;
  if (method !== "OPTIONS" || corsHeaders === undefined) return undefined;
  if (headers["access-control-request-method"] === undefined) return undefined;
  const requested = headers["access-control-request-headers"];
  return [
    ...["access-control-allow-methods", METHODS],
    // The wildcard includes no header if a request has credentials, and never Authorization.
    ...[
      "access-control-allow-headers",
      requested ? `*, authorization, ${requested}` : "*, authorization",
    ],
    ...["access-control-max-age", PREFLIGHT_SECONDS],
  ];
}

/**
 * Whether another site's page has embedded this URL. Frames, images and scripts are requested
 * without an Origin, and the page could tell from them whether a key exists. A link that the user
 * follows is allowed.
 */
function isFromOtherPage({ request: { headers } }: Exchange): boolean {
  const site = headers["sec-fetch-site"];
  if (site !== "cross-site" && site !== "same-site") return false;
  return headers["sec-fetch-user"] === undefined || headers["sec-fetch-dest"] !== "document";
}

function quote(text: string): string {
  return JSON.stringify(text.slice(0, 256));
}
