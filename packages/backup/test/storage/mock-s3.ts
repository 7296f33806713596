/** A bucket on loopback, with the limits that S3 documents and a hook for faults. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import type { BackupStorage } from "../../src/model/storage.js";
import { S3Client } from "../../src/storage/s3-client.js";
import { type Environment, readS3Settings } from "../../src/storage/s3-settings.js";
import { S3Storage } from "../../src/storage/s3-storage.js";

export interface Call {
  readonly method: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface Reply {
  readonly status: number;
  readonly headers?: Record<string, string | number>;
  readonly body?: string | Buffer;
  /** Sends only so many bytes of the body, and then breaks the connection or stalls. */
  readonly upTo?: { readonly bytes: number; readonly next: "break" | "stall" };
}

interface Stored {
  readonly bytes: Buffer;
  readonly writer: string;
}

export const KEYS = { AWS_ACCESS_KEY_ID: "test-key", AWS_SECRET_ACCESS_KEY: "test-secret" };
const WRITER = "x-amz-meta-titan-writer";
const PAGE = 2;
const md5 = (bytes: Buffer) => createHash("md5").update(bytes);
const etagOf = (bytes: Buffer): string => `"${md5(bytes).digest("hex")}"`;
export const tag = (name: string, ...content: (string | number | boolean)[]): string =>
  `<${name}>${content.join("")}</${name}>`;
export const ok = (body = ""): Reply => ({ status: 200, body });
export const failure = (status: number, code: string, message = "no"): Reply => ({
  status,
  body: `<?xml version="1.0"?>\n${tag("Error", tag("Code", code), tag("Message", message))}`,
});

export class MockS3 {
  readonly objects = new Map<string, Stored>();
  readonly uploads = new Map<string, { key: string; writer: string; parts: Buffer[] }>();
  readonly calls: Call[] = [];
  /** The delays requested between attempts. The mock clock skips them. */
  readonly delays: number[] = [];
  nowMs = Date.UTC(2030, 0, 1);
  endpoint = "";
  /**
   * The hook for faults. It calls `serve` to handle the call normally, or returns `"drop"` to break
   * the connection.
   */
  fault: (call: Call, serve: () => Reply) => Reply | "drop" = (_, serve) => serve();

  static async start(): Promise<MockS3> {
    const mock = new MockS3();
    const server = createServer((request, response) => {
      const url = new URL(request.url ?? "", "http://mock");
      const key = decodeURIComponent(url.pathname.replace(/^\/bucket\//, ""));
      const { method = "", headers } = request;
      const answer = (body: Buffer): void => {
        const call = { method, key, query: url.searchParams, headers, body };
        mock.calls.push(call);
        send(
          response,
          mock.fault(call, () => mock.#serve(call)),
        );
      };
      buffer(request).then(answer, () => response.destroy());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    mock.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return mock;
  }

  storage(
    options: { env?: Environment; idleMs?: number; signal?: AbortSignal } = {},
  ): BackupStorage {
    const { env = KEYS, idleMs = 120_000, signal } = options;
    const schedule = (delayMs: number, callback: () => void) => {
      this.delays.push(delayMs);
      queueMicrotask(callback);
      return () => {};
    };
    const clock = { wallMs: () => this.nowMs, schedule };
    const settings = readS3Settings(
      { AWS_ENDPOINT_URL: this.endpoint, AWS_EC2_METADATA_DISABLED: "true", ...env },
      "bucket",
    );
    const ports = { clock, random: { nextInt: () => 0 }, idleMs, signal };
    return new S3Storage(new S3Client("bucket", settings, ports), "top");
  }

  /** Applies one fault after another to the calls that match. */
  failNext(matches: (call: Call) => boolean, ...faults: MockS3["fault"][]): void {
    this.fault = (call, serve) => {
      const next = matches(call) ? faults.shift() : undefined;
      return next === undefined ? serve() : next(call, serve);
    };
  }

  #serve(call: Call): Reply {
    const { method, key, query, headers, body } = call;
    if (body.length > 0 && headers["content-md5"] !== md5(body).digest("base64")) {
      return failure(400, "InvalidDigest");
    }
    if (query.has("list-type")) return this.#list(query);
    if (query.has("uploads") || query.has("uploadId")) return this.#multipart(call);
    if (method === "PUT") return this.#put(call, { bytes: body, writer: String(headers[WRITER]) });
    if (method === "DELETE") {
      this.objects.delete(key);
      return { status: 204 };
    }
    const found = this.objects.get(key);
    if (found === undefined) return failure(404, "NoSuchKey");
    const { bytes, writer } = found;
    const facts = { etag: etagOf(bytes), [WRITER]: writer };
    const [, from, to] = /^bytes=(\d+)-(\d*)$/.exec(headers.range ?? "") ?? [];
    if (from === undefined) return { status: 200, headers: facts, body: bytes };
    if (Number(from) >= bytes.length) return failure(416, "InvalidRange");
    const last = Number(to || bytes.length - 1);
    const range = { ...facts, "content-range": `bytes ${from}-${last}/${bytes.length}` };
    return { status: 206, headers: range, body: bytes.subarray(Number(from), last + 1) };
  }

  #put({ key, headers }: Call, stored: Stored, body = ""): Reply {
    const old = this.objects.get(key);
    const isChanged = "if-match" in headers && headers["if-match"] !== (old && etagOf(old.bytes));
    if (isChanged || (old && "if-none-match" in headers)) return failure(412, "PreconditionFailed");
    this.objects.set(key, stored);
    return ok(body);
  }

  #list(query: URLSearchParams): Reply {
    const prefix = query.get("prefix") ?? "";
    const token = query.get("continuation-token");
    const after = Buffer.from(
      token === null ? (query.get("start-after") ?? "") : token,
      token === null ? "utf8" : "base64",
    );
    const group = (key: string): string =>
      key.slice(0, (query.has("delimiter") && key.indexOf("/", prefix.length) + 1) || undefined);
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix));
    const names = [...new Set(keys.map(group))]
      .filter((name) => Buffer.compare(Buffer.from(name), after) > 0)
      .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
    const page = names.slice(0, PAGE);
    const entries = page.map((name) => {
      const encoded = encodeURIComponent(name).replaceAll("%20", "+");
      return query.has("delimiter") && name.includes("/", prefix.length)
        ? tag("CommonPrefixes", tag("Prefix", encoded))
        : tag(
            "Contents",
            tag("Key", encoded),
            tag("Size", this.objects.get(name)?.bytes.length ?? 0),
          );
    });
    const next = tag("NextContinuationToken", Buffer.from(page.at(-1) ?? "").toString("base64"));
    const more = tag("IsTruncated", names.length > PAGE);
    return ok(tag("ListBucketResult", tag("EncodingType", "url"), more, next, ...entries));
  }

  #multipart(call: Call): Reply {
    const { method, key, query, headers, body } = call;
    if (query.has("uploads") && method === "GET") {
      const all = [...this.uploads].map(([id, one]) =>
        tag("Upload", tag("Key", one.key), tag("UploadId", id)),
      );
      return ok(tag("ListMultipartUploadsResult", ...all));
    }
    const id = query.get("uploadId") ?? `upload/${this.calls.length}+`;
    if (query.has("uploads")) {
      this.uploads.set(id, { key, writer: String(headers[WRITER]), parts: [] });
      return ok(tag("InitiateMultipartUploadResult", tag("UploadId", id)));
    }
    const upload = this.uploads.get(id);
    if (upload === undefined) return failure(404, "NoSuchUpload");
    const { parts, writer } = upload;
    if (method === "PUT") {
      parts[Number(query.get("partNumber")) - 1] = body;
      return { status: 200, headers: { etag: `"${query.get("partNumber")}"` } };
    }
    if (method === "GET") {
      const at = Number(query.get("part-number-marker"));
      const fields = [tag("PartNumber", at + 1), tag("ETag", `&quot;${at + 1}&#34;`)];
      const part = parts[at] ? tag("Part", ...fields, tag("Size", parts[at].length)) : "";
      return ok(tag("ListPartsResult", tag("IsTruncated", at + 1 < parts.length), part));
    }
    const chosen = Array.from(
      body.toString().matchAll(/<ETag>"(\d+)"/g),
      ([, at]) => parts[Number(at) - 1] as Buffer,
    );
    if (chosen.slice(0, -1).some(({ length }) => length < 5 * 2 ** 20))
      return failure(400, "EntityTooSmall");
    const reply =
      method === "DELETE"
        ? { status: 204 }
        : this.#put(
            call,
            { bytes: Buffer.concat(chosen), writer },
            tag("CompleteMultipartUploadResult"),
          );
    if (reply.status < 300) this.uploads.delete(id);
    return reply;
  }
}

function send(response: ServerResponse, reply: Reply | "drop"): void {
  if (reply === "drop") return void response.destroy();
  const { status, headers, upTo } = reply;
  const body = Buffer.from(reply.body ?? "");
  // The real time would differ from the mock's.
  response.sendDate = false;
  response.writeHead(status, { "content-length": body.length, ...headers });
  if (upTo === undefined) return void response.end(body);
  response.write(
    body.subarray(0, upTo.bytes),
    () => upTo.next === "break" && response.socket?.end(),
  );
}
