/** Makes keys and certificates. Only `titan certs` loads this file and its libraries. */
import "reflect-metadata";
import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";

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
  const caKey = ca?.key.export({ type: "pkcs8", format: "der" });
  const endMs = request.nowMs + request.validForMs;
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: new Date(request.nowMs - BACKDATE_MS),
    notAfter: new Date(Math.min(endMs, ca?.expires.getTime() ?? endMs)),
    publicKey,
    signingKey: caKey
      ? await subtle.importKey("pkcs8", caKey, ALGORITHM, false, ["sign"])
      : privateKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      ...extensionsOf(request),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer?.publicKey ?? publicKey),
    ],
  });
  const pem = `${certificate.toString("pem")}\n`;
  return { pem, key: KeyObject.from(privateKey), expires: certificate.notAfter };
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
  const names = hosts.map((value) => ({ type: isIP(value) > 0 ? "ip" : "dns", value }) as const);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(kind === "node" ? [serverAuth, clientAuth] : [clientAuth]),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
  ];
}
