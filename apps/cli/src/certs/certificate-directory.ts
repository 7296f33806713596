/** The directory of `titan certs`: NAME.crt and NAME.key for the CA, each node and each client. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf, UsageError } from "../errors.js";
import { createFile } from "../system/files.js";
import type { KeyedCertificate } from "./issue.js";

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export class CertificateDirectory {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  filesOf(name: string): { readonly certFile: string; readonly keyFile: string } {
    return { certFile: join(this.#path, `${name}.crt`), keyFile: join(this.#path, `${name}.key`) };
  }

  /** @throws UsageError with `advice` if either file exists */
  checkUnused(name: string, advice: string): void {
    const found = Object.values(this.filesOf(name)).find((file) => existsSync(file));
    if (found !== undefined) throw new UsageError(`${found} exists already: ${advice}`);
  }

  /** The CA that ca.key belongs to, and all of ca.crt, which holds several during a rotation. */
  async readCa(): Promise<KeyedCertificate & { readonly bundle: string }> {
    const { certFile, keyFile } = this.filesOf("ca");
    try {
      const bundle = await readFile(certFile, "utf8");
      const key = createPrivateKey(await readFile(keyFile));
      const found = (bundle.match(PEM_CERTIFICATE) ?? [])
        .map((block) => new X509Certificate(block))
        .find((certificate) => certificate.ca && certificate.checkPrivateKey(key));
      if (found === undefined) throw new Error("ca.key fits no CA in ca.crt");
      if (key.asymmetricKeyDetails?.namedCurve !== "prime256v1") {
        throw new Error("its key is not ECDSA P-256");
      }
      return { pem: found.toString(), key, expires: new Date(found.validTo), bundle };
    } catch (cause) {
      const why = messageOf(cause);
      const advice = "make one with `titan certs ca`, or name its directory with --dir";
      throw new UsageError(`no usable CA in ${this.#path} (${why}): ${advice}`, { cause });
    }
  }

  /** The certificate goes first, so that an interrupted rotation leaves a CA that works. */
  async write(name: string, { pem, key }: KeyedCertificate): Promise<void> {
    const { certFile, keyFile } = this.filesOf(name);
    // If this fails, so does the first file, with the reason.
    await mkdir(this.#path, { recursive: true }).catch(() => undefined);
    await replace(certFile, pem);
    await chmod(certFile, 0o644);
    await replace(keyFile, key.export({ type: "pkcs8", format: "pem" }).toString());
  }
}

async function replace(path: string, text: string): Promise<void> {
  const file = await createFile(path, { isSecret: path.endsWith(".key") });
  try {
    await file.write(text);
    await file.commit();
  } finally {
    await file.discard();
  }
}
