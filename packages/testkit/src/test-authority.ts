/** A certificate authority for tests, which also issues certificates that are wrong on purpose. */
import { KeyObject, randomUUID, webcrypto } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";

export interface TestCertificateOptions {
  readonly hosts?: readonly string[];
  /** The start and end of validity, in days from now. @default [-1, 365] */
  readonly days?: readonly [number, number];
  /** Whether servers may use it too. @default false */
  readonly isServer?: boolean;
  /** Whether clients may use it. @default true */
  readonly isClient?: boolean;
  readonly isSelfSigned?: boolean;
  /** Makes an intermediate CA. With `isServer: false`, it may only sign for clients. */
  readonly isAuthority?: boolean;
}

/** Fits the SDK's `tls` option. */
export type TestClientFiles = Readonly<Record<"certFile" | "keyFile" | "caFile", string>>;
/** Fits the settings of a node. */
export type TestNodeFiles = Readonly<Record<"tlsCertFile" | "tlsKeyFile" | "tlsCaFile", string>>;

interface Signed {
  readonly subject: string;
  readonly pem: string;
  readonly key: webcrypto.CryptoKey;
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;

export class TestAuthority {
  readonly caFile: string;
  readonly pem: string;
  readonly #directory: string;
  readonly #root: Signed;

  private constructor(directory: string, root: Signed) {
    this.#directory = directory;
    this.#root = root;
    this.pem = root.pem;
    this.caFile = join(directory, `${randomUUID()}.crt`);
  }

  /** @param directory exists, and receives all files; several authorities may share it */
  static async create(directory: string): Promise<TestAuthority> {
    const authority = new TestAuthority(directory, await sign(`CA ${randomUUID()}`, {}));
    await writeFile(authority.caFile, authority.pem);
    return authority;
  }

  /** Makes an intermediate CA, whose `caFile` holds only its own certificate. */
  async intermediate(options: TestCertificateOptions = {}): Promise<TestAuthority> {
    const all = { isServer: true, ...options, isAuthority: true };
    const signed = await sign(`CA ${randomUUID()}`, all, this.#root);
    const authority = new TestAuthority(this.#directory, signed);
    await writeFile(authority.caFile, authority.pem);
    return authority;
  }

  /** Issues a certificate that any node on the loopback interface can use. */
  async node(options: TestCertificateOptions = {}, name = "titan-node"): Promise<TestNodeFiles> {
    const hosts = ["localhost", "127.0.0.1"];
    const files = await this.client(name, { hosts, isServer: true, ...options });
    return { tlsCertFile: files.certFile, tlsKeyFile: files.keyFile, tlsCaFile: files.caFile };
  }

  async client(name: string, options: TestCertificateOptions = {}): Promise<TestClientFiles> {
    const { pem, key } = await sign(name, options, this.#root);
    const base = join(this.#directory, randomUUID());
    await writeFile(`${base}.crt`, pem);
    await writeFile(`${base}.key`, KeyObject.from(key).export({ type: "pkcs8", format: "pem" }));
    return { certFile: `${base}.crt`, keyFile: `${base}.key`, caFile: this.caFile };
  }
}

async function sign(name: string, options: TestCertificateOptions, root?: Signed): Promise<Signed> {
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const { hosts = [], days = [-1, 365], isServer = false, isSelfSigned = false } = options;
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const self = { subject: `CN=${name}`, key: keys.privateKey };
  const issuer = root === undefined || isSelfSigned ? self : root;
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const usages = [
    ...(options.isClient === false ? [] : [clientAuth]),
    ...(isServer ? [serverAuth] : []),
  ];
  const names = hosts.map((value) => ({ type: isIP(value) > 0 ? "ip" : "dns", value }) as const);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: self.subject,
    issuer: issuer.subject,
    notBefore: new Date(Date.now() + days[0] * DAY_MS),
    notAfter: new Date(Date.now() + days[1] * DAY_MS),
    publicKey: keys.publicKey,
    signingKey: issuer.key,
    signingAlgorithm: ALGORITHM,
    extensions: [
      root === undefined
        ? new x509.BasicConstraintsExtension(true, undefined, true)
        : new x509.ExtendedKeyUsageExtension(usages),
      ...(options.isAuthority ? [new x509.BasicConstraintsExtension(true, 0, true)] : []),
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return { ...self, pem: `${certificate.toString("pem")}\n` };
}
