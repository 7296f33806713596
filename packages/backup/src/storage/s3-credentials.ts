/**
 * Gets credentials from one of AWS's providers, which is loaded on first use. AWS's default chain is
 * not used, because it ends by asking instance metadata and reads only the process's variables.
 */

import { readFile } from "node:fs/promises";
import { globalAgent } from "node:https";
import { reasonOf } from "@titan/platform";
import { BackupError, io, unusable } from "../model/errors.js";
import { RequestFailure } from "./s3-http.js";
import { type Credentials, checkHeader, NO_CREDENTIALS, type S3Settings } from "./s3-settings.js";

const RENEWAL_MARGIN_MS = 900_000;
const RENEWAL_RETRY_MS = 10_000;
const REQUEST_TIMEOUT_MS = 10_000;

export class S3Credentials {
  readonly #settings: S3Settings;
  readonly #nowMs: () => number;
  #current: Credentials | undefined;
  #expiresAtMs = -Infinity;
  #renewAtMs = -Infinity;
  #renewal: Promise<Credentials> | undefined;
  #identityToken: string | undefined;

  constructor(settings: S3Settings, nowMs: () => number) {
    this.#settings = settings;
    this.#nowMs = nowMs;
  }

  /** The values that no message may contain. */
  get secrets(): (string | undefined)[] {
    const { identity } = this.#settings;
    const token =
      identity.kind === "container"
        ? identity["awsContainerAuthorizationToken"]
        : this.#identityToken;
    return [this.#current?.sessionToken, this.#current?.secretAccessKey, token];
  }

  /** Valid credentials are renewed in the background, and stay in use if that fails. */
  async get(ca: string | undefined): Promise<Credentials> {
    const now = this.#nowMs();
    const valid = now < this.#expiresAtMs ? this.#current : undefined;
    if (valid !== undefined && now < this.#renewAtMs) return valid;
    this.#renewal ??= this.#renew(ca).finally(() => {
      this.#renewal = undefined;
    });
    this.#renewal.catch(() => {});
    return valid ?? this.#renewal;
  }

  /** Stops using credentials that the store has refused. @returns whether others may exist */
  discard(): boolean {
    this.#expiresAtMs = -Infinity;
    return this.#settings.identity.kind !== "keys";
  }

  /** The settings from which the credentials come, for messages. */
  get #source(): string {
    const { identity } = this.#settings;
    switch (identity.kind) {
      case "keys":
        return "the environment";
      case "role":
        return "AWS_ROLE_ARN";
      case "profile": {
        const files = [identity.filepath, identity.configFilepath].filter((file) => file !== "");
        return `the profile "${identity.profile}" in ${files.join(" or ")}`;
      }
      case "container":
        return identity["awsContainerAuthorizationTokenFile"]
          ? "the container's agent, with AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
          : "the container's agent";
      case "instance":
        return "instance metadata";
    }
  }

  async #renew(ca: string | undefined): Promise<Credentials> {
    this.#renewAtMs = this.#nowMs() + RENEWAL_RETRY_MS;
    const loaded = await this.#load(ca);
    checkHeader(`the access key ID from ${this.#source}`, loaded.accessKeyId);
    checkHeader(`the session token from ${this.#source}`, loaded.sessionToken);
    this.#current = loaded;
    this.#expiresAtMs = this.#current.expiration?.getTime() ?? Infinity;
    const lifeMs = this.#expiresAtMs - this.#nowMs();
    this.#renewAtMs = this.#expiresAtMs - Math.min(lifeMs / 2, RENEWAL_MARGIN_MS);
    return this.#current;
  }

  async #load(ca: string | undefined): Promise<Credentials> {
    const { identity, region } = this.#settings;
    if (identity.kind === "keys") return identity;
    const timeout = REQUEST_TIMEOUT_MS;
    const limits = { requestTimeout: timeout, throwOnRequestTimeout: true };
    // The global agent's options include the proxy of NODE_USE_ENV_PROXY.
    const httpsAgent = { ...globalAgent.options, ca, timeout, keepAlive: false };
    const requestHandler = { ...limits, httpsAgent };
    // A missing region, or the mode "auto", would be looked up in instance metadata.
    const parentClientConfig = { region, requestHandler };
    const clientConfig = { requestHandler, maxAttempts: 1, defaultsMode: "standard" } as const;
    try {
      const providers = await import("./aws-providers.js");
      switch (identity.kind) {
        case "role": {
          // Kubernetes replaces the token in this file regularly.
          const action = `read AWS_WEB_IDENTITY_TOKEN_FILE (${identity.tokenFile})`;
          const token = await io(action, () => readFile(identity.tokenFile, "utf8"));
          this.#identityToken = token.trim();
          const sts = { ...clientConfig, region, endpoint: identity.endpoint.href };
          const options = { ...identity, webIdentityToken: token.trim(), clientConfig: sts };
          return await providers.fromWebToken(options)();
        }
        case "profile": {
          const options = { ...identity, clientConfig, parentClientConfig, ignoreCache: true };
          return await providers.fromIni(options)();
        }
        case "container":
          return await providers.fromHttp({ ...identity, timeout, maxRetries: 0 })();
        case "instance":
          return await providers.fromInstanceMetadata({ timeout: 2000 })();
      }
    } catch (error) {
      throw error instanceof BackupError ? error : this.#failureOf(error as ProviderError);
    }
  }

  #failureOf(error: ProviderError): Error {
    const { kind } = this.#settings.identity;
    const [reason = ""] = reasonOf(error).split("\n");
    const problem = `getting the ${kind}'s credentials failed: ${reason} (from ${this.#source})`;
    if (kind === "profile" && error.name === "CredentialsProviderError") {
      if (reason.includes("sso login")) return unusable(problem);
      if (this.#current === undefined) return unusable(`${NO_CREDENTIALS}; ${problem}`);
    }
    // A provider has put a token or a source profile's key into a header of its own request.
    if (error.code === "ERR_INVALID_CHAR") return unusable(problem);
    const response = { statusCode: error.$metadata?.httpStatusCode, headers: {} };
    return new RequestFailure(problem, error.Code ?? "NoCredentials", response);
  }
}

interface ProviderError extends Error {
  readonly code?: string;
  readonly Code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
}
