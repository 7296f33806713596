/** The web console of a node. This folder is loaded only with `--console-addr`. */

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { reasonOf } from "@titan/platform";
import { z } from "zod";
import { isJson, SameOrigin } from "../../http-server/same-origin.js";
import { splitTarget } from "../../http-server/url-parts.js";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { NodeError } from "../../model/node-error.js";
import { consoleUrl } from "../../model/settings/console-settings.js";
import { hostOf } from "../../model/settings/host-port.js";
import type { Settings } from "../../model/settings/settings.js";
import { VERSION } from "../../model/version.js";
import { sharedController } from "../../model/waiting.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import { ADMIN_ROUTES } from "./admin-routes.js";
import type { ApiError, LiveEvent, Session } from "./api.js";
import { httpStatusOf, toApiError } from "./api-error.js";
import { ClusterView, type ClusterViewDeps } from "./cluster-view.js";
import { ConsolePort, peerOf } from "./console-port.js";
import { Gateway, type GatewayDeps, toBase64 } from "./gateway.js";
import { KEY_ROUTES } from "./key-routes.js";
import { liveEvents, overviewFor } from "./live.js";
import { QUEUE_ROUTES } from "./queue-routes.js";
import { RECORD_ROUTES } from "./record-routes.js";
import { OF_PREFIX, type Route, type Routes, route } from "./route.js";
import { loadFiles, type StaticFiles, sendFile, sendText } from "./static-files.js";

const MAX_STREAMS = 64;
/** The bytes that a request may have in addition to its key and value. */
const ENVELOPE_BYTES = 65_536;
const ORIGIN_ADVICE = "if the console is meant to be used there, add its URL to --console-origins";
const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

interface ConsoleDeps extends GatewayDeps, ClusterViewDeps {
  readonly nodeId: string;
  readonly settings: Settings;
  readonly tls: NodeTls | undefined;
}

export class WebConsole {
  /** `HOST:PORT`, with the actual port. */
  address: string;
  readonly #deps: ConsoleDeps;
  readonly #files: StaticFiles;
  readonly #view: ClusterView;
  readonly #port: ConsolePort;
  readonly #sameOrigin: SameOrigin;
  readonly #routes: ReadonlyMap<string, Route<object>>;
  readonly #live: Route<AsyncIterable<LiveEvent>>;
  readonly #streams = new Set<ServerResponse>();

  private constructor(address: string, files: StaticFiles, deps: ConsoleDeps) {
    const { consoleOrigins = [], maxKeyBytes, maxValueBytes } = deps.settings;
    const view = new ClusterView(deps);
    this.address = address;
    this.#deps = deps;
    this.#files = files;
    this.#view = view;
    this.#sameOrigin = new SameOrigin([address, deps.grpcAddr].map(hostOf), consoleOrigins);
    this.#port = new ConsolePort(
      (request, response) => this.#serve(request, response),
      Math.ceil(((2 * maxKeyBytes + maxValueBytes) * 4) / 3) + ENVELOPE_BYTES,
      deps,
    );
    const routes: Routes = {
      ...KEY_ROUTES,
      ...RECORD_ROUTES,
      ...QUEUE_ROUTES,
      ...ADMIN_ROUTES,
      session: route({}, (_request, gateway) => this.#session(gateway)),
      overview: route({}, (_request, gateway) => overviewFor(gateway, view)),
    };
    this.#routes = new Map<string, Route<object>>(Object.entries(routes));
    const live = { view, clock: deps.clock, describe: (error: unknown) => this.#describe(error) };
    this.#live = route(
      { watch: z.strictObject(OF_PREFIX).optional() },
      async ({ watch }, gateway) => liveEvents(watch, gateway, live),
    );
  }

  /** @throws NodeError `NODE_ADDRESS`, `NODE_CONFIG_INVALID` */
  static async open(address: string, deps: ConsoleDeps): Promise<WebConsole> {
    const files = await loadFiles().catch((cause: unknown) => {
      const message = `--console-addr needs the files in @titan/node/dist/console: ${reasonOf(cause)}`;
      throw new NodeError("NODE_CONFIG_INVALID", message, { cause });
    });
    const opened = new WebConsole(address, files, deps);
    opened.address = await opened.#port.listen(address);
    const url = consoleUrl(opened.address, deps.tls !== undefined);
    deps.logger.info({ console: url }, "the console is open");
    return opened;
  }

  /** Begins to record the history for the charts. */
  start(): void {
    void this.#view.start();
  }

  /** Idempotent. */
  close(): Promise<void> {
    this.#view.stop();
    return this.#port.close();
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    // Only the end of the path counts, so a proxy may pass its subpath on or remove it.
    const [name = "", parent] = splitTarget(request.url ?? "")
      .path.split("/")
      .reverse();
    const isApi = parent === "api" && name !== "" && !name.includes(".");
    const message =
      this.#deps.tls?.refusalOf(request.socket) ??
      this.#sameOrigin.refusalOf(request.headers, ORIGIN_ADVICE);
    if (message !== undefined) {
      if (isApi) this.#fail(response, new KvError({ code: "PERMISSION_DENIED", message }));
      else sendText(response, 403, message);
    } else if (isApi) {
      this.#call(name, request, response).catch((error: unknown) => this.#fail(response, error));
    } else sendFile(this.#files, name, request, response);
  }

  async #call(name: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, headers, socket } = request;
    if (method !== "POST" || !isJson(headers)) {
      throw invalidField("request", "expected a POST of application/json");
    }
    if (["if-match", "if-none-match", "if-unmodified-since"].some((one) => one in headers)) {
      throw invalidField("request", "the console's calls take no conditional headers");
    }
    const end = sharedController();
    response.once("close", () => end.abort());
    // Accept only a bearer token. Basic credentials may be meant for a proxy.
    const authorization = headers.authorization?.match(/^bearer .*/i)?.[0];
    const browser = {
      peer: peerOf(socket),
      authorization,
      signal: end.signal,
      disconnect: () => void response.destroy(),
    };
    const gateway = new Gateway(this.#deps, browser);
    const body = await this.#port.readJson(request, browser.peer, end.signal);
    if (name === "live") return this.#stream(await this.#live(body, gateway), response, end.signal);
    const serve = this.#routes.get(name);
    if (serve === undefined) throw invalidField("request", "unknown call: reload the page");
    sendJson(response, 200, await serve(body, gateway));
  }

  async #stream(
    events: AsyncIterable<LiveEvent>,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      for await (const event of events) {
        // A stream counts only once its first event has passed access control.
        if (!response.headersSent) this.#beginStream(response);
        this.#port.touch(peerOf(response.req.socket));
        if (!response.write(lineOf(event))) await once(response, "drain", { signal });
      }
    } finally {
      this.#streams.delete(response);
    }
  }

  #beginStream(response: ServerResponse): void {
    if (this.#streams.size >= MAX_STREAMS) {
      const message = `${MAX_STREAMS} consoles are open on this node: close one, or use another node`;
      throw new KvError({ code: "OVERLOADED", message });
    }
    this.#streams.add(response);
    response.writeHead(200, {
      "content-type": "application/x-ndjson",
      // These keep proxies from buffering or compressing the stream.
      "cache-control": "no-store, no-transform",
      "x-accel-buffering": "no",
    });
  }

  async #session(gateway: Gateway): Promise<Session> {
    // Unlike WhoAmI and ListKeyspaces, this call works without a majority.
    const { keyspaces } = await gateway.call("getClusterMap", {});
    const { nodeId, grpcAddr, tls } = this.#deps;
    const { identity, accessMode, isAdmin } = gateway;
    const grants = identity?.rights().roles.flatMap((role) => role.grants) ?? [];
    return {
      nodeId,
      version: VERSION,
      endpoint: tls === undefined ? grpcAddr : `https://${grpcAddr}`,
      accessMode,
      user: identity?.user,
      isAdmin,
      grants: grants.map((one) => ({ ...one, prefix: toBase64(Buffer.from(one.prefix, "hex")) })),
      keyspaces: keyspaces.map((one) => ({
        ...one,
        readable: gateway.readable(one.name).map(toBase64),
      })),
    };
  }

  #fail(response: ServerResponse, cause: unknown): void {
    if (response.socket?.destroyed === true || response.destroyed) return;
    const error = this.#describe(cause);
    if (response.headersSent) response.end(lineOf({ type: "error", error }));
    else sendJson(response, httpStatusOf(cause), { error });
  }

  #describe(error: unknown): ApiError {
    const known = toApiError(error);
    if (known !== undefined) return known;
    this.#deps.logger.error({ error }, "a console request failed");
    const message = "internal error; the node's log has the details";
    return { code: "INTERNAL", message, outcome: "unknown" };
  }
}

function lineOf(event: LiveEvent): string {
  return `${JSON.stringify(event)}\n`;
}

function sendJson(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body);
  response.writeHead(status, { "content-type": "application/json" }).end(text);
}
