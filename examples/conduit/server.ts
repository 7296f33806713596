/** The HTTP server on the loopback interface, and the worker for its background jobs. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { KeyValueStore } from "@titan/bitcask";
import { deleteRemains } from "./articles.ts";
import { openTokens } from "./credentials.ts";
import { openData } from "./data.ts";
import { createRoutes } from "./routes.ts";

export interface ServerOptions {
  readonly port: number;
  /** The time of new articles, comments and tokens. */
  readonly now?: () => Date;
}

/** Disposal ends the live feeds, and lets the other requests and the running jobs finish. */
export interface ConduitServer extends AsyncDisposable {
  readonly url: string;
  /** Rejects if the worker cannot continue. */
  readonly working: Promise<void>;
}

const MAX_CONNECTIONS = 1_000;
const REQUEST_TIMEOUT_MS = 10_000;

export async function serveConduit(
  db: KeyValueStore<string>,
  { port, now = () => new Date() }: ServerOptions,
): Promise<ConduitServer> {
  const data = await openData(db, now);
  const stop = new AbortController();
  const routes = createRoutes(data, await openTokens(data), stop.signal);
  const listener = getRequestListener(routes.fetch);
  const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS }, (request, response) => {
    // A server that is closing would otherwise keep this connection for another request.
    response.once("finish", () => stop.signal.aborted && request.socket.end());
    void listener(request, response);
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(port, "127.0.0.1"), "listening");
  const working = data.deletions.work((job) => deleteRemains(data, job.articleId), {
    signal: stop.signal,
  });

  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/api`,
    working,
    async [Symbol.asyncDispose]() {
      stop.abort();
      const deadline = setTimeout(() => server.closeAllConnections(), REQUEST_TIMEOUT_MS);
      await Promise.allSettled([server[Symbol.asyncDispose](), working]);
      clearTimeout(deadline);
    },
  };
}
