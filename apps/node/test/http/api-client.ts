/** Clients of the HTTP API that send targets and bytes exactly as they are given. */

import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { type RequestOptions, request as secureRequest } from "node:https";
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { until } from "../tls/rig.js";

export type Headers = Record<string, string>;

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly json: any;
  /** The status, and the reason of an error. */
  readonly brief: string;
}

export interface ServerEvent {
  readonly event: string;
  readonly id: string;
  readonly data: Answer["json"];
}

export class ApiClient {
  readonly #options: RequestOptions;

  /** With `ca` among the options, it uses TLS. */
  constructor(address: string | undefined, options: RequestOptions = {}) {
    this.#options = { host: "127.0.0.1", port: portOf(address), ...options };
  }

  /** An object as `body` is sent as JSON. */
  async open(
    line: string,
    body?: string | object,
    headers: Headers = {},
  ): Promise<IncomingMessage> {
    const [method, path] = line.split(" ");
    const isJson = typeof body === "object" && !Buffer.isBuffer(body);
    const type = isJson && { "content-type": "application/json" };
    const all = { ...(this.#options.headers as Headers), ...type, ...headers };
    const start = this.#options.ca === undefined ? request : secureRequest;
    const sent = start({ ...this.#options, method, path, headers: all });
    sent.end(isJson ? JSON.stringify(body) : body);
    const [response] = await once(sent, "response");
    sent.on("error", () => undefined);
    return response;
  }

  async send(line: string, body?: string | object, headers: Headers = {}): Promise<Answer> {
    const response = await this.open(line, body, headers);
    const bytes = await buffer(response);
    const text = bytes.toString();
    const isJson = response.headers["content-type"] === "application/json" && text !== "";
    const status = response.statusCode ?? 0;
    const brief = [status, response.headers["titan-reason"] ?? []].flat().join(" ");
    const json = isJson ? JSON.parse(text) : undefined;
    return { status, headers: response.headers, body: bytes, text, json, brief };
  }

  async watch(query: string, headers: Headers = {}): Promise<EventReader> {
    return new EventReader(await this.open(`GET /v1/watch?${query}`, undefined, headers));
  }
}

export class EventReader implements Disposable {
  readonly #response: IncomingMessage;
  readonly #lines: AsyncIterator<string>;

  constructor(response: IncomingMessage) {
    this.#response = response.on("error", () => undefined);
    const lines = createInterface({ input: response }).on("error", () => undefined);
    this.#lines = lines[Symbol.asyncIterator]();
  }

  /** @returns undefined at the end of the stream */
  async next(): Promise<ServerEvent | undefined> {
    const fields: Headers = {};
    for (let line = await this.#lines.next(); !line.done; line = await this.#lines.next()) {
      const { event = "message", id = "", data = "" } = fields;
      if (line.value === "") return { event, id, data: JSON.parse(data) };
      const colon = line.value.indexOf(": ");
      fields[line.value.slice(0, colon)] = line.value.slice(colon + 2);
    }
    return undefined;
  }

  /** The next events other than progress. */
  async take(count: number): Promise<ServerEvent[]> {
    const events: ServerEvent[] = [];
    while (events.length < count) {
      const event = await this.next();
      if (event === undefined) throw new Error(`the stream ended after ${events.length} events`);
      if (event.event !== "progress") events.push(event);
    }
    return events;
  }

  [Symbol.dispose](): void {
    this.#response.destroy();
  }
}

export class RawConnection implements Disposable {
  readonly socket: Socket;
  received = "";

  constructor(address: string | undefined, first: string | Buffer = "") {
    this.socket = connect(portOf(address), "127.0.0.1").on("error", () => undefined);
    this.socket.on("data", (chunk) => (this.received += chunk.toString("latin1")));
    this.socket.write(first);
  }

  async sees(pattern: RegExp): Promise<void> {
    await until(() => pattern.test(this.received));
  }

  async closed(): Promise<string> {
    if (!this.socket.closed) await new Promise((resolve) => this.socket.once("close", resolve));
    return this.received;
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

export function head(line: string, ...headers: string[]): string {
  return [`${line} HTTP/1.1`, "host: localhost", ...headers, "", ""].join("\r\n");
}

export function escaped(key: Uint8Array): string {
  return Buffer.from(key).toString("hex").replaceAll(/../g, "%$&");
}

function portOf(address: string | undefined): number {
  return Number(address?.split(":").at(-1));
}
