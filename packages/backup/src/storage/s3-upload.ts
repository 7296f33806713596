/**
 * Writes an object of unknown size: a small one with one request, a large one in parts. One part is
 * sent while the next is filled. The parts of an unfinished upload cannot be read, so an
 * interrupted upload is completed as it is, and a later writer starts with a copy of it.
 */

import { randomUUID } from "node:crypto";
import { closing } from "../model/closing.js";
import { BackupError } from "../model/errors.js";
import {
  anotherWriter,
  bytesReader,
  type ObjectReader,
  type ObjectWriter,
} from "../model/storage.js";
import { isAnswer, isUnsupported, type S3Client, type S3Request } from "./s3-client.js";
import { describeObject, type ObjectFacts, openDownload, WRITER_HEADER } from "./s3-download.js";
import { elementsOf, RequestFailure, readXml, sizeOf, textOf } from "./s3-http.js";

const MIB = 1024 * 1024;
const MAX_PARTS = 10_000;
/** Limits each request that cleans up after a failure. */
const CLEANUP_MS = 10_000;
/** Joining the parts can take minutes, and not every store sends something meanwhile. */
const COMPLETION_TIMEOUT_FACTOR = 20;

/**
 * Returns the size of a part. Some stores require parts of equal size, so they grow only after 62.5
 * GiB. They then double every 1,000 parts, up to 1 GiB, and 10,000 of them hold 2 TiB.
 * @param index the part's index, from 0
 */
export function partBytes(index: number): number {
  return 16 * MIB * 2 ** Math.max(0, Math.floor(index / 1000) - 3);
}

export async function openUpload(client: S3Client, key: string): Promise<ObjectWriter> {
  const [found, leftovers] = [await describeObject(client, key), await listUploads(client, key)];
  return new Upload(client, key, found, leftovers);
}

class Upload implements ObjectWriter {
  readonly exists: boolean;
  readonly #client: S3Client;
  readonly #key: string;
  readonly #writer = randomUUID();
  /** The object that this one replaces. */
  #found: ObjectFacts | undefined;
  /** The IDs of unfinished uploads that killed processes have left. */
  readonly #leftovers: string[];
  /** Bytes of the found object that have yet to be copied. */
  #toCopy = 0;
  #uploadId: string | undefined;
  readonly #etags: string[] = [];
  /** The size of the parts that have an ETag. */
  #sentBytes = 0;
  #parts = 0;
  #chunks: Uint8Array[] = [];
  #buffered = 0;
  /** Stays rejected once a part has failed, so that no later one is sent. */
  #sending: Promise<void> = Promise.resolve();
  #isOver = false;

  constructor(client: S3Client, key: string, found: ObjectFacts | undefined, leftovers: string[]) {
    this.exists = found !== undefined || leftovers.length > 0;
    this.#client = client;
    this.#key = key;
    this.#found = found;
    this.#leftovers = leftovers;
  }

  async readEarlier(): Promise<ObjectReader> {
    for (const uploadId of this.#leftovers.splice(0)) {
      const { etags, size } = await listParts(this.#client, this.#key, uploadId);
      if (size <= (this.#found?.size ?? 0)) await this.#abort(uploadId);
      else {
        // The upload may be gone by now, so the object is looked up again afterwards.
        await this.#client.xml(this.#completion(uploadId, etags), COMPLETED).catch(ifNoUpload);
        this.#found = await describeObject(this.#client, this.#key);
      }
    }
    return (await openDownload(this.#client, this.#key, 0)) ?? bytesReader(new Uint8Array(0), 0);
  }

  async keep(bytes: number): Promise<void> {
    this.#toCopy = bytes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#copyEarlier();
    await this.#add(bytes);
  }

  async finish(): Promise<void> {
    if (this.#toCopy === 0 || this.#toCopy !== this.#found?.size) {
      await this.#copyEarlier();
      if (this.#parts > 0) await this.#sendPart();
      await this.#sending;
      await this.#publish();
    }
    this.#isOver = true;
  }

  async discard(): Promise<void> {
    this.#isOver = true;
    await this.#sending.catch(() => {});
    for (const id of [this.#uploadId, ...this.#leftovers.splice(0)]) if (id) await this.#abort(id);
    await this.#client.xml({ action: "remove", method: "DELETE", key: this.#key });
  }

  async close(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    const soon = () => AbortSignal.timeout(CLEANUP_MS);
    await this.#sending.catch(() => {});
    // If there are parts, the bytes of an incomplete one are dropped. The next writer produces them
    // again.
    const hasProgress = this.#parts === 0 ? this.#buffered > 0 : this.#etags.length > 0;
    const signal = soon();
    try {
      if (hasProgress && this.#toCopy === 0) return await this.#publish(signal);
    } catch {
      // A slow store may still be joining the parts. If not, the next writer finds them.
      if (signal.aborted) return;
    }
    // The upload is aborted, because its parts would be invisible but still be charged for.
    if (this.#uploadId !== undefined) await this.#abort(this.#uploadId, soon()).catch(() => {});
  }

  async #copyEarlier(): Promise<void> {
    if (this.#toCopy === 0) return;
    const reader = await openDownload(this.#client, this.#key, 0);
    await using _ = closing(reader);
    if (reader === undefined || reader.size !== this.#found?.size) throw this.#conflict();
    while (this.#toCopy > 0) {
      const count = Math.min(this.#toCopy, MIB);
      await this.#add(await reader.read(count));
      this.#toCopy -= count;
    }
  }

  async #add(bytes: Uint8Array): Promise<void> {
    for (let rest = bytes; rest.length > 0;) {
      if (this.#buffered === partBytes(this.#parts)) await this.#sendPart();
      const chunk = rest.subarray(0, partBytes(this.#parts) - this.#buffered);
      this.#chunks.push(chunk);
      this.#buffered += chunk.length;
      rest = rest.subarray(chunk.length);
    }
  }

  /** Waits for the previous part, and starts to send the buffer. */
  async #sendPart(): Promise<void> {
    await this.#sending;
    if (this.#parts === MAX_PARTS) {
      const message = `${this.#client.urlOf(this.#key)} would exceed 2 TiB: back up its keyspaces or prefixes separately`;
      throw new BackupError("BACKUP_DISK_FULL", message);
    }
    const body = this.#chunks;
    [this.#chunks, this.#buffered] = [[], 0];
    this.#parts += 1;
    this.#sending = this.#upload(this.#parts, body);
    this.#sending.catch(() => {});
  }

  async #upload(partNumber: number, body: readonly Uint8Array[]): Promise<void> {
    const target = { action: "write", key: this.#key };
    if (this.#uploadId === undefined) {
      const headers = { [WRITER_HEADER]: this.#writer };
      const start: S3Request = { ...target, method: "POST", query: { uploads: "" }, headers };
      this.#uploadId = textOf(await this.#client.xml(start, "UploadId"), "UploadId");
    }
    const query = { partNumber: String(partNumber), uploadId: this.#uploadId };
    try {
      const etag = await this.#client.send(
        { ...target, method: "PUT", query, body },
        async (response) => {
          await readXml(response);
          if (response.headers.etag !== undefined) return response.headers.etag;
          throw new RequestFailure("the response has no ETag", "NotS3", response);
        },
      );
      this.#etags.push(etag);
      this.#sentBytes += sizeOf(body);
    } catch (error) {
      throw isAnswer(error, "NoSuchUpload") ? this.#conflict() : error;
    }
  }

  /** Writes or completes the object, unless another writer has changed it first. */
  async #publish(signal?: AbortSignal): Promise<void> {
    const uploadId = this.#uploadId;
    const headers = { [WRITER_HEADER]: this.#writer };
    const request: S3Request =
      uploadId === undefined
        ? { action: "write", method: "PUT", key: this.#key, headers, body: this.#chunks }
        : this.#completion(uploadId, this.#etags);
    const send = (condition: S3Request["headers"]) =>
      this.#client.xml(
        { ...request, headers: { ...request.headers, ...condition }, signal },
        uploadId && COMPLETED,
      );
    const etag = this.#found?.etag;
    // Ceph and DigitalOcean Spaces compare the ETag without its quotes.
    const spellings = etag === undefined ? [] : [...new Set([etag, etag.replaceAll('"', "")])];
    for (;;) {
      const spelling = spellings.shift();
      try {
        await send(
          spelling === undefined ? { "if-none-match": "*" } : { "if-match": spelling },
        ).catch((error: unknown) =>
          isUnsupported(error) ? send({}) : Promise.reject(error as Error),
        );
        break;
      } catch (error) {
        if (!isAnswer(error, 412, "PreconditionFailed", "NoSuchUpload", "NoSuchKey")) throw error;
        const facts = await describeObject(this.#client, this.#key, signal);
        // A writer that resumes may have completed this upload without its last parts.
        const size = uploadId === undefined ? this.#buffered : this.#sentBytes;
        if (facts?.writer === this.#writer && facts.size === size) break;
        const isUnchanged = etag !== undefined && facts?.etag === etag;
        if (!isUnchanged || !isAnswer(error, 412, "PreconditionFailed")) throw this.#conflict();
        if (spellings.length === 0) throw this.#refusedCondition();
      }
    }
    if (uploadId === undefined) return;
    // A request to start the upload may have been repeated after it had succeeded.
    const strays = await listUploads(this.#client, this.#key, signal).catch(() => []);
    for (const id of strays) await this.#abort(id, signal).catch(() => {});
  }

  #completion(uploadId: string, etags: readonly string[]): S3Request {
    const parts = etags.map(
      (etag, index) =>
        `<Part><PartNumber>${index + 1}</PartNumber><ETag>${etag.replaceAll("&", "&amp;")}</ETag></Part>`,
    );
    const body = [
      Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`),
    ];
    const headers = { "content-type": "application/xml" };
    const target = { action: "write", key: this.#key, query: { uploadId } };
    return { ...target, method: "POST", headers, body, timeoutFactor: COMPLETION_TIMEOUT_FACTOR };
  }

  async #abort(uploadId: string, signal?: AbortSignal): Promise<void> {
    const request = { action: "abort the upload of", key: this.#key, query: { uploadId }, signal };
    await this.#client.xml({ ...request, method: "DELETE" }).catch(ifNoUpload);
  }

  #refusedCondition(): BackupError {
    const message = `cannot continue ${this.#client.urlOf(this.#key)}: the store refuses a conditional write (If-Match), although the object is unchanged; start a new backup`;
    return new BackupError("BACKUP_IO", message);
  }

  #conflict(): BackupError {
    return anotherWriter(this.#client.urlOf(this.#key));
  }
}

const COMPLETED = "CompleteMultipartUploadResult";

function ifNoUpload(error: unknown): void {
  if (!isAnswer(error, "NoSuchUpload")) throw error;
}

/** Lists up to 1,000 unfinished uploads of the key, or none if listing them is not allowed. */
async function listUploads(client: S3Client, key: string, signal?: AbortSignal): Promise<string[]> {
  const query = { uploads: "", prefix: key };
  const request = { action: "list the uploads of", key, isOnBucket: true, query, signal };
  try {
    const xml = await client.xml({ ...request, method: "GET" });
    const uploads = elementsOf(xml, "Upload").filter((one) => textOf(one, "Key") === key);
    return uploads.flatMap((one) => textOf(one, "UploadId") ?? []);
  } catch (error) {
    if (isAnswer(error, "AccessDenied", "NoSuchUpload", 405, 501)) return [];
    throw error;
  }
}

/** The parts from the first on, up to any that is missing. */
async function listParts(client: S3Client, key: string, uploadId: string) {
  const etags: string[] = [];
  let size = 0;
  for (;;) {
    const known = etags.length;
    const query = { uploadId, "part-number-marker": known === 0 ? undefined : String(known) };
    const xml = await client.xml(
      { action: "list the parts of", method: "GET", key, query },
      "ListPartsResult",
    );
    for (const part of elementsOf(xml, "Part")) {
      if (Number(textOf(part, "PartNumber")) !== etags.length + 1) break;
      etags.push(textOf(part, "ETag") ?? "");
      size += Number(textOf(part, "Size"));
    }
    if (etags.length === known || textOf(xml, "IsTruncated") !== "true") return { etags, size };
  }
}
