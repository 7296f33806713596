/** Storage below a path in an S3 bucket, with the same layout as in a directory. */

import { randomUUID } from "node:crypto";
import { BackupError, unusable } from "../model/errors.js";
import {
  type BackupStorage,
  compareNames,
  type ListOptions,
  type ObjectReader,
  type ObjectWriter,
  type StoredObject,
} from "../model/storage.js";
import { isAnswer, isUnsupported, type S3Client } from "./s3-client.js";
import { describeObject, ifMissing, openDownload, WRITER_HEADER } from "./s3-download.js";
import { elementsOf, textOf, type Xml } from "./s3-http.js";
import { openUpload } from "./s3-upload.js";

export class S3Storage implements BackupStorage {
  readonly location: string;
  readonly #client: S3Client;
  /** The prefix of all keys. It is empty or ends in `/`. */
  readonly #root: string;

  constructor(client: S3Client, path: string) {
    this.location = client.urlOf(path);
    this.#client = client;
    this.#root = path === "" ? "" : `${path}/`;
  }

  at(directory: string): BackupStorage {
    return new S3Storage(this.#client, (this.#root + directory).replace(/\/$/, ""));
  }

  async *list({ prefix = "", after = "", shallow }: ListOptions = {}): AsyncIterable<StoredObject> {
    const key = this.#root + prefix;
    let last = after;
    let token: string | undefined;
    for (;;) {
      const start = last;
      const query = {
        "list-type": "2",
        "encoding-type": "url",
        prefix: key,
        delimiter: shallow ? "/" : undefined,
        "continuation-token": token,
        "start-after": token === undefined && last !== "" ? this.#root + last : undefined,
      };
      const request = { action: "list", method: "GET", key, isOnBucket: true, query } as const;
      const xml = await this.#client.xml(request, "ListBucketResult");
      for (const entry of this.#entriesOf(xml)) {
        if (!shallow && start !== after && compareNames(entry.name, start) < 0) {
          throw unusable(`cannot list ${this.location}: the store does not sort its listings`);
        }
        // A directory is repeated if the listing starts inside it.
        if (compareNames(entry.name, start) <= 0) continue;
        last = entry.name;
        // Consoles create empty objects that stand for folders.
        if (entry.isDirectory || !entry.name.endsWith("/")) yield { name: last, size: entry.size };
      }
      if (textOf(xml, "IsTruncated") !== "true") return;
      // A page may be empty although more follow. Some stores give no token.
      const next = textOf(xml, "NextContinuationToken") || undefined;
      if (last === start && (next === undefined || next === token)) {
        throw new BackupError(
          "BACKUP_IO",
          `cannot list ${this.location}: the store repeats a page`,
        );
      }
      token = next;
    }
  }

  #entriesOf(xml: Xml): (StoredObject & { readonly isDirectory: boolean })[] {
    const isEncoded = textOf(xml, "EncodingType") === "url";
    const nameOf = (text = ""): string =>
      (isEncoded ? decodeURIComponent(text.replaceAll("+", " ")) : text).slice(this.#root.length);
    const objects = elementsOf(xml, "Contents").map((one) => ({
      name: nameOf(textOf(one, "Key")),
      size: Number(textOf(one, "Size")),
      isDirectory: false,
    }));
    const directories = elementsOf(xml, "CommonPrefixes").map((one) => ({
      name: nameOf(textOf(one, "Prefix")),
      size: 0,
      isDirectory: true,
    }));
    return [...objects, ...directories].sort((a, b) => compareNames(a.name, b.name));
  }

  open(name: string, offset = 0): Promise<ObjectReader | undefined> {
    return openDownload(this.#client, this.#root + name, offset);
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    await this.#put(name, bytes, {});
  }

  /**
   * Creates an object with a conditional write. Some stores ignore the condition, so the first call
   * tests it: it looks the object up, creates it twice, and expects the second write to fail.
   */
  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    const client = this.#client;
    const key = this.#root + name;
    const isFirst = !client.hasConditionalWrites;
    if (isFirst && (await describeObject(client, key)) !== undefined) return false;
    const writer = randomUUID();
    const put = () =>
      this.#put(name, bytes, { "if-none-match": "*", [WRITER_HEADER]: writer }).then(
        () => true,
        (error: unknown) => {
          if (isUnsupported(error)) throw this.#unconditional();
          if (!isAnswer(error, 412)) throw error;
          client.hasConditionalWrites = true;
          return false;
        },
      );
    if (!(await put())) return (await describeObject(client, key))?.writer === writer;
    if (!isFirst || !(await put())) return true;
    await this.delete(name).catch(() => {});
    throw this.#unconditional();
  }

  async delete(name: string): Promise<void> {
    const key = this.#root + name;
    await this.#client.xml({ action: "remove", method: "DELETE", key }).catch(ifMissing);
  }

  openWriter(name: string): Promise<ObjectWriter> {
    return openUpload(this.#client, this.#root + name);
  }

  #put(name: string, bytes: Uint8Array, headers: Record<string, string>): Promise<Xml> {
    const key = this.#root + name;
    return this.#client.xml({ action: "write", method: "PUT", key, headers, body: [bytes] });
  }

  #unconditional(): BackupError {
    const message =
      `the store of ${this.location} does not support conditional writes (If-None-Match), so two ` +
      "writers could overwrite each other: use another store, or take backups without --follow";
    return unusable(message);
  }
}
