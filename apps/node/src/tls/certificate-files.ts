/** Reads and checks a node's certificate, key and authorities. */
import { constants } from "node:crypto";
import {
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
} from "node:tls";
import { reasonOf } from "@titan/platform";
import {
  checkKeyPair,
  decodeText,
  type Pem,
  parseCertificates,
  TLS_PROTOCOL,
} from "@titan/platform/tls";
import type { TlsSettings } from "../config/tls-settings.js";
import { dateProblem, nodeProblem, trustedUntilMs } from "./certificate-checks.js";

export interface CertificatePorts {
  readonly readFile: (path: string) => Promise<Uint8Array>;
  /** The time by which OpenSSL judges certificates. */
  readonly wallMs: () => number;
}

/** The files at one moment. */
export interface Certificates {
  readonly content: string;
  readonly options: Omit<SecureContextOptions, "ca"> & { readonly ca: string[] };
  readonly context: SecureContext;
  readonly own: PeerCertificate;
  readonly expiresAtMs: number;
  readonly caExpiresAtMs: number | undefined;
  /** Why other nodes would refuse the certificate. A single node can serve clients regardless. */
  readonly peerProblem: string | undefined;
}

/**
 * @returns `previous` if no file has changed
 * @throws Error that names the file and says what to do
 */
export async function loadCertificates(
  settings: TlsSettings,
  ports: CertificatePorts,
  previous?: Certificates,
): Promise<Certificates> {
  const { tlsCertFile = "", tlsKeyFile = "", tlsCaFile } = settings;
  const cert = await read("--tls-cert-file", tlsCertFile, ports);
  const key = await read("--tls-key-file", tlsKeyFile, ports);
  const ca = tlsCaFile === undefined ? undefined : await read("--tls-ca-file", tlsCaFile, ports);
  const content = [cert.text, key.text, ca?.text].join();
  if (content === previous?.content) return previous;

  const [leaf, ...intermediates] = parseCertificates(cert);
  checkKeyPair(cert, key);
  const outdated = dateProblem(leaf, ports.wallMs());
  if (outdated !== undefined) throw new RangeError(`${cert.source} ${outdated}`);
  const authorities = ca === undefined ? [] : parseCertificates(ca);
  const untilMs = trustedUntilMs(leaf, [...intermediates, ...authorities], authorities);
  const options = {
    ...TLS_PROTOCOL,
    cert: [leaf, ...intermediates].map(String).join(""),
    key: key.text,
    // An empty list trusts nobody, whereas no list would trust all public authorities.
    ca: authorities.map(String),
    honorCipherOrder: true,
    // A resumed session would skip the check of a certificate that has expired since.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
  const own = leaf.toLegacyObject();
  return {
    content,
    options,
    context: createSecureContext(options),
    own,
    expiresAtMs: Date.parse(leaf.validTo),
    caExpiresAtMs: untilMs === 0 ? undefined : untilMs,
    peerProblem: chainProblem(ca, untilMs, ports) ?? nodeProblem(own, settings.tlsNodeNames),
  };
}

function chainProblem(ca: Pem | undefined, untilMs: number, { wallMs }: CertificatePorts) {
  if (ca === undefined) return "cannot be verified without --tls-ca-file, which a cluster needs";
  if (untilMs >= wallMs()) return undefined;
  if (untilMs > 0) return "is signed by a CA that has expired: replace the CA";
  return (
    `is not signed by a CA in ${ca.source}: add its root CA there, and any intermediate ` +
    "certificates after the node's own"
  );
}

async function read(flag: string, path: string, { readFile }: CertificatePorts): Promise<Pem> {
  const source = `${flag} ${path}`;
  try {
    return { source, text: decodeText(await readFile(path)) };
  } catch (cause) {
    const message = `cannot read ${source} (${reasonOf(cause)}): check its path and permissions`;
    throw new Error(message, { cause });
  }
}
