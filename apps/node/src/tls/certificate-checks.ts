/** What a certificate says about its holder, and whether other nodes would accept it. */
import type { X509Certificate } from "node:crypto";
import { checkServerIdentity, type PeerCertificate } from "node:tls";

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

/** Why the certificate is not a node's, as the rest of a sentence about it. */
export function nodeProblem(
  certificate: PeerCertificate,
  nodeNames: readonly string[],
): string | undefined {
  const { names, isNode } = identify(certificate, nodeNames);
  if (isNode) return undefined;
  if (!hasNodeUsages(certificate)) {
    return "is not a node's: a node needs one with both key usages, serverAuth and clientAuth";
  }
  return (
    `is not a node's: none of its names (${names.join(", ")}) is in --tls-node-names ` +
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

export function dateProblem(certificate: X509Certificate, nowMs: number): string | undefined {
  const { validFrom, validTo } = certificate;
  if (nowMs > Date.parse(validTo)) return `expired on ${validTo}: renew it`;
  if (nowMs >= Date.parse(validFrom)) return undefined;
  return `is not valid before ${validFrom}: wait, or correct this machine's clock`;
}

/**
 * The time until which `certificate` has a chain to a root among `authorities`; 0 without a chain.
 * This only finds mistakes early. OpenSSL decides who is trusted, in each handshake.
 */
export function trustedUntilMs(
  certificate: X509Certificate,
  issuers: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): number {
  const isTrusted = authorities.some(({ raw }) => raw.equals(certificate.raw));
  if (isTrusted && certificate.subject === certificate.issuer) {
    return Date.parse(certificate.validTo);
  }
  const signers = issuers.filter(
    (issuer) => certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey),
  );
  const others = issuers.filter((issuer) => !signers.includes(issuer));
  const ends = signers.map((signer) =>
    Math.min(Date.parse(signer.validTo), trustedUntilMs(signer, others, authorities)),
  );
  return Math.max(0, ...ends);
}
