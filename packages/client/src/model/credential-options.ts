/** How a client secures its connections and says who it is. */
import { checkOptions, isBytes, type OptionNames } from "@titan/platform";
import { hideProperties } from "@titan/platform/secrets";

/** Certificates and keys are PEM. Files are read again for each new connection. */
export interface TlsOptions {
  /** The authorities that may sign servers' certificates. @default those that Node trusts */
  readonly ca?: string | Uint8Array | undefined;
  /** The client's certificate, followed by any intermediate ones. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of the client's certificate. */
  readonly key?: string | Uint8Array | undefined;
  /** A file that holds `ca`. */
  readonly caFile?: string | undefined;
  /** A file that holds `cert`. */
  readonly certFile?: string | undefined;
  /** A file that holds `key`. */
  readonly keyFile?: string | undefined;
  /** The name that servers' certificates must have. @default the host of each node's address */
  readonly serverName?: string | undefined;
  /** Accepts any server, including an impostor. Only for experiments. @default false */
  readonly insecureSkipVerify?: boolean | undefined;
}

/** The options of a client that concern security. */
export interface CredentialOptions {
  /** Uses TLS for all nodes, also discovered ones. @default whether an endpoint has `https://` */
  readonly tls?: boolean | TlsOptions | undefined;
  /** A user's token. A function is called at first use, and whenever its token is refused. */
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /** A file that holds the token. It is read again whenever the token is refused. */
  readonly tokenFile?: string | undefined;
}

export interface ResolvedCredentials extends CredentialOptions {
  readonly tls: TlsOptions | undefined;
}

const TLS_NAMES: OptionNames<TlsOptions> = {
  ca: true,
  cert: true,
  key: true,
  caFile: true,
  certFile: true,
  keyFile: true,
  serverName: true,
  insecureSkipVerify: true,
};

/**
 * @returns undefined for plaintext without a token
 * @throws TypeError, RangeError
 */
export function resolveCredentials(
  options: CredentialOptions,
  endpoints: readonly string[],
): ResolvedCredentials | undefined {
  const secure = endpoints.find((endpoint) => /^https:/i.test(endpoint));
  const plain = endpoints.find((endpoint) => /^http:/i.test(endpoint));
  const { token, tokenFile } = options;
  const tls = options.tls ?? secure !== undefined;
  if (tls === false && secure !== undefined) {
    throw new RangeError(`the endpoint "${secure}" requires TLS, but TLS is disabled`);
  }
  if (tls !== false && plain !== undefined) {
    throw new RangeError(
      `the endpoint "${plain}" requires plaintext, but TLS is enabled: use https://`,
    );
  }
  if (token !== undefined && tokenFile !== undefined) {
    throw new TypeError("specify a token or a token file, not both");
  }
  checkLine(tokenFile, "tokenFile");
  if (tls !== false) return { tls: tls === true ? {} : checkTls(tls), token, tokenFile };
  return (token ?? tokenFile) === undefined ? undefined : { tls: undefined, token, tokenFile };
}

function checkTls(tls: TlsOptions): TlsOptions {
  checkOptions(tls, TLS_NAMES, "tls");
  for (const name of ["ca", "cert", "key"] as const) {
    const [content, file] = [tls[name], tls[`${name}File`]];
    checkLine(file, `tls.${name}File`);
    if (content === undefined) continue;
    if (file !== undefined) throw new TypeError(`specify tls.${name} or tls.${name}File, not both`);
    if (typeof content === "string" ? !content.includes("-----BEGIN") : !isBytes(content)) {
      throw new TypeError(`tls.${name} must be PEM text or bytes; for a path use tls.${name}File`);
    }
  }
  if (((tls.cert ?? tls.certFile) === undefined) !== ((tls.key ?? tls.keyFile) === undefined)) {
    throw new TypeError("specify a client certificate together with its key");
  }
  checkLine(tls.serverName, "tls.serverName", "host name");
  if (typeof (tls.insecureSkipVerify ?? false) !== "boolean") {
    throw new TypeError("tls.insecureSkipVerify must be true or false");
  }
  return { ...tls };
}

/** Makes the `authorization` header. @throws TypeError, RangeError */
export function toAuthorization(token: unknown, source: string): string {
  if (typeof token !== "string") throw new TypeError(`${source} is not a string`);
  if (/^[!-~]{1,8192}$/.test(token.trim())) return `Bearer ${token.trim()}`;
  throw new RangeError(`${source} must be one word of 1 to 8192 printable ASCII characters`);
}

/**
 * Rejects PEM content that was given in place of a path, so that a private key never ends up in an
 * error message.
 */
function checkLine(value: unknown, name: string, noun: string = "path"): void {
  if (value === undefined || (typeof value === "string" && /^(?!-----).+$/.test(value))) return;
  throw new TypeError(`${name} must be a ${noun} on one line, not the content of a file`);
}

/**
 * Reads the variables of the `titan` command: `TITAN_ENDPOINTS`, `TITAN_TOKEN`, `TITAN_TOKEN_FILE`
 * and `TITAN_TLS_*`. Empty ones count as not set. Use: `new TitanClient(optionsFromEnv())`.
 * @throws RangeError for a switch that is neither true nor false
 */
export function optionsFromEnv(
  env: Readonly<Record<string, string | undefined>> = process.env,
): CredentialOptions & { readonly endpoints?: readonly string[] } {
  const text = (name: string) => (env[name] === "" ? undefined : env[name]);
  const flag = (name: string): boolean | undefined => {
    const value = text(name);
    if (value === undefined) return undefined;
    if (!/^(true|false|1|0)$/.test(value)) throw new RangeError(`${name} must be true or false`);
    return value === "true" || value === "1";
  };
  const tls = {
    caFile: text("TITAN_TLS_CA_FILE"),
    certFile: text("TITAN_TLS_CERT_FILE"),
    keyFile: text("TITAN_TLS_KEY_FILE"),
    serverName: text("TITAN_TLS_SERVER_NAME"),
    insecureSkipVerify: flag("TITAN_TLS_INSECURE_SKIP_VERIFY"),
  };
  const isEnabled = flag("TITAN_TLS_ENABLED");
  const options = {
    endpoints: text("TITAN_ENDPOINTS")?.match(/[^,\s]+/g) ?? undefined,
    tls:
      isEnabled !== false && Object.values(tls).some(Boolean)
        ? hideProperties(tls, ["keyFile", "certFile"])
        : isEnabled,
    token: text("TITAN_TOKEN"),
    tokenFile: text("TITAN_TOKEN_FILE"),
  };
  const set = Object.fromEntries(
    Object.entries(options).filter(([, value]) => value !== undefined),
  );
  // A logger that writes JSON must show no secret, which may also stand in the place of its file.
  // A copy of the options has them all.
  const hidden = (value: unknown) => (value === undefined ? undefined : "(hidden)");
  const toJSON = (): object => ({
    ...set,
    token: hidden(set["token"]),
    tokenFile: hidden(set["tokenFile"]),
    ...(set["tls"] === tls && {
      tls: { ...tls, keyFile: hidden(tls.keyFile), certFile: hidden(tls.certFile) },
    }),
  });
  Object.defineProperty(set, "toJSON", { value: toJSON });
  return hideProperties(set, ["token", "tokenFile"]);
}
