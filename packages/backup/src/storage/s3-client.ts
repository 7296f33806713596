/** Signs the requests to one bucket, and retries transient failures. */

import { createHash, getFips } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import {
  type Clock,
  equalJitterMs,
  onAbort,
  type Random,
  throwIfAborted,
  waitFor,
  yieldToEventLoop,
} from "@titan/platform";
import { AwsV4Signer } from "aws4fetch";
import { BackupError, denial, io, permanent } from "../model/errors.js";
import { S3Credentials } from "./s3-credentials.js";
import { exchange, RequestFailure, readXml, textOf, type Xml } from "./s3-http.js";
import { bucketUrl, type Credentials, REGION, type S3Settings } from "./s3-settings.js";

const BACKOFF = { baseMs: 200, maxMs: 10_000 };
const MAX_RETRY_AFTER_MS = 30_000;
/** An endpoint that has never answered is probably wrong, so it gets fewer attempts. */
const ATTEMPTS_AT_FIRST_CONTACT = 3;
/** A request may correct the region, the clock and the credentials without using an attempt. */
const MAX_CORRECTIONS = 3;
/** A refusal is blamed on a clock that is wrong by more than this. Some stores allow only 5 minutes. */
const MAX_SKEW_MS = 240_000;
const CREDENTIALS_TIMEOUT_MS = 60_000;
const REFUSED_CREDENTIALS = /^(ExpiredToken|InvalidToken|InvalidAccessKeyId|TokenRefreshRequired)$/;
const DENYING_STATUSES = new Set([401, 403]);
const HASHED_BYTES_PER_YIELD = 4 * 1024 * 1024;
const FULL = /Quota|StorageFull|InsufficientStorage/;
const CHECK_ENDPOINT = "check AWS_ENDPOINT_URL";
const ADVICE: Readonly<Record<string, string>> = {
  AccessDenied:
    "check the credentials and their policy, which may require AWS_SERVER_SIDE_ENCRYPTION for writes",
  ExpiredToken: "renew AWS_SESSION_TOKEN and its keys",
  InvalidAccessKeyId: "check AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL",
  InvalidObjectState: "restore the object from its archive storage class first",
  NoCredentials: "check the source of the credentials",
  NoSuchBucket: "create the bucket, or check its name",
  NotS3: CHECK_ENDPOINT,
  SignatureDoesNotMatch: "check AWS_SECRET_ACCESS_KEY",
};

export interface S3Ports {
  readonly clock: Pick<Clock, "wallMs" | "schedule">;
  readonly random: Random;
  readonly idleMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface S3Request {
  /** The verb for error messages, such as "read". */
  readonly action: string;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The object's key. With `isOnBucket`, it is the prefix that error messages name. */
  readonly key: string;
  readonly isOnBucket?: boolean;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: readonly Uint8Array[];
  /** The store may be silent for this many idle timeouts. @default 1 */
  readonly timeoutFactor?: number;
  /** Replaces the caller's signal, for cleaning up after it has fired. */
  readonly signal?: AbortSignal | undefined;
}

/** The error of a request that the store refused or that ran out of attempts. */
export class S3Error extends BackupError {
  readonly status: number;
  readonly s3Code: string;

  constructor(message: string, { status, code }: RequestFailure) {
    super(status === 507 || FULL.test(code) ? "BACKUP_DISK_FULL" : "BACKUP_IO", message);
    this.status = status;
    this.s3Code = code;
  }
}

/** Whether the store answered with one of these statuses or codes. */
export function isAnswer(error: unknown, ...answers: readonly (number | string)[]): boolean {
  return (
    error instanceof S3Error && [error.status, error.s3Code].some((one) => answers.includes(one))
  );
}

/** Whether the store lacks a feature. Google Cloud Storage says so with status 400. */
export function isUnsupported(error: unknown): boolean {
  return isAnswer(error, 501, "NotImplemented");
}

export class S3Client {
  /** Set once the store has been seen to honour `If-None-Match`. */
  hasConditionalWrites = false;
  readonly #bucket: string;
  readonly #settings: S3Settings;
  readonly #ports: S3Ports;
  #region: string;
  /** The store's time minus ours. */
  #skewMs = 0;
  #hasAnswered = false;
  #ca: string | undefined;
  readonly #credentials: S3Credentials;

  constructor(bucket: string, settings: S3Settings, ports: S3Ports) {
    this.#bucket = bucket;
    this.#settings = settings;
    this.#ports = ports;
    this.#region = settings.region;
    this.#credentials = new S3Credentials(settings, () => this.#nowMs());
  }

  urlOf(key: string): string {
    return `s3://${this.#bucket}/${key}`.replace(/\/$/, "");
  }

  /** @param root the element that the response must contain */
  xml(request: S3Request, root?: string): Promise<Xml> {
    return this.send(request, (response) => readXml(response, root));
  }

  /** @param receive may throw a `RequestFailure`, which fails the attempt */
  async send<Result>(
    request: S3Request,
    receive: (response: IncomingMessage) => Promise<Result>,
  ): Promise<Result> {
    const digests = await digestsOf(request.body ?? []);
    return this.retry(request, async () => receive(await this.#attempt(request, digests)));
  }

  async retry<Result>(
    request: Pick<S3Request, "action" | "key" | "signal">,
    attempt: () => Promise<Result>,
  ): Promise<Result> {
    const { clock, random } = this.#ports;
    const signal = request.signal ?? this.#ports.signal;
    let corrections = 0;
    for (let failures = 0; ;) {
      throwIfAborted(signal);
      // Another request may correct these values while this one is in flight.
      const used = { region: this.#region, skewMs: this.#skewMs };
      try {
        return await attempt();
      } catch (error) {
        throwIfAborted(signal);
        if (!(error instanceof RequestFailure)) throw error;
        this.#hasAnswered ||= error.status !== 0;
        if (corrections < MAX_CORRECTIONS && this.#correct(error, used)) {
          corrections += 1;
          continue;
        }
        failures += 1;
        const limit = this.#hasAnswered ? Infinity : ATTEMPTS_AT_FIRST_CONTACT;
        const isLast = failures >= Math.min(limit, this.#settings.maxAttempts);
        if (isLast || !error.isTransient || FULL.test(error.code)) {
          throw this.#explain(request, error, failures);
        }
        const askedMs = Math.min(
          Number(error.headers["retry-after"]) * 1000 || 0,
          MAX_RETRY_AFTER_MS,
        );
        const delayMs = Math.max(askedMs, equalJitterMs(random, failures, BACKOFF));
        await waitFor(clock, delayMs, signal, undefined, true);
      }
    }
  }

  /** One attempt at a request without a body, for use within {@link retry}. */
  async once(request: S3Request): Promise<IncomingMessage> {
    return this.#attempt(request, await digestsOf([]));
  }

  async #attempt(request: S3Request, digests: Record<string, string>): Promise<IncomingMessage> {
    const { method, key, isOnBucket, query = {}, body = [] } = request;
    const { caFile } = this.#settings;
    if (caFile !== undefined) {
      this.#ca ??= await io(`read AWS_CA_BUNDLE (${caFile})`, () => readFile(caFile, "utf8"));
    }
    const link = {
      ca: this.#ca,
      idleMs: Math.min(this.#ports.idleMs * (request.timeoutFactor ?? 1), 2 ** 31 - 1),
      signal: request.signal ?? this.#ports.signal,
    };
    const parameters = Object.entries(query).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${percentEncode(value)}`,
    );
    const path = isOnBucket ? "" : key.split("/").map(percentEncode).join("/");
    const search = parameters.length > 0 ? `?${parameters.join("&")}` : "";
    const url = `${bucketUrl(this.#settings, this.#bucket, this.#region)}/${path}${search}`;
    const isNewObject = (method === "PUT" || method === "POST") && !("uploadId" in query);
    const signed = await new AwsV4Signer({
      ...(await this.#credentialsFor(link.signal)),
      method,
      url,
      headers: { ...request.headers, ...digests, ...(isNewObject && this.#settings.encryption) },
      service: "s3",
      region: this.#region,
      datetime: new Date(this.#nowMs()).toISOString().replaceAll(/[:-]|\.\d+/g, ""),
    }).sign();
    const headers = Object.fromEntries(signed.headers as Iterable<[string, string]>);
    const response = await exchange({ ...link, method, url, headers, body });
    this.#hasAnswered = true;
    return response;
  }

  #nowMs(): number {
    return this.#ports.clock.wallMs() + this.#skewMs;
  }

  /**
   * Gets credentials with a timeout and a signal, since providers take no signal and a profile's
   * `credential_process` has no timeout.
   */
  async #credentialsFor(signal: AbortSignal | undefined): Promise<Credentials> {
    const silence = new RequestFailure("no credentials arrived in time", "NoCredentials");
    let cleanUp: (() => void) | undefined;
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise((resolve, reject) => {
        timer = setTimeout(reject, CREDENTIALS_TIMEOUT_MS, silence);
        cleanUp = signal && onAbort(signal, () => reject(silence));
        this.#credentials.get(this.#ca).then(resolve, reject);
      });
    } finally {
      clearTimeout(timer);
      cleanUp?.();
    }
  }

  /**
   * Corrects the region, the clock or the credentials after a refusal, and returns whether it did.
   * Only the region that a redirect names is used, never its address.
   */
  #correct(
    { status, code, headers, xml }: RequestFailure,
    used: { region: string; skewMs: number },
  ): boolean {
    const region = String(headers["x-amz-bucket-region"] ?? textOf(xml, "Region") ?? "");
    if ([301, 307, 400].includes(status) && REGION.test(region) && region !== used.region) {
      this.#region = region;
      return true;
    }
    const skewMs = Date.parse(headers.date ?? "") - this.#ports.clock.wallMs();
    // Stores differ in the code that they give for a wrong clock.
    const isOff = [400, 401, 403].includes(status) && Math.abs(skewMs - used.skewMs) > MAX_SKEW_MS;
    if (isOff || (code === "RequestTimeTooSkewed" && !Number.isNaN(skewMs))) {
      this.#skewMs = skewMs;
      return true;
    }
    return REFUSED_CREDENTIALS.test(code) && this.#credentials.discard();
  }

  #explain(
    { action, key }: Pick<S3Request, "action" | "key">,
    failure: RequestFailure,
    attempts: number,
  ): S3Error {
    let reason = failure.message;
    for (const secret of this.#credentials.secrets) {
      if (secret) reason = reason.replaceAll(secret, "[hidden]");
    }
    reason = reason.replaceAll(/\p{Cc}+/gu, " ").slice(0, 400);
    const { host } = new URL(bucketUrl(this.#settings, this.#bucket, this.#region));
    const tried = attempts > 1 ? ` after ${attempts} attempts` : "";
    const advice = adviceFor(failure);
    const message = `cannot ${action} ${this.urlOf(key)} at ${host}${tried}: ${reason}`;
    const error = new S3Error(advice === undefined ? message : `${message}; ${advice}`, failure);
    if (!failure.isPermanent || error.code !== "BACKUP_IO") return error;
    // An expired token never works again, and only a restart can replace it.
    const mayPass = DENYING_STATUSES.has(failure.status) && failure.code !== "ExpiredToken";
    return mayPass ? denial(error) : permanent(error);
  }
}

function adviceFor({ status, code, isUntrusted }: RequestFailure): string | undefined {
  if (isUntrusted) return "for a private authority, set AWS_CA_BUNDLE";
  if (status >= 300 && status < 400)
    return "set AWS_REGION or AWS_ENDPOINT_URL to where the bucket is";
  return (
    ADVICE[code] ?? (status === 0 || (code === "" && status < 500) ? CHECK_ENDPOINT : undefined)
  );
}

/** The digest headers of a body, which the store verifies. Object Lock requires the MD5. */
async function digestsOf(body: readonly Uint8Array[]): Promise<Record<string, string>> {
  const sha256 = createHash("sha256");
  const md5 = body.length === 0 || getFips() ? undefined : createHash("md5");
  let hashed = 0;
  for (const chunk of body) {
    sha256.update(chunk);
    md5?.update(chunk);
    hashed += chunk.length;
    if (hashed < HASHED_BYTES_PER_YIELD) continue;
    hashed = 0;
    await yieldToEventLoop();
  }
  return {
    "x-amz-content-sha256": sha256.digest("hex"),
    ...(md5 && { "content-md5": md5.digest("base64") }),
  };
}

/** RFC 3986, as the signature requires. */
function percentEncode(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
