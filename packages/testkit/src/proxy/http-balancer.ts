/** A round-robin HTTP/1.1 load balancer on loopback, with injectable failures. */
import { once } from "node:events";
import {
  Agent,
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  request as send,
} from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";

/**
 * A fault that replaces the response to a forwarded request. A number sends an error page with that
 * status, and "drop" closes the connection.
 */
export type HttpFault = number | "drop";

export class HttpBalancer {
  /** `HOST:PORT` of each target. One that refuses the connection gives 502. */
  targets: readonly string[];
  /** Decides the fault of each request, by its path at the target. */
  faultOf: (path: string) => HttpFault | undefined = () => undefined;
  /** Static files that are served outside the prefix, by path. */
  readonly files = new Map<string, { readonly type: string; readonly body: string }>();
  /** The paths of the requests whose responses are open. */
  readonly open = new Map<ServerResponse, string>();
  readonly #prefix: string;
  readonly #server: Server = createServer((request, response) => this.#serve(request, response));
  readonly #agent = new Agent({ keepAlive: true });
  #turn = 0;

  private constructor(targets: readonly string[], prefix: string) {
    this.targets = targets;
    this.#prefix = prefix;
    // Disables the idle timeout, or a slow test could send on a connection just as it is closed.
    this.#server.keepAliveTimeout = 0;
  }

  /** @param prefix is removed from paths, and begins with a slash */
  static async start(targets: readonly string[], prefix: string): Promise<HttpBalancer> {
    const balancer = new HttpBalancer(targets, prefix);
    await once(balancer.#server.listen(0, "127.0.0.1"), "listening");
    return balancer;
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get url(): string {
    return `${this.origin}${this.#prefix}`;
  }

  /** Gives the next request whose path ends with `suffix` this fault. */
  failNext(suffix: string, fault: HttpFault): void {
    this.faultOf = (path) => {
      if (!path.endsWith(suffix)) return undefined;
      this.faultOf = () => undefined;
      return fault;
    };
  }

  /** Ends the responses that have begun as if they were complete, as a proxy's timeout may. */
  cutStreams(): void {
    for (const response of this.open.keys()) if (response.headersSent) response.emit("cut");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    this.#agent.destroy();
    await closed;
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { url = "", method, headers } = request;
    if (!url.startsWith(`${this.#prefix}/`)) {
      const file = this.files.get(url);
      if (file === undefined) return errorPage(response, 404);
      return void response.writeHead(200, { "content-type": file.type }).end(file.body);
    }
    const path = url.slice(this.#prefix.length);
    const fault = this.faultOf(path);
    const target = this.targets[this.#turn++ % this.targets.length];
    const forwarded = send(`http://${target}${path}`, { method, headers, agent: this.#agent });
    this.open.set(response, path);
    response.on("close", () => {
      this.open.delete(response);
      forwarded.destroy();
      // After an early answer, the rest of the body must not block the client's next request.
      request.unpipe(forwarded).resume();
    });
    forwarded.on("error", () => errorPage(response, 502));
    forwarded.on("response", (answer) => {
      if (fault === "drop") return void response.destroy();
      if (fault !== undefined) return errorPage(response, fault);
      response.writeHead(answer.statusCode ?? 502, answer.headers);
      if (answer.headers["content-length"] === undefined) {
        response.once("cut", () => {
          answer.unpipe(response);
          response.end();
        });
      }
      pipeline(answer, response, () => undefined);
    });
    request.pipe(forwarded);
  }
}

function errorPage(response: ServerResponse, status: number): void {
  if (response.headersSent) return void response.destroy();
  response.writeHead(status, { "content-type": "text/html" }).end(`<h1>${status}</h1>`);
}
