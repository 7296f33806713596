/** Calls a node's console as its page does. */

import { request as http, type IncomingMessage } from "node:http";
import { request as https, type RequestOptions } from "node:https";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import type {
  ApiError,
  ConsoleApi,
  LiveEvent,
  LiveRequest,
} from "../../src/frontends/console/api.js";
import type { RunningNode } from "../../src/wiring/running-node.js";

/** Latin-1 lets a string spell any bytes. */
export const b64 = (text: string): string => btoa(text);

export class Browser {
  readonly #origin: string;
  readonly #options: RequestOptions;
  readonly #token: string | undefined;

  constructor(node: RunningNode, token?: string, tls?: RequestOptions) {
    this.#origin = `${tls ? "https" : "http"}://${node.consoleAddress}`;
    this.#options = tls ?? {};
    this.#token = token;
  }

  send(path: string, body?: string, given: Record<string, string> = {}): Promise<IncomingMessage> {
    const token = this.#token && { authorization: `Bearer ${this.#token}` };
    const headers = { "content-type": "application/json", ...token, ...given };
    const options = {
      ...this.#options,
      method: body === undefined ? "GET" : "POST",
      path,
      headers,
    };
    const request = this.#origin.startsWith("https") ? https : http;
    return new Promise((resolve, reject) => {
      request(this.#origin, options, resolve).on("error", reject).end(body);
    });
  }

  async call<Name extends keyof ConsoleApi>(
    name: Name,
    request: ConsoleApi[Name]["request"],
  ): Promise<ConsoleApi[Name]["response"]> {
    const response = await this.send(`/api/${name}`, JSON.stringify(request));
    const body = (await json(response)) as { error: ApiError };
    if (response.statusCode === 200) return body as never;
    throw new Error(`${response.statusCode} ${body.error.code}: ${body.error.message}`);
  }

  /** The names on all pages, with folders in brackets. */
  async list(
    prefix: string,
    delimiter = "/",
    limit = 100,
    keyspace = "default",
  ): Promise<string[]> {
    const request = { keyspace, prefix: b64(prefix), delimiter: b64(delimiter), limit };
    const names: string[] = [];
    for (let start: string | undefined = ""; start !== undefined;) {
      const page: ConsoleApi["list"]["response"] = await this.call("list", { ...request, start });
      names.push(
        ...page.items.map(({ kind, key }) => (kind === "key" ? atob(key) : `[${atob(key)}]`)),
      );
      start = page.next;
    }
    return names;
  }

  async live(request: LiveRequest): Promise<{ events: LiveEvent[]; close(): void }> {
    const input = await this.send("/api/live", JSON.stringify(request));
    const events: LiveEvent[] = [];
    createInterface({ input })
      .on("line", (line) => events.push(JSON.parse(line)))
      .on("error", () => undefined);
    return { events, close: () => input.destroy() };
  }
}
