/** Reads objects from S3. */

import type { IncomingMessage } from "node:http";
import { BackupError } from "../model/errors.js";
import type { ObjectReader } from "../model/storage.js";
import { isAnswer, type S3Client, type S3Request } from "./s3-client.js";
import { connectionFailure, RequestFailure } from "./s3-http.js";

/**
 * Identifies the call that wrote an object, so that a retried request can recognize its own result.
 */
export const WRITER_HEADER = "x-amz-meta-titan-writer";

export interface ObjectFacts {
  readonly size: number;
  readonly etag: string | undefined;
  readonly writer: unknown;
}

function factsOf(response: IncomingMessage): ObjectFacts {
  const { headers, statusCode } = response;
  if (headers.etag === '""' && headers["content-length"] === "0") {
    // SeaweedFS keeps a directory for a while after its last object, and serves it like this.
    response.resume();
    throw new RequestFailure("it is a directory", "NoSuchKey", response);
  }
  const size =
    statusCode === 206 ? headers["content-range"]?.split("/")[1] : headers["content-length"];
  if (/^\d+$/.test(size ?? "")) {
    return { size: Number(size), etag: headers.etag, writer: headers[WRITER_HEADER] };
  }
  response.destroy();
  throw new RequestFailure("the response does not give the object's size", "NotS3", response);
}

/** Uses GET, because the response to HEAD cannot say why it failed. */
export async function describeObject(
  client: S3Client,
  key: string,
  signal?: AbortSignal,
): Promise<ObjectFacts | undefined> {
  const request: S3Request = { action: "read", method: "GET", key, signal };
  const receive = async (response: IncomingMessage): Promise<ObjectFacts> => {
    const facts = factsOf(response);
    if (response.statusCode === 206) response.resume();
    else response.destroy();
    return facts;
  };
  return client
    .send({ ...request, headers: { range: "bytes=0-0" } }, receive)
    .catch((error: unknown) =>
      isAnswer(error, 416) ? client.send(request, receive) : Promise.reject(error as Error),
    )
    .catch(ifMissing);
}

export function ifMissing(error: unknown): undefined {
  if (!isAnswer(error, "NoSuchKey")) throw error;
}

export async function openDownload(
  client: S3Client,
  key: string,
  offset: number,
): Promise<ObjectReader | undefined> {
  const first = new Download(client, key, offset, undefined);
  const facts = await client
    .retry({ action: "read", key }, () => first.connect())
    .then(
      () => first.facts,
      (error: unknown) => (isAnswer(error, 416) ? describeObject(client, key) : ifMissing(error)),
    );
  if (facts === undefined) return undefined;
  first.facts = facts;
  const passes = [first];
  return {
    size: facts.size,
    read: (count) => first.read(count),
    reread: (from) => {
      const pass = new Download(client, key, from, facts);
      passes.push(pass);
      return (count) => pass.read(count);
    },
    close: async () => void (await Promise.all(passes.map((pass) => pass.close()))),
  };
}

/**
 * Downloads an object. After a broken or stalled connection it resumes, unless the object has
 * changed.
 */
class Download {
  /** The version of the object, once it is known. */
  facts: ObjectFacts | undefined;
  readonly #client: S3Client;
  readonly #key: string;
  #response: IncomingMessage | undefined;
  #chunks: AsyncIterator<Buffer> | undefined;
  /** The offset of the first byte that has not been received. */
  #position: number;
  /** Bytes to drop, if the store ignored the range. */
  #unwanted = 0;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(client: S3Client, key: string, offset: number, facts: ObjectFacts | undefined) {
    this.facts = facts;
    this.#client = client;
    this.#key = key;
    this.#position = offset;
  }

  async connect(): Promise<AsyncIterator<Buffer>> {
    const key = this.#key;
    const headers = this.#position === 0 ? {} : { range: `bytes=${this.#position}-` };
    const response = await this.#client.once({ action: "read", method: "GET", key, headers });
    const facts = factsOf(response);
    this.facts ??= facts;
    if (facts.etag !== this.facts.etag || facts.size !== this.facts.size) {
      response.destroy();
      throw new BackupError("BACKUP_IO", `${this.#client.urlOf(key)} changed while it was read`);
    }
    this.#unwanted = response.statusCode === 206 ? 0 : this.#position;
    this.#response = response;
    this.#chunks = response[Symbol.asyncIterator]();
    return this.#chunks;
  }

  get #unreceived(): number {
    return Math.max(0, (this.facts?.size ?? 0) - this.#position);
  }

  async close(): Promise<void> {
    // Reading the end lets the next request use the connection.
    if (this.#response?.complete && this.#unreceived === 0)
      await this.#chunks?.next().catch(() => {});
    this.#response?.destroy();
  }

  async read(wanted: number): Promise<Uint8Array> {
    const count = Math.min(wanted, this.#unreceived + this.#rest.length);
    const bytes = Buffer.allocUnsafe(count);
    for (let filled = 0; filled < count;) {
      if (this.#rest.length === 0) {
        await this.#client.retry({ action: "read", key: this.#key }, () => this.#receive());
      }
      const part = this.#rest.subarray(0, count - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    return bytes;
  }

  async #receive(): Promise<void> {
    const chunks = this.#chunks ?? (await this.connect());
    try {
      while (this.#rest.length === 0) {
        const next = await chunks.next();
        if (next.done === true) throw new Error("the download ended early");
        this.#rest = next.value.subarray(this.#unwanted);
        this.#unwanted -= next.value.length - this.#rest.length;
      }
      this.#position += this.#rest.length;
    } catch (error) {
      this.#chunks = undefined;
      throw connectionFailure(error);
    }
  }
}
