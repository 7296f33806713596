/** The directory of `titan certs`: NAME.crt and NAME.key for the CA, each node and each client. */

import { existsSync } from "node:fs";
import { chmod, mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { reasonOf } from "@titan/platform";
import { type Pem, parseCertificates, parseKey, pemText } from "@titan/platform/tls";
import { UsageError } from "../errors.js";
import { createFile } from "../system/files.js";
import type { KeyedCertificate } from "./issue.js";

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
    if (found !== undefined) throw new UsageError(`${found} already exists: ${advice}`);
  }

  /**
   * Reads the CA whose key is ca.key. `bundle` is all of ca.crt, which has several CAs during a
   * rotation.
   */
  async readCa(): Promise<KeyedCertificate & { readonly bundle: string }> {
    const { certFile, keyFile } = this.filesOf("ca");
    try {
      const all = parseCertificates(await readPem(certFile));
      const key = parseKey(await readPem(keyFile));
      // A CA that was renewed with the same key may be listed twice.
      const [found] = all
        .filter((certificate) => certificate.ca && certificate.checkPrivateKey(key))
        .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
      if (found === undefined) throw new Error("ca.key matches no CA in ca.crt");
      const bundle = all.map(String).join("");
      return { pem: found.toString(), key, expires: new Date(found.validTo), bundle };
    } catch (cause) {
      const why = reasonOf(cause);
      const advice = "create one with `titan certs ca`, or name its directory with --dir";
      throw new UsageError(`no usable CA in ${this.#path} (${why}): ${advice}`, { cause });
    }
  }

  /** The certificate goes first, so that an interrupted rotation leaves a CA that works. */
  async write(name: string, { pem, key }: KeyedCertificate): Promise<void> {
    const { certFile, keyFile } = this.filesOf(name);
    // Ignore a failure here. Writing the first file then fails too, and reports the reason.
    await mkdir(this.#path, { recursive: true }).catch(() => undefined);
    await replace(certFile, pem);
    await chmod(certFile, 0o644);
    await replace(keyFile, key.export({ type: "pkcs8", format: "pem" }));
  }
}

async function readPem(source: string): Promise<Pem> {
  return { source, text: pemText(await readFile(source)) };
}

async function replace(path: string, text: string): Promise<void> {
  await using file = await createFile(path, { isSecret: path.endsWith(".key") });
  await file.write(text);
  await file.commit();
}
