/** Makes keys and certificates. Only `titan certs` loads this file and its libraries. */
import "reflect-metadata";
import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { UsageError } from "../errors.js";

export interface CertificateRequest {
  readonly kind: "ca" | "node" | "client";
  readonly commonName: string;
  readonly hosts: readonly string[];
  readonly nowMs: number;
  readonly validForMs: number;
}

export interface KeyedCertificate {
  readonly pem: string;
  readonly key: KeyObject;
  readonly expires: Date;
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
/** A new certificate also works on machines whose clocks are this far behind. */
const BACKDATE_MS = 3_600_000;

/** Without a `ca` the certificate signs itself. It never outlasts its CA. */
export async function issue(
  request: CertificateRequest,
  ca?: KeyedCertificate,
): Promise<KeyedCertificate> {
  const { subtle } = webcrypto;
  const { publicKey, privateKey } = await subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const subject = new x509.Name([{ CN: [request.commonName] }]);
  const issuer = ca && new x509.X509Certificate(ca.pem);
  const signingAlgorithm = ca === undefined ? ALGORITHM : algorithmOf(ca.key);
  // RFC 5280, 4.2.1.2: this must be the id that the CA states, however it was computed.
  const issuerId = issuer?.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const caKey = ca?.key.export({ type: "pkcs8", format: "der" });
  const endMs = request.nowMs + request.validForMs;
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: new Date(request.nowMs - BACKDATE_MS),
    notAfter: new Date(Math.min(endMs, ca?.expires.getTime() ?? endMs)),
    publicKey,
    signingKey: caKey
      ? await subtle.importKey("pkcs8", caKey, signingAlgorithm, false, ["sign"])
      : privateKey,
    signingAlgorithm,
    extensions: [
      ...extensionsOf(request),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      issuerId === undefined
        ? await x509.AuthorityKeyIdentifierExtension.create(issuer?.publicKey ?? publicKey)
        : new x509.AuthorityKeyIdentifierExtension(issuerId),
    ],
  });
  // Peers that trust only the root need the intermediate CA as well.
  const chain = ca !== undefined && issuer?.subject !== issuer?.issuer ? ca.pem : "";
  const pem = `${certificate.toString("pem")}\n${chain}`;
  return { pem, key: KeyObject.from(privateKey), expires: certificate.notAfter };
}

function algorithmOf(key: KeyObject): { name: string; namedCurve?: string; hash?: string } {
  const type = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType;
  if (type === "prime256v1") return ALGORITHM;
  if (type === "secp384r1") return { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" };
  if (type === "rsa") return { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
  throw new UsageError(`cannot sign with a CA key of type ${type}: use RSA, P-256 or P-384`);
}

function toAlternativeName(host: string): x509.JsonGeneralName {
  // The library misreads an IPv6 address with a dotted end. A URL has it in hexadecimal.
  if (isIP(host) === 6) return { type: "ip", value: new URL(`http://[${host}]`).host.slice(1, -1) };
  return { type: isIP(host) === 4 ? "ip" : "dns", value: host };
}

function extensionsOf({ kind, hosts }: CertificateRequest): x509.Extension[] {
  const { keyCertSign, cRLSign, digitalSignature } = x509.KeyUsageFlags;
  if (kind === "ca") {
    return [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
    ];
  }
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map(toAlternativeName);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(kind === "node" ? [serverAuth, clientAuth] : [clientAuth]),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
  ];
}
