/** Encryption in transit. */
import { z } from "zod";
import { choice, path, setting, splitList, yesOrNo } from "./value-types.js";

/** The name that `titan certs` gives to the certificates of nodes. */
const NODE_NAME = "titan-node";

export const TLS_SETTINGS = {
  tlsEnabled: setting(
    yesOrNo().optional(),
    "",
    "Use TLS on all ports. Implied by --tls-cert-file; with =false all TLS settings are ignored.",
  ),
  tlsCertFile: setting(
    path().optional(),
    "FILE",
    "This node's certificate, then any intermediate ones (PEM). `titan certs` makes one. " +
      "All TLS files are read again when they change.",
  ),
  tlsKeyFile: setting(path().optional(), "FILE", "The certificate's private key (PEM)."),
  tlsCaFile: setting(
    path().optional(),
    "FILE",
    "The authorities that sign the certificates of nodes and clients (PEM). A cluster needs it.",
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
    "NoClientCert, RequestClientCert, RequireAnyClientCert, VerifyClientCertIfGiven (the default " +
      "with --tls-ca-file) or RequireAndVerifyClientCert. Nodes always verify each other.",
  ),
  tlsServerName: setting(
    z
      .string()
      .regex(/^[\w.:-]+$/, "expected a host name")
      .optional(),
    "NAME",
    "The name to expect in the certificates of other nodes, in place of their advertised hosts.",
  ),
  tlsNodeNames: setting(
    z
      .union([z.array(z.string()), z.string().transform(splitList)], "expected NAME,...")
      .pipe(z.array(z.string().min(1)).min(1, "expected at least one name"))
      .default([NODE_NAME]),
    "NAME,...",
    "A certificate is a node's if its common name or an alternative name is one of these. " +
      "*.example.com matches one label.",
  ),
  tlsMode: setting(
    choice("allow", "prefer", "require").optional(),
    "MODE",
    "The steps that move a running cluster to TLS. allow = accept both, dial plaintext; " +
      "prefer = accept both, dial TLS; require = only TLS (the default).",
  ),
};

export type TlsSettings = z.output<z.ZodObject<typeof TLS_SETTINGS>>;

export function usesTls(settings: TlsSettings): boolean {
  return settings.tlsEnabled ?? settings.tlsCertFile !== undefined;
}

/** What is wrong with the combination. An incomplete one must not fall back to plaintext. */
export function tlsConflict(settings: TlsSettings): string | undefined {
  const { tlsEnabled, tlsCertFile, tlsKeyFile, tlsCaFile, tlsClientAuth, tlsMode } = settings;
  const files = [tlsCertFile, tlsKeyFile, tlsCaFile];
  if (files.some((file) => file?.includes("-----BEGIN"))) {
    return "--tls-cert-file, --tls-key-file and --tls-ca-file take paths, not the files' contents";
  }
  const given = [...files, tlsEnabled, tlsClientAuth, tlsMode, settings.tlsServerName];
  if (tlsEnabled === false || given.every((value) => value === undefined)) return undefined;
  if (tlsCertFile === undefined || tlsKeyFile === undefined) {
    return "TLS needs both --tls-cert-file and --tls-key-file; `titan certs` makes them";
  }
  if (tlsCaFile === undefined && tlsClientAuth?.includes("Verify") === true) {
    return `--tls-client-auth ${tlsClientAuth} needs --tls-ca-file to verify certificates with`;
  }
  return undefined;
}
