/** Turns a path or an `s3://` URL into its storage. */

import { checkOptions, SystemClock, SystemRandom } from "@titan/platform";
import { unusable } from "../model/errors.js";
import type { BackupStorage } from "../model/storage.js";
import { DirectoryStorage } from "./directory-storage.js";
import { S3Client } from "./s3-client.js";
import { parseS3Url, readS3Settings } from "./s3-settings.js";
import { S3Storage } from "./s3-storage.js";

/** These apply to object storage. */
export interface StorageOptions {
  /** Ends its requests, and their retries. */
  readonly signal?: AbortSignal | undefined;
  /** The `AWS_*` variables. @default process.env */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** A request is repeated if its connection is idle for this long. @default 30_000 */
  readonly idleTimeoutMs?: number | undefined;
}

const OPTIONS = { signal: true, env: true, idleTimeoutMs: true } as const;

/**
 * Whether a location is a URL. A scheme needs two or more characters, which rules out Windows
 * drives. `s3:bucket` counts as a mistyped URL.
 */
export function isUrl(location: string): boolean {
  return /^(s3:|[a-z][a-z\d+]+:\/\/)/i.test(location);
}

/**
 * Opens the storage at a location, without sending a request or creating anything.
 * @param location a directory, or `s3://bucket/path`
 * @throws BackupError `BACKUP_IO` if the URL or the variables are invalid, or credentials are
 *   missing
 */
export function openStorage(location: string, options: StorageOptions = {}): BackupStorage {
  checkOptions(options, OPTIONS, "openStorage()");
  // An unset variable in a script must not mean the working directory.
  if (location === "") throw unusable("the path of the backup is empty");
  if (!isUrl(location)) return new DirectoryStorage(location);
  const { signal, env = process.env, idleTimeoutMs: idleMs = 30_000 } = options;
  if (!Number.isInteger(idleMs) || idleMs < 1 || idleMs >= 2 ** 31) {
    throw new RangeError(`idleTimeoutMs must be a positive integer: ${idleMs}`);
  }
  const { bucket, path } = parseS3Url(location);
  const ports = { clock: new SystemClock(), random: new SystemRandom(), idleMs, signal };
  return new S3Storage(new S3Client(bucket, readS3Settings(env, bucket), ports), path);
}

/** The storage that holds the object at a URL, and its name there, which is empty for a bucket. */
export function openParent(location: string, options: StorageOptions): [BackupStorage, string] {
  const { bucket, path } = parseS3Url(location);
  const nameAt = path.lastIndexOf("/") + 1;
  return [openStorage(`s3://${bucket}/${path.slice(0, nameAt)}`, options), path.slice(nameAt)];
}
