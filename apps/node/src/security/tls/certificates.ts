/** Reads and checks a node's certificate, key and authorities, and the certificates of others. */

import { constants, type X509Certificate } from "node:crypto";
import {
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
} from "node:tls";
import { existingPart, reasonOf, reasonWithoutPath } from "@titan/platform";
import {
  type Pem,
  parseCertificates,
  parseKeyPair,
  pemText,
  TLS_PROTOCOL,
  trustOptions,
} from "@titan/platform/tls";
import type { TlsSettings } from "../../model/settings/tls-settings.js";

export interface CertificatePorts {
  readonly readFile: (path: string) => Promise<Uint8Array>;
  /** The time against which OpenSSL validates certificates. */
  readonly wallMs: () => number;
}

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

  const pair = parseKeyPair(cert, key);
  const [leaf, ...intermediates] = pair.chain;
  const outdated = dateProblem(leaf, ports.wallMs());
  if (outdated !== undefined) throw new RangeError(`${cert.source} ${outdated}`);
  const authorities = ca === undefined ? [] : parseCertificates(ca);
  const issuers = [...intermediates, ...authorities];
  const trust = trustOptions(authorities);
  const anchors = authorities.filter(
    (one) => trust.allowPartialTrustChain || one.subject === one.issuer,
  );
  const chains = chainsOf(leaf, issuers, anchors);
  const ends = chains.map((chain) => Math.min(...chain.map(({ validTo }) => Date.parse(validTo))));
  const options = {
    ...TLS_PROTOCOL,
    cert: pair.chain.map(String).join(""),
    key: pair.key,
    // An empty list trusts nobody, whereas no list would trust all public authorities.
    ...trust,
    honorCipherOrder: true,
    // A resumed session would skip the check of a certificate that has expired since.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
  const own = leaf.toLegacyObject();
  return {
    content,
    options,
    context: contextOf(options, cert),
    own,
    expiresAtMs: Date.parse(leaf.validTo),
    caExpiresAtMs: ends.length === 0 ? undefined : Math.max(...ends),
    peerProblem:
      chainProblem(ca, leaf, chains, ports.wallMs()) ?? nodeProblem(own, settings.tlsNodeNames),
  };
}

function contextOf(options: SecureContextOptions, { source }: Pem): SecureContext {
  try {
    return createSecureContext(options);
  } catch (cause) {
    throw new RangeError(`OpenSSL refuses ${source}: ${reasonOf(cause)}`, { cause });
  }
}

function chainProblem(
  ca: Pem | undefined,
  leaf: X509Certificate,
  chains: readonly X509Certificate[][],
  nowMs: number,
): string | undefined {
  if (ca === undefined) return "cannot be verified without --tls-ca-file, which a cluster needs";
  if (chains.length === 0) {
    return (
      `is not signed by a CA in ${ca.source}: its issuer is ${quoted(leaf.issuer)}. Add that CA ` +
      "or its root there, and any intermediate certificates after the node's own"
    );
  }
  const problems = chains.map(
    (chain) => chain.flatMap((one) => issuerProblem(one, nowMs) ?? [])[0],
  );
  return problems.includes(undefined) ? undefined : problems[0];
}

function issuerProblem(issuer: X509Certificate, nowMs: number): string | undefined {
  const name = quoted(issuer.subject);
  if (nowMs > Date.parse(issuer.validTo)) {
    return `is signed by a CA that has expired: replace the CA ${name}`;
  }
  const problem = hasNodeUsages(issuer.toLegacyObject())
    ? dateProblem(issuer, nowMs)
    : "does not allow both key usages, serverAuth and clientAuth";
  return problem && `is signed by the CA ${name}, which ${problem}`;
}

function quoted(name = ""): string {
  return JSON.stringify(name.replaceAll("\n", ", "));
}

async function read(flag: string, path: string, { readFile }: CertificatePorts): Promise<Pem> {
  const source = `${flag} ${path}`;
  try {
    return { source, text: pemText(await readFile(path)) };
  } catch (error) {
    // A certificate's file may hold its private key too.
    const shown = flag === "--tls-ca-file" ? path : existingPart(path);
    // oxlint-disable-next-line preserve-caught-error -- The cause repeats the path.
    throw new Error(
      `cannot read ${flag} ${shown} (${reasonWithoutPath(error)}): check its path and permissions`,
    );
  }
}

/** The holder of a verified certificate. */
export interface ClientCertificate {
  /** The common name, then the DNS, URI and email alternative names. */
  readonly names: readonly string[];
  readonly isNode: boolean;
}

/** The extended key usages serverAuth and clientAuth (RFC 5280, 4.2.1.12). */
const NODE_USAGES = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];

export function identify(
  certificate: PeerCertificate,
  nodeNames: readonly string[],
): ClientCertificate {
  // Node quotes unusual names and escapes their commas, so one name cannot pose as two.
  const alternatives = (certificate.subjectaltname ?? "")
    .split(", ")
    .flatMap((entry) => /^(?:DNS|URI|email):([^"]+)$/.exec(entry)?.[1] ?? []);
  const names = [...new Set([certificate.subject?.CN ?? [], alternatives].flat())];
  const isNamed = names.some((name) => nodeNames.some((pattern) => matches(name, pattern)));
  return { names, isNode: isNamed && hasNodeUsages(certificate) };
}

function matches(name: string, pattern: string): boolean {
  return name === pattern || name.replace(/^[\w-]+\./, "*.") === pattern;
}

function hasNodeUsages({ ext_key_usage: usages = NODE_USAGES }: PeerCertificate): boolean {
  return NODE_USAGES.every((usage) => usages.includes(usage));
}

/**
 * Returns why the certificate is not a node certificate, worded to follow "the certificate", or
 * undefined if it is one.
 */
export function nodeProblem(
  certificate: PeerCertificate,
  nodeNames: readonly string[],
): string | undefined {
  const { names, isNode } = identify(certificate, nodeNames);
  if (isNode) return undefined;
  if (!hasNodeUsages(certificate)) {
    return "is not a node certificate: a node needs one with both key usages, serverAuth and clientAuth";
  }
  return (
    `is not a node certificate: none of its names (${names.join(", ")}) is in --tls-node-names ` +
    `(${nodeNames.join(", ")}), which must list names that nodes have and clients do not`
  );
}

export function hostProblem(
  certificate: PeerCertificate,
  hosts: readonly string[],
): string | undefined {
  const missing = hosts.find((host) => checkServerIdentity(host, certificate) !== undefined);
  if (missing === undefined) return undefined;
  return (
    `is not valid for ${missing} (it has ${certificate.subjectaltname ?? "no hosts"}): issue one ` +
    "for that host, advertise another address, or set --tls-server-name on all nodes"
  );
}

function dateProblem(certificate: X509Certificate, nowMs: number): string | undefined {
  const { validFrom, validTo } = certificate;
  if (nowMs > Date.parse(validTo)) return `expired on ${validTo}: renew it`;
  if (nowMs >= Date.parse(validFrom)) return undefined;
  return `is not valid before ${validFrom}: wait, or correct this machine's clock`;
}

/**
 * Returns the issuer chains that lead from `certificate` to one of `anchors`. They serve only to
 * report mistakes early: OpenSSL decides in each handshake who is trusted.
 */
function chainsOf(
  certificate: X509Certificate,
  issuers: readonly X509Certificate[],
  anchors: readonly X509Certificate[],
): X509Certificate[][] {
  if (anchors.some(({ raw }) => raw.equals(certificate.raw))) return [[certificate]];
  const signers = issuers.filter(
    (issuer) => certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey),
  );
  const others = issuers.filter((issuer) => !signers.includes(issuer));
  return signers.flatMap((signer) =>
    chainsOf(signer, others, anchors).map((chain) => [signer, ...chain]),
  );
}
