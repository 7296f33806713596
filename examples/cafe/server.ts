/** An HTTP server on the loopback interface. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { respond, type Site } from "./routes.ts";

/** Disposal ends the streams, and lets the other requests finish. */
export interface WebServer extends AsyncDisposable {
  readonly url: string;
}

const MAX_CONNECTIONS = 1_000;
const REQUEST_TIMEOUT_MS = 10_000;

export async function listen(site: Site, port: number): Promise<WebServer> {
  const running = new Map<AbortController, Promise<void>>();
  const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS }, (request, response) => {
    if (!server.listening) {
      response.writeHead(503).end("The café is closing.");
      return;
    }
    const ended = new AbortController();
    response.once("close", () => ended.abort());
    const responding = respond(site, request, response, ended.signal);
    running.set(ended, responding);
    void responding.finally(() => running.delete(ended));
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(port, "127.0.0.1"), "listening");

  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    async [Symbol.asyncDispose]() {
      server.close();
      for (const ended of running.keys()) ended.abort();
      const timeout = sleep(REQUEST_TIMEOUT_MS, undefined, { ref: false });
      await Promise.race([Promise.all(running.values()), timeout]);
      server.closeAllConnections();
    },
  };
}
