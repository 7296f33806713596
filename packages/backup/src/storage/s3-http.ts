/** One HTTP exchange with S3, and the XML of its response. */

import { type ClientRequest, type IncomingMessage, request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";
import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { onAbort, posixCode, reasonOf } from "@titan/platform";

/** A page of 1,000 keys of 1,024 bytes, each percent-encoded, is about 3.5 MiB. */
const MAX_XML_BYTES = 16 * 1024 * 1024;
/**
 * A larger body waits for `100 Continue`. A store that refuses a request while its body is being
 * sent may reset the connection, which loses the reason.
 */
const ASK_FIRST_BYTES = 1024 * 1024;
/** Not every server or proxy sends `100 Continue`. */
const CONTINUE_WITHIN_MS = 1_000;
const TRANSIENT_CODES = new Set([
  "BadDigest",
  "ConditionalRequestConflict",
  "IDPCommunicationError",
  "IncompleteBody",
  "InternalError",
  "OperationAborted",
  "PriorRequestNotComplete",
  "RequestTimeout",
  "ServiceUnavailable",
  "XAmzContentSHA256Mismatch",
]);
/** Error codes that mean throttling, whatever their HTTP status. */
const THROTTLING = /SlowDown|Throttl|TooManyRequests|(Request|Bandwidth)LimitExceeded/;
/** Server errors that are not retried. All others are, including a gateway's, such as 524. */
const LASTING_STATUSES = new Set([501, 505, 507]);
const UNTRUSTED = /CERT|UNABLE_TO/;

export interface Exchange {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[];
  readonly ca: string | undefined;
  /** How long the connection may be idle, also while the response's body is read. */
  readonly idleMs: number;
  readonly signal: AbortSignal | undefined;
}

/** An element, or `undefined` for a body that is not XML. */
export type Xml = XmlElement | undefined;

/** A failed attempt. `status` is 0 if the connection failed. */
export class RequestFailure extends Error {
  readonly status: number;
  readonly code: string;
  readonly headers: IncomingMessage["headers"];
  readonly xml: Xml;

  constructor(
    message: string,
    code: string,
    response?: Pick<IncomingMessage, "statusCode" | "headers">,
    xml?: Xml,
  ) {
    super(message);
    this.status = response?.statusCode ?? 0;
    this.code = code;
    this.headers = response?.headers ?? {};
    this.xml = xml;
  }

  get isTransient(): boolean {
    const { status, code } = this;
    if (status === 0) return !this.isUntrusted;
    if (status >= 500) return !LASTING_STATUSES.has(status);
    return status === 408 || status === 429 || TRANSIENT_CODES.has(code) || THROTTLING.test(code);
  }

  /** Whether the store itself refuses the caller. A gateway's error page has no code. */
  get isPermanent(): boolean {
    const { status, code } = this;
    if (this.isTransient || code === "") return false;
    return [301, 400, 401, 403, 405, 501].includes(status) || code === "NoSuchBucket";
  }

  /** Whether the server's certificate was refused. */
  get isUntrusted(): boolean {
    return this.status === 0 && UNTRUSTED.test(this.code);
  }
}

export function connectionFailure(error: unknown): RequestFailure {
  if (error instanceof RequestFailure) return error;
  const code = posixCode(error) ?? "";
  return new RequestFailure(reasonOf(error).trim() || code, code);
}

/** Redirects are not followed. @throws RequestFailure unless the status is 2xx */
export async function exchange(
  one: Exchange,
  asksFirst: boolean = sizeOf(one.body) > ASK_FIRST_BYTES,
): Promise<IncomingMessage> {
  const { method, url, body, ca, idleMs, signal } = one;
  const length = method === "GET" || method === "DELETE" ? {} : { "content-length": sizeOf(body) };
  const headers = { ...one.headers, ...length, ...(asksFirst && { expect: "100-continue" }) };
  const options = { method, headers, ca, timeout: idleMs };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    let received: IncomingMessage | undefined;
    const request = (url.startsWith("https:") ? secureRequest : plainRequest)(url, options);
    request.on("error", (error) => reject(connectionFailure(error)));
    // The option `signal` adds a listener for each request, and Node warns of more than ten.
    const abort = (): void => void request.destroy(new RequestFailure("aborted", "ABORT_ERR"));
    if (signal !== undefined) request.once("close", onAbort(signal, abort));
    request.on("timeout", () => {
      (received ?? request).destroy(new RequestFailure(`no data for ${idleMs} ms`, "ETIMEDOUT"));
    });
    request.on("response", (message) => {
      // The next read reports the error.
      received = message.on("error", () => {});
      resolve(message);
    });
    sendBody(request, body, asksFirst);
  });
  if ((response.statusCode ?? 0) < 300) return response;
  const failure = failureOf(response, parse(await readText(response).catch(() => "")));
  if (asksFirst && failure.status === 417) return exchange(one, false);
  throw failure;
}

function sendBody(request: ClientRequest, body: readonly Uint8Array[], asksFirst: boolean): void {
  const send = (): void => {
    for (const chunk of body) request.write(chunk);
    request.end();
  };
  if (!asksFirst) return send();
  const stopWaiting = (): void => {
    clearTimeout(timer);
    request.off("continue", proceed).off("response", giveUp);
  };
  const proceed = (): void => {
    stopWaiting();
    send();
  };
  const giveUp = (response: IncomingMessage): void => {
    if ((response.statusCode ?? 0) < 300) return proceed();
    stopWaiting();
    // The server may still expect the body, so the connection cannot be used again.
    response.once("close", () => request.destroy());
  };
  const timer = setTimeout(proceed, CONTINUE_WITHIN_MS);
  request.on("continue", proceed).on("response", giveUp).once("close", stopWaiting);
  request.flushHeaders();
}

/**
 * Reads a response's body. S3 may report an error in it after it has sent the status 200.
 * @param root the element that it must contain, so that a proxy's page is never an empty listing
 */
export async function readXml(response: IncomingMessage, root?: string): Promise<Xml> {
  const text = await readText(response);
  const xml = parse(text);
  if (xml?.name === "Error") throw failureOf(response, xml);
  const isCutError = xml === undefined && text.includes("<Error");
  if (root === undefined ? !isCutError : xml?.name === root || textOf(xml, root)) return xml;
  if (isCutError || /^\s*(<\?xml[^>]*>)?\s*$/.test(text) || text.includes(`<${root}`)) {
    throw new RequestFailure("the response is incomplete", "IncompleteBody", response);
  }
  throw new RequestFailure("the response is not from S3", "NotS3", response);
}

async function readText(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > MAX_XML_BYTES)
        throw new RequestFailure("the response is too large", "NotS3", response);
      chunks.push(chunk);
    }
  } catch (error) {
    throw connectionFailure(error);
  }
  return Buffer.concat(chunks).toString();
}

function failureOf(response: IncomingMessage, xml: Xml): RequestFailure {
  const code = textOf(xml, "Code") ?? "";
  const message = textOf(xml, "Message")?.replace(/\.$/, "");
  const summary = `HTTP ${response.statusCode} ${code}`.trim();
  return new RequestFailure(message ? `${summary} (${message})` : summary, code, response, xml);
}

export function sizeOf(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((sum, { length }) => sum + length, 0);
}

function parse(text: string): Xml {
  try {
    // A slow store sends white space, also before the declaration, to keep the connection open.
    return parseXml(text.trim(), { ignoreUndefinedEntities: true }).root ?? undefined;
  } catch {
    return undefined;
  }
}

/** Returns the outermost elements with this name inside `xml`. */
export function elementsOf(xml: Xml, name: string): XmlElement[] {
  const children = xml?.children.filter((child) => child instanceof XmlElement) ?? [];
  return children.flatMap((child) => (child.name === name ? child : elementsOf(child, name)));
}

export function textOf(xml: Xml, name: string): string | undefined {
  return elementsOf(xml, name)[0]?.text;
}
