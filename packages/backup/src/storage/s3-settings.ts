/** Reads `s3://` URLs and the `AWS_*` variables. No message quotes a value that may be secret. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { unusable } from "../model/errors.js";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** Where credentials come from, with the options of AWS's provider for that source. */
type Identity =
  | ({ kind: "keys" } & Credentials)
  | { kind: "role"; tokenFile: string; roleArn: string; roleSessionName: string; endpoint: URL }
  | { kind: "profile"; profile: string; filepath: string; configFilepath: string }
  | { kind: "container"; [option: `awsContainer${string}`]: string }
  | { kind: "instance" };

export interface S3Settings {
  readonly identity: Identity;
  readonly region: string;
  /** A custom endpoint. It is undefined for AWS itself. */
  readonly endpoint: URL | undefined;
  readonly isPathStyle: boolean;
  readonly caFile: string | undefined;
  readonly maxAttempts: number;
  /** The headers that ask for server-side encryption of a new object. */
  readonly encryption: Readonly<Record<string, string>>;
}

export const REGION = /^[\w-]{1,64}$/;
/** Leaves room for the names in a backup, within S3's 1,024 bytes. */
const MAX_PATH_BYTES = 850;
const DEFAULT_ATTEMPTS = 8;
export const NO_CREDENTIALS =
  "s3:// needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or " +
  "AWS_EC2_METADATA_DISABLED=false to use the role of an EC2 instance";

/** The path is taken literally, as by the AWS CLI. @returns a path without outer slashes */
export function parseS3Url(url: string): { bucket: string; path: string } {
  const [, bucket, rest = ""] = /^s3:\/\/([^/]*)(.*)$/is.exec(url) ?? [];
  if (bucket === undefined) {
    const scheme = url.slice(0, url.indexOf(":"));
    throw unusable(
      `cannot use this ${scheme}: URL; specify a directory or s3://bucket/path, and set AWS_ENDPOINT_URL for a store other than AWS`,
    );
  }
  if (/[:@]/.test(bucket) || /\?.*=/s.test(url)) {
    throw unusable(
      "an s3:// URL takes only a bucket and a path: put credentials and the endpoint in the AWS_* variables",
    );
  }
  if (!/^[a-z\d][\w.-]{1,253}[a-z\d]$/i.test(bucket)) {
    throw unusable(`${url} has no valid bucket name: specify s3://bucket/path`);
  }
  const segments = rest.split("/").filter((segment) => segment !== "");
  const path = segments.join("/");
  if (segments.some((one) => one === "." || one === "..") || /[\p{Cc}\p{Cs}]/u.test(path)) {
    throw unusable(`the path of an s3:// URL cannot contain ".", ".." or control characters`);
  }
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) {
    throw unusable(`the path of an s3:// URL may have at most ${MAX_PATH_BYTES} bytes`);
  }
  return { bucket, path };
}

export function readS3Settings(environment: Environment, bucket: string): S3Settings {
  // A Kubernetes secret that was made from a file often ends in a line break.
  const get = (name: string) => environment[name]?.trim() || undefined;
  const region = get("AWS_REGION") ?? get("AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!REGION.test(region)) throw unusable("AWS_REGION must be a region, such as eu-west-1");
  const attempts = get("AWS_MAX_ATTEMPTS") ?? String(DEFAULT_ATTEMPTS);
  if (!/^([1-9]\d?|100)$/.test(attempts)) throw unusable("AWS_MAX_ATTEMPTS must be from 1 to 100");
  const endpoint = endpointOf(get, "AWS_ENDPOINT_URL_S3");
  const style = get("AWS_S3_FORCE_PATH_STYLE")?.toLowerCase();
  if (style !== undefined && style !== "true" && style !== "false") {
    throw unusable("AWS_S3_FORCE_PATH_STYLE must be true or false");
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
    encryption: encryptionOf(get),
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

/** The domains of AWS's separate partitions, by the prefix of their regions. */
const AWS_DOMAINS = [
  ["cn-", "amazonaws.com.cn"],
  ["eusc-", "amazonaws.eu"],
  ["us-iso-", "c2s.ic.gov"],
  ["us-isob-", "sc2s.sgov.gov"],
  ["us-isof-", "csp.hci.ic.gov"],
  ["eu-isoe-", "cloud.adc-e.uk"],
] as const;

function awsEndpoint(service: string, region: string): URL {
  const domain = AWS_DOMAINS.find(([prefix]) => region.startsWith(prefix))?.[1] ?? "amazonaws.com";
  return new URL(`https://${service}.${region}.${domain}`);
}

/** Checks a value for an HTTP header, whose own validation would quote it and not name it. */
export function checkHeader(setting: string, value: string | undefined): void {
  if (!/[^!-~]/.test(value ?? "")) return;
  throw unusable(
    `${setting} contains an invalid character, such as a space or a typographic quote`,
  );
}

type Get = (name: string) => string | undefined;

function endpointOf(get: Get, specific: string): URL | undefined {
  const name = get(specific) === undefined ? "AWS_ENDPOINT_URL" : specific;
  const text = get(name);
  if (text === undefined) return undefined;
  if (/^https?:\/\/[^@?#]+$/i.test(text) && URL.canParse(text)) return new URL(text);
  throw unusable(`${name} must be a URL such as https://s3.example.com, without credentials`);
}

function identityOf(get: Get, region: string): Identity {
  const pair = (first: string, second: string): [string, string] | undefined => {
    const [a, b] = [get(first), get(second)];
    if (a !== undefined && b !== undefined) return [a, b];
    if (a === b) return undefined;
    throw unusable(
      a ? `${first} is set, but ${second} is not` : `${second} is set, but ${first} is not`,
    );
  };
  const keys = pair("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY");
  if (keys !== undefined) {
    checkHeader("AWS_ACCESS_KEY_ID", keys[0]);
    checkHeader("AWS_SESSION_TOKEN", get("AWS_SESSION_TOKEN"));
    const sessionToken = get("AWS_SESSION_TOKEN");
    return {
      kind: "keys",
      accessKeyId: keys[0],
      secretAccessKey: keys[1],
      ...(sessionToken && { sessionToken }),
    };
  }
  const role = pair("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN");
  if (role === undefined) return ambientIdentityOf(get);
  return {
    kind: "role",
    tokenFile: role[0],
    roleArn: role[1],
    roleSessionName: get("AWS_ROLE_SESSION_NAME") ?? "titan-backup",
    endpoint: endpointOf(get, "AWS_ENDPOINT_URL_STS") ?? awsEndpoint("sts", region),
  };
}

/** Unset options are empty, because a provider would look up missing ones in `process.env`. */
function ambientIdentityOf(get: Get): Identity {
  const home = get("HOME") ?? get("USERPROFILE");
  const files = {
    filepath: get("AWS_SHARED_CREDENTIALS_FILE") ?? (home ? join(home, ".aws/credentials") : ""),
    configFilepath: get("AWS_CONFIG_FILE") ?? (home ? join(home, ".aws/config") : ""),
  };
  const profile = get("AWS_PROFILE");
  if (profile !== undefined) return { kind: "profile", profile, ...files };
  const agent = {
    awsContainerCredentialsRelativeUri: get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") ?? "",
    awsContainerCredentialsFullUri: get("AWS_CONTAINER_CREDENTIALS_FULL_URI") ?? "",
    awsContainerAuthorizationToken: get("AWS_CONTAINER_AUTHORIZATION_TOKEN") ?? "",
    awsContainerAuthorizationTokenFile: get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") ?? "",
  };
  if (agent.awsContainerCredentialsRelativeUri || agent.awsContainerCredentialsFullUri) {
    // Unlike a key, this header may have several words.
    const token = agent.awsContainerAuthorizationToken.replaceAll(" ", "");
    checkHeader("AWS_CONTAINER_AUTHORIZATION_TOKEN", token);
    return { kind: "container", ...agent };
  }
  if (get("AWS_EC2_METADATA_DISABLED")?.toLowerCase() === "false") {
    // This provider reads its endpoint from `process.env`, which must match the given variables.
    const name = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    if ([undefined, process.env[name]?.trim()].includes(get(name))) return { kind: "instance" };
    throw unusable(`${name} must be set for the process, not only in the option env`);
  }
  if (!Object.values(files).some((file) => existsSync(file))) throw unusable(NO_CREDENTIALS);
  return { kind: "profile", profile: "default", ...files };
}

function encryptionOf(get: Get): Record<string, string> {
  const header = "x-amz-server-side-encryption";
  const key = get("AWS_SSE_KMS_KEY_ID");
  const method = get("AWS_SERVER_SIDE_ENCRYPTION") ?? (key && "aws:kms");
  if (method === undefined) return {};
  if (!["AES256", "aws:kms", "aws:kms:dsse"].includes(method))
    throw unusable("AWS_SERVER_SIDE_ENCRYPTION must be AES256, aws:kms or aws:kms:dsse");
  if (key === undefined) return { [header]: method };
  if (method === "AES256") throw unusable("AWS_SSE_KMS_KEY_ID cannot be used with AES256");
  checkHeader("AWS_SSE_KMS_KEY_ID", key);
  return { [header]: method, [`${header}-aws-kms-key-id`]: key };
}
