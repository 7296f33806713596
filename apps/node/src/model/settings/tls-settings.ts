/** Encryption in transit. */
import { z } from "zod";
import { choice, path, setting, textList, yesOrNo } from "./value-types.js";

/** The name that `titan certs` gives to the certificates of nodes. */
const NODE_NAME = "titan-node";

export const TLS_SETTINGS = {
  tlsEnabled: setting(
    yesOrNo().optional(),
    "",
    "Use TLS on all ports. Implied by --tls-cert-file. With --tls-enabled=false, all other TLS settings are ignored.",
  ),
  tlsCertFile: setting(
    path().optional(),
    "FILE",
    "This node's certificate, followed by any intermediate certificates (PEM). `titan certs` generates one. All TLS files are reloaded when they change, and on SIGHUP.",
  ),
  tlsKeyFile: setting(path().optional(), "FILE", "The certificate's private key (PEM)."),
  tlsCaFile: setting(
    path().optional(),
    "FILE",
    "CA certificates used to verify nodes and clients (PEM). Required for TLS with more than one node.",
  ),
  tlsClientAuth: setting(
    choice(
      "NoClientCert",
      "RequestClientCert",
      "RequireAnyClientCert",
      "VerifyClientCertIfGiven",
      "RequireAndVerifyClientCert",
    ).optional(),
    "POLICY",
    "Client certificate policy: NoClientCert, RequestClientCert, RequireAnyClientCert, VerifyClientCertIfGiven (the default with --tls-ca-file) or RequireAndVerifyClientCert. Nodes always verify each other.",
  ),
  tlsServerName: setting(
    z
      .string("expected a host name")
      .regex(/^[\w.:-]+$/, "expected a host name")
      .optional(),
    "NAME",
    "Name to expect in the certificates of other nodes, instead of their advertised hosts.",
  ),
  tlsNodeNames: setting(
    textList("expected NAME,...")
      .pipe(z.array(z.string().min(1)).min(1, "expected at least one name"))
      .default([NODE_NAME]),
    "NAME,...",
    "Common names or subject alternative names that identify a certificate as belonging to a node. A wildcard, as in *.example.com, matches one label. [default: titan-node]",
  ),
  tlsMode: setting(
    choice("allow", "prefer", "require").optional(),
    "MODE",
    "Stage of migrating a running cluster to TLS: allow (accept both, connect in plaintext), prefer (accept both, connect with TLS) or require (TLS only). [default: require]",
  ),
};

export type TlsSettings = z.output<z.ZodObject<typeof TLS_SETTINGS>>;

export function usesTls(settings: TlsSettings): boolean {
  return settings.tlsEnabled ?? settings.tlsCertFile !== undefined;
}

/**
 * Returns a message if the TLS settings are inconsistent or incomplete. Incomplete settings must
 * not fall back to plaintext.
 */
export function tlsConflict(settings: TlsSettings): string | undefined {
  const { tlsEnabled, tlsCertFile, tlsKeyFile, tlsCaFile, tlsClientAuth, tlsMode } = settings;
  const files = [tlsCertFile, tlsKeyFile, tlsCaFile];
  if (files.some((file) => file?.includes("-----BEGIN"))) {
    return "--tls-cert-file, --tls-key-file and --tls-ca-file take paths, not the files' contents";
  }
  const given = [...files, tlsEnabled, tlsClientAuth, tlsMode, settings.tlsServerName];
  if (tlsEnabled === false || given.every((value) => value === undefined)) return undefined;
  if (tlsCertFile === undefined || tlsKeyFile === undefined) {
    return "TLS needs both --tls-cert-file and --tls-key-file; `titan certs` generates them";
  }
  if (tlsCaFile === undefined && tlsClientAuth?.includes("Verify") === true) {
    return `--tls-client-auth ${tlsClientAuth} needs --tls-ca-file to verify certificates`;
  }
  return undefined;
}
