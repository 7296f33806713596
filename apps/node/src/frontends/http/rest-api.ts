/** The HTTP API's routes, and the matching of requests to them. */

import { addRoute, createRouter, findRoute } from "rou3";
import { z } from "zod";
import { HttpError } from "../../http-server/http-failure.js";
import { percentDecode, splitTarget } from "../../http-server/url-parts.js";
import { KvError } from "../../model/kv/kv-error.js";
import { type ApiProtocol, PROBE_PATH } from "./api-port.js";
import type { Exchange } from "./exchange.js";
import { DELETE_KEY, GET_KEY, PUT_KEY } from "./key-routes.js";
import { LIST_KEYS } from "./list-route.js";
import { openApiDocument } from "./openapi.js";
import { answerIfNotModified, refuseDateCondition, refusePreconditions } from "./preconditions.js";
import { json, parseQuery, type Route, type RouteContext, route } from "./route.js";
import { OPEN_SNAPSHOT, RELEASE_SNAPSHOT, RENEW_SNAPSHOT } from "./snapshot-routes.js";
import { checkStrayBody, hasStrayBody } from "./stray-body.js";
import { CLOSE_SESSION, OPEN_SESSION, RUN_TXN, WRITE_BATCH } from "./transaction-routes.js";
import { WATCH_KEYS } from "./watch-route.js";

let document: string | undefined;

const DESCRIBE = route({
  operationId: "describe",
  method: "GET",
  path: "/v1/openapi.json",
  summary: "Get this document",
  isPublic: true,
  query: {},
  responses: { 200: { description: "The OpenAPI document.", content: json(z.looseObject({})) } },
  serve(exchange) {
    if (answerIfNotModified(exchange)) return;
    document ??= `${JSON.stringify(openApiDocument(ROUTES))}\n`;
    exchange.send(200, ["content-type", "application/json"], document);
  },
});

const PROBE = route({
  operationId: "ready",
  method: "GET",
  path: PROBE_PATH,
  summary: "Ask whether the node serves, for load balancers",
  isPublic: true,
  query: {},
  responses: { 200: { description: "It does.", content: json(z.object({ ready: z.boolean() })) } },
  serve(exchange, _query, _rest, { health }) {
    if (!health.isServing) {
      throw new KvError({ code: "NOT_SERVING", message: "the node is not serving" });
    }
    if (!answerIfNotModified(exchange)) exchange.sendJson(200, { ready: true });
  },
});

export const ROUTES: readonly Route[] = [
  ...[GET_KEY, PUT_KEY, DELETE_KEY, LIST_KEYS, WRITE_BATCH, RUN_TXN, WATCH_KEYS],
  ...[OPEN_SNAPSHOT, RENEW_SNAPSHOT, RELEASE_SNAPSHOT],
  ...[OPEN_SESSION, CLOSE_SESSION, DESCRIBE, PROBE],
];

const UNKNOWN_PATH =
  "there is no such path: values are at /v1/kv/KEY, and /v1/openapi.json describes the API. " +
  "If your client removed . or .. from a key, use keyEncoding=hex";

/** The routes of one path. */
interface Resource {
  readonly methods: ReadonlyMap<string, Route>;
  /** Where the path's parameter begins. */
  readonly restAt: number;
}

export class RestApi implements ApiProtocol {
  readonly #context: RouteContext;
  readonly #router = createRouter<Resource>();

  constructor(context: RouteContext) {
    this.#context = context;
    for (const path of new Set(ROUTES.map((one) => one.path))) {
      const methods = new Map<string, Route>();
      for (const one of ROUTES.filter((each) => each.path === path)) {
        methods.set(one.method, one);
        if (one.method === "GET") methods.set("HEAD", one);
      }
      const [fixed = path] = path.split("{");
      const pattern = fixed === path ? path : `${fixed}**`;
      addRoute(this.#router, "", pattern, { methods, restAt: fixed.length });
    }
  }

  accepts(): boolean {
    return true;
  }

  serve(exchange: Exchange): Promise<void> | void {
    const { url = "", method = "" } = exchange.request;
    const { path, search } = splitTarget(url);
    // The router would drop a final slash, which belongs to the key.
    const routed = path.endsWith("/") ? `${path}_` : path;
    const found = path.startsWith("/") && findRoute(this.#router, "", routed, { params: false });
    if (!found) throw new HttpError("PATH_UNKNOWN", UNKNOWN_PATH);
    const { methods, restAt } = found.data;
    const chosen = methods.get(method);
    if (chosen === undefined) {
      const allowed = [...methods.keys(), "OPTIONS"].join(", ");
      if (method === "OPTIONS") return exchange.send(204, ["allow", allowed]);
      const message = `this path does not take ${method}, but ${allowed}`;
      throw new HttpError("METHOD_NOT_ALLOWED", message, ["allow", allowed]);
    }
    const isConditional = chosen.method === "GET" || chosen.headers?.["If-Match"] !== undefined;
    if (!isConditional) refusePreconditions(exchange.request.headers, chosen.method === "POST");
    if (chosen.method !== "GET") refuseDateCondition(exchange.request.headers);
    const query = parseQuery(chosen.query, search);
    exchange.timeLeftMs = query["timeout"] as number | undefined;
    const rest = percentDecode("path", path.slice(restAt));
    if (!hasStrayBody(exchange, chosen)) return chosen.serve(exchange, query, rest, this.#context);
    return checkStrayBody(exchange, chosen, query).then(() =>
      chosen.serve(exchange, query, rest, this.#context),
    );
  }
}
