/** Reads `s3://` URLs and the `AWS_*` variables. No message quotes a value that may be secret. */

import { BackupError } from "../model/errors.js";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface WebIdentity {
  readonly tokenFile: string;
  readonly roleArn: string;
  readonly sessionName: string;
  readonly endpoint: URL;
}

export interface S3Settings {
  readonly identity: Credentials | WebIdentity;
  readonly region: string;
  /** Absent for AWS. */
  readonly endpoint: URL | undefined;
  readonly isPathStyle: boolean;
  readonly caFile: string | undefined;
  readonly maxAttempts: number;
}

export const REGION = /^[\w-]{1,64}$/;
/** Leaves room for the names in a backup, within S3's 1,024 bytes. */
const MAX_PATH_BYTES = 850;
const DEFAULT_ATTEMPTS = 8;

const refusal = (message: string) => new BackupError("BACKUP_IO", message);

/** The path is taken literally, as by the AWS CLI. @returns a path without outer slashes */
export function parseS3Url(url: string): { bucket: string; path: string } {
  const [, bucket, rest = ""] = /^s3:\/\/([^/]*)(.*)$/is.exec(url) ?? [];
  if (bucket === undefined) {
    const scheme = url.slice(0, url.indexOf(":"));
    throw refusal(
      `cannot use this ${scheme}: URL; specify a directory or s3://bucket/path, and set AWS_ENDPOINT_URL for a store other than AWS`,
    );
  }
  if (/[:@]/.test(bucket) || /\?.*=/s.test(url)) {
    throw refusal(
      "an s3:// URL takes only a bucket and a path: put credentials and the endpoint in the AWS_* variables",
    );
  }
  if (!/^[a-z\d][\w.-]{1,253}[a-z\d]$/i.test(bucket)) {
    throw refusal(`${url} has no valid bucket name: specify s3://bucket/path`);
  }
  const segments = rest.split("/").filter((segment) => segment !== "");
  const path = segments.join("/");
  if (segments.some((one) => one === "." || one === "..") || /[\p{Cc}\p{Cs}]/u.test(path)) {
    throw refusal(`the path of an s3:// URL cannot contain ".", ".." or control characters`);
  }
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) {
    throw refusal(`the path of an s3:// URL may have at most ${MAX_PATH_BYTES} bytes`);
  }
  return { bucket, path };
}

export function readS3Settings(environment: Environment, bucket: string): S3Settings {
  // A Kubernetes secret that was made from a file often ends in a line break.
  const get = (name: string) => environment[name]?.trim() || undefined;
  const region = get("AWS_REGION") ?? get("AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!REGION.test(region)) throw refusal("AWS_REGION must be a region, such as eu-west-1");
  const attempts = get("AWS_MAX_ATTEMPTS") ?? String(DEFAULT_ATTEMPTS);
  if (!/^([1-9]\d?|100)$/.test(attempts)) throw refusal("AWS_MAX_ATTEMPTS must be from 1 to 100");
  const endpoint = endpointOf(get, "AWS_ENDPOINT_URL_S3");
  const style = get("AWS_S3_FORCE_PATH_STYLE")?.toLowerCase();
  if (style !== undefined && style !== "true" && style !== "false") {
    throw refusal("AWS_S3_FORCE_PATH_STYLE must be true or false");
  }
  const prefersPath = style === undefined ? endpoint !== undefined : style === "true";
  const isAddress = /^(\[.*|[\d.]+)$/.test(endpoint?.hostname ?? "");
  return {
    identity: identityOf(get, region),
    region,
    endpoint,
    // A wildcard certificate does not cover a bucket with dots.
    isPathStyle: prefersPath || isAddress || !/^[a-z\d-]{3,63}$/.test(bucket),
    caFile: get("AWS_CA_BUNDLE"),
    maxAttempts: Number(attempts),
  };
}

/** @param region differs from that of the settings if the bucket is elsewhere */
export function bucketUrl(settings: S3Settings, bucket: string, region: string): string {
  const { protocol, host, pathname } = settings.endpoint ?? awsEndpoint("s3", region);
  const base = pathname.replace(/\/+$/, "");
  return settings.isPathStyle
    ? `${protocol}//${host}${base}/${bucket}`
    : `${protocol}//${bucket}.${host}${base}`;
}

function awsEndpoint(service: string, region: string): URL {
  const suffix = region.startsWith("cn-") ? ".cn" : "";
  return new URL(`https://${service}.${region}.amazonaws.com${suffix}`);
}

type Get = (name: string) => string | undefined;

function endpointOf(get: Get, specific: string): URL | undefined {
  const name = get(specific) === undefined ? "AWS_ENDPOINT_URL" : specific;
  const text = get(name);
  if (text === undefined) return undefined;
  if (/^https?:\/\/[^@?#]+$/i.test(text) && URL.canParse(text)) return new URL(text);
  throw refusal(`${name} must be a URL such as https://s3.example.com, without credentials`);
}

function identityOf(get: Get, region: string): Credentials | WebIdentity {
  const pair = (first: string, second: string): [string, string] | undefined => {
    const [a, b] = [get(first), get(second)];
    if (a !== undefined && b !== undefined) return [a, b];
    if (a === b) return undefined;
    throw refusal(
      a ? `${first} is set, but ${second} is not` : `${second} is set, but ${first} is not`,
    );
  };
  const keys = pair("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY");
  if (keys !== undefined) {
    // These go into headers, whose own error would quote them.
    for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"]) {
      if (/[^!-~]/.test(get(name) ?? "")) throw refusal(`${name} contains an invalid character`);
    }
    const sessionToken = get("AWS_SESSION_TOKEN");
    return {
      accessKeyId: keys[0],
      secretAccessKey: keys[1],
      ...(sessionToken && { sessionToken }),
    };
  }
  const role = pair("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN");
  if (role === undefined) {
    throw refusal(
      "s3:// needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_ROLE_ARN and " +
        "AWS_WEB_IDENTITY_TOKEN_FILE. Profiles and instance metadata are not read; to use them, run " +
        '`eval "$(aws configure export-credentials --format env)"` first',
    );
  }
  return {
    tokenFile: role[0],
    roleArn: role[1],
    sessionName: get("AWS_ROLE_SESSION_NAME") ?? "titan-backup",
    endpoint: endpointOf(get, "AWS_ENDPOINT_URL_STS") ?? awsEndpoint("sts", region),
  };
}
