/** Decides whether a connection is served, as a client's or as a node's. */

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { TlsSettings } from "../config/tls-settings.js";
import { type ClientCertificate, identify, nodeProblem } from "./certificates.js";

export interface ConnectionVerdict {
  readonly isPlaintext: boolean;
  /** Only a verified one. */
  readonly certificate?: ClientCertificate | undefined;
  /** Why it is not served at all. */
  readonly refusal?: string | undefined;
  /** Why it is not served as a node. */
  readonly nodeRefusal?: string | undefined;
}

const PLAINTEXT =
  "this port requires TLS, but the connection is plaintext: use an https:// endpoint or " +
  "--tls-ca-file; a node needs a certificate and --tls-mode prefer or require";
const MISSING =
  "a TLS client certificate is required: give --tls-cert-file and --tls-key-file " +
  "(SDK: tls.certFile and tls.keyFile)";
const UNTRUSTED = "is not signed by a CA in the server's --tls-ca-file: get one from such a CA";
const INVALID: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "has expired: renew it",
  CERT_NOT_YET_VALID: "is not valid yet: compare the clocks of the server and the issuer",
  DEPTH_ZERO_SELF_SIGNED_CERT: "is self-signed: get one from a CA in the server's --tls-ca-file",
  INVALID_PURPOSE: "is not meant for clients: get one with the key usage clientAuth",
};

export function judgeConnection(socket: Socket, settings: TlsSettings): ConnectionVerdict {
  const { tlsMode = "require", tlsCaFile, tlsNodeNames } = settings;
  if (!(socket instanceof TLSSocket)) {
    const refusal = tlsMode === "require" ? PLAINTEXT : undefined;
    return { isPlaintext: true, refusal, nodeRefusal: refusal };
  }
  const usual = tlsCaFile === undefined ? "NoClientCert" : "VerifyClientCertIfGiven";
  const policy = settings.tlsClientAuth ?? usual;
  const shown = socket.getPeerCertificate();
  if (shown?.raw === undefined) {
    const refusal = policy.startsWith("Require") ? MISSING : undefined;
    return { isPlaintext: false, refusal, nodeRefusal: `only nodes may do this, and ${MISSING}` };
  }
  if (!socket.authorized) {
    const code = String(socket.authorizationError);
    const nodeRefusal = `the TLS client certificate ${INVALID[code] ?? UNTRUSTED} (${code})`;
    const refusal = policy.includes("Verify") ? nodeRefusal : undefined;
    return { isPlaintext: false, refusal, nodeRefusal };
  }
  const certificate = identify(shown, tlsNodeNames);
  if (certificate.isNode) return { isPlaintext: false, certificate };
  return {
    isPlaintext: false,
    certificate: policy === "NoClientCert" ? undefined : certificate,
    nodeRefusal: `the TLS client certificate ${nodeProblem(shown, tlsNodeNames)}`,
  };
}
