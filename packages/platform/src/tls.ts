/**
 * The TLS helpers that the SDK and the server share. They have their own entry point, so that
 * stores do not load them.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { decodeText } from "./text.js";

/** Only ciphers with forward secrecy and authenticated encryption, the cheapest first. */
export const TLS_PROTOCOL = {
  minVersion: "TLSv1.2",
  ciphers: [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "ECDHE+AES128+AESGCM",
    "ECDHE+AESGCM",
    "ECDHE+CHACHA20",
  ].join(":"),
} as const;

/** Unsupported versions of Bun. Some of them accept a certificate that names another host. */
const OLD_BUN = /^(0|1\.[0-4])\./;

/** @throws RangeError on a runtime that cannot be trusted to check a certificate's names */
export function checkTlsRuntime(): void {
  const version = process.versions["bun"] ?? "";
  if (OLD_BUN.test(version)) throw new RangeError(`TLS needs Bun 1.5 or later, not ${version}`);
}

/** PEM text, and what error messages call it. */
export interface Pem {
  readonly text: string;
  readonly source: string;
}

/** The text of a PEM file, without the byte order marks of files that were joined, and with line feeds. */
export function pemText(content: string | Uint8Array): string {
  const text = typeof content === "string" ? content : decodeText(content);
  return text.replace(/\uFEFF/g, "").replace(/\r\n?/g, "\n");
}

type Chain = [X509Certificate, ...X509Certificate[]];

/** @throws RangeError unless there is at least one certificate, and all are complete */
export function parseCertificates({ text, source }: Pem): Chain {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g) ?? [];
  const [first, ...others] = blocks.map((block) => {
    try {
      return new X509Certificate(restoreLines(block));
    } catch (cause) {
      throw new RangeError(`${source} contains a corrupt certificate: copy it again`, { cause });
    }
  });
  if (first !== undefined) return [first, ...others];
  throw new RangeError(
    `${source} contains no certificate: expected PEM ("BEGIN CERTIFICATE")${describeContent(text)}`,
  );
}

/** Repairs PEM that YAML has indented, or whose line breaks became spaces or `\n` in a variable. */
function restoreLines(text: string): string {
  return text.replace(
    /(-----BEGIN [A-Z ]+-----)([^-]*)(-----END [A-Z ]+-----)/g,
    (_block, begin: string, body: string, end: string) =>
      ["", begin, ...(body.replace(/\\[rn]|\s/g, "").match(/.{1,64}/g) ?? []), end, ""].join("\n"),
  );
}

/** Says what a file holds instead of the expected PEM, without quoting it. */
function describeContent(text: string): string {
  const label = /-----BEGIN ([A-Z\d ]{1,40})-----/.exec(text)?.[1];
  if (label !== undefined) return `, but found "BEGIN ${label}"`;
  if (text.trim() === "") return ", but it is empty";
  if (text.includes("LS0tLS1CRUdJTi")) return ", but it is encoded in base64: decode it";
  const isBinary = text.startsWith("0") && text.includes("\uFFFD");
  return isBinary ? ", but it is binary (DER or PKCS#12): convert it with openssl" : "";
}

/**
 * @returns the key as PEM, and the chain reordered so that the key's certificate comes first
 * @throws RangeError unless `key` belongs to one of the certificates
 */
export function parseKeyPair(cert: Pem, key: Pem): { readonly chain: Chain; readonly key: string } {
  const all = parseCertificates(cert);
  const parsed = parseKey(key);
  // A CA's key that was given by mistake must not turn the CA into this side's identity.
  const own = all.find((one, at) => (at === 0 || !one.ca) && one.checkPrivateKey(parsed));
  if (own === undefined) {
    throw new RangeError(
      `${key.source} does not match ${cert.source}: use the key that the certificate was issued for`,
    );
  }
  return {
    chain: [own, ...all.filter((one) => one !== own)],
    key: parsed.export({ type: "pkcs8", format: "pem" }),
  };
}

/**
 * The options of a secure context that trusts `authorities`. If one of them is an intermediate CA
 * without its issuer, a chain may end at any of them; otherwise it must reach a root.
 */
export function trustOptions(authorities: readonly X509Certificate[]): {
  readonly ca: string[];
  readonly allowPartialTrustChain: boolean;
} {
  const subjects = new Set(authorities.map(({ subject }) => subject));
  const allowPartialTrustChain = authorities.some(({ ca, issuer }) => ca && !subjects.has(issuer));
  return { ca: authorities.map(String), allowPartialTrustChain };
}

/** @throws RangeError */
export function parseKey({ text, source }: Pem): KeyObject {
  if (text.includes("ENCRYPTED")) {
    throw new RangeError(`${source} has a passphrase: remove it with "openssl pkey"`);
  }
  try {
    // Deno reads a key only if nothing else surrounds it.
    const [block = text] =
      /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]+-----/.exec(text) ?? [];
    return createPrivateKey(restoreLines(block).trim());
  } catch (cause) {
    const message = `${source} contains no private key: expected PEM ("BEGIN PRIVATE KEY")`;
    throw new RangeError(message + describeContent(text), { cause });
  }
}

/** The server name to send. grpc-js always sends one, and RFC 6066 forbids IP addresses. */
export function serverNameIndication(name: string): string {
  return isIP(name) === 0 ? name : "ip.invalid";
}

/**
 * Extracts the reason why a grpc-js channel could not connect from the `details` of a failed call.
 */
export function connectionProblem(details: string): string {
  const inner = /Last error: (.+?)\.? Resolution note:/s.exec(details)?.[1] ?? details;
  return inner.replace(/^Error( \[\w+\])?: /, "").replace(/ \(\d{4}-\d\d-\d\dT[^)]*\)$/, "");
}

const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/has expired/, "renew the server's certificate or its CA's, or correct this machine's clock"],
  [/not yet valid/, "compare this machine's clock with that of the certificate's issuer"],
  [
    /does not match certificate/,
    "use a host that the certificate names, or set --tls-server-name (SDK: tls.serverName)",
  ],
  [
    /unable to (verify|get)/,
    "the server's CA is not trusted here; add it to --tls-ca-file (SDK: tls.caFile). If it is " +
      "there, the server's certificate file lacks an intermediate certificate",
  ],
  [
    /self.signed|signature failure/,
    "the server's CA is not trusted here; add it to --tls-ca-file (SDK: tls.caFile)",
  ],
  [
    /certificate purpose/,
    "the server needs a certificate with the key usage serverAuth, from a CA that allows it",
  ],
];

/** Says what to do about a failed handshake with a server; undefined for other failures. */
export function explainHandshake(message: string): string | undefined {
  if (/wrong version number|packet length too long/.test(message)) {
    return "TLS failed: the server speaks plaintext; give it a certificate, or connect without TLS";
  }
  const advice = ADVICE.find(([pattern]) => pattern.test(message))?.[1];
  return advice === undefined ? undefined : `TLS failed: ${message.trim()}: ${advice}`;
}
