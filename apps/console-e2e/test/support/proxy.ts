/** A reverse proxy that serves a console under a subpath, and fails as a test tells it to. */
import { once } from "node:events";
import { createServer, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

const SUBPATH = "/ops/titan/";

export class ConsoleProxy {
  /** The open event streams. */
  readonly streams = new Set<ServerResponse>();
  /** `frozen` keeps connections open, and passes nothing on. */
  state: "up" | "down" | "frozen" = "up";
  /** The name of a call whose next reply is replaced by a 502. */
  losesReplyOf: string | undefined;
  readonly #server = createServer();

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}${SUBPATH}`;
  }

  /** The proxy lasts until the end of the test. */
  static async open(target: string): Promise<ConsoleProxy> {
    const proxy = new ConsoleProxy();
    proxy.#server.on("request", (incoming, response) => {
      const { method, headers, url = "" } = incoming;
      if (proxy.state === "down") return badGateway(response);
      if (proxy.state === "frozen" && url.includes("/api/")) return;
      const upstream = request(
        target + url.slice(SUBPATH.length),
        { method, headers },
        (answer) => {
          if (url.endsWith(`/${proxy.losesReplyOf}`)) {
            proxy.losesReplyOf = undefined;
            answer.resume();
            return badGateway(response);
          }
          response.writeHead(answer.statusCode!, answer.headers);
          answer.on("data", (chunk) => proxy.state === "frozen" || response.write(chunk));
          answer.on("end", () => response.end());
        },
      );
      incoming.pipe(upstream).on("error", () => response.destroy());
      if (url.endsWith("/live")) proxy.streams.add(response);
      response.on("close", () => proxy.streams.delete(response) && upstream.destroy());
    });
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => proxy.#server.close().closeAllConnections());
    return proxy;
  }

  cutConnections(): void {
    this.#server.closeAllConnections();
  }
}

function badGateway(response: ServerResponse): void {
  response.writeHead(502).end("<h1>Bad Gateway</h1>");
}
