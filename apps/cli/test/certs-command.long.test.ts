import "reflect-metadata";
import { KeyObject, webcrypto, X509Certificate } from "node:crypto";
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as x509 from "@peculiar/x509";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { systemClock } from "../src/system/clock.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const dir = mkdtempSync(join(tmpdir(), "titan-certs-"));
const certs = (line: string) =>
  titan(["certs", "--dir", dir, ...line.split(" ")], { ports: { clock: systemClock } });
const text = (name: string) => readFileSync(join(dir, `${name}.crt`), "utf8");
const read = (name: string) => new X509Certificate(text(name));

beforeAll(async () => {
  for (const line of ["ca", "node n1 db1 10.0.0.1 ::1", "client alice --valid-for 9999d"]) {
    expect(await certs(line)).toMatchObject({ code: 0, stderr: "" });
  }
}, 60_000);
afterAll(() => rmSync(dir, { recursive: true }));

test("a node certificate is marked as such and lists its hosts, and a client certificate cannot be used by a server", () => {
  const [ca, node, client] = [read("ca"), read("node-n1"), read("client-alice")];
  expect(node.checkIssued(ca) && node.verify(ca.publicKey)).toBe(true);
  expect(node.subject).toBe("CN=titan-node");
  expect(node.subjectAltName).toBe("DNS:db1, IP Address:10.0.0.1, IP Address:0:0:0:0:0:0:0:1");
  expect(client.keyUsage).toEqual(["1.3.6.1.5.5.7.3.2"]);
  expect(client.validTo).toBe(ca.validTo);
  expect(statSync(join(dir, "ca.key")).mode & 0o777).toBe(0o600);
});

test("a key that replaces a world-readable file is not world-readable", async () => {
  const key = join(dir, "client-carol.key");
  await certs("client carol");
  chmodSync(key, 0o604);
  await certs("client carol --overwrite");
  expect(statSync(key).mode & 0o777).toBe(0o600);
});

test.each([
  ["ca --overwrite", "--rotate"],
  ["node n1", "--overwrite"],
  ["node ../n1", "needs a name"],
  ["node n2 db2:7420", "without ports"],
  ["node n2 10.0.0.256", "not a host"],
  ["node n2 fe80::1%eth0", "zones"],
  ["client titan-node", "is reserved for nodes"],
  ["client bob --dir nowhere", "titan certs ca"],
])("certs %s is refused", async (line, advice) => {
  expect(await certs(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(advice) });
});

test("a rotation keeps the old CA trusted until it is retired", async () => {
  const old = text("ca");
  await certs("ca --rotate");
  expect(text("ca")).toContain(old);
  await certs("node n1 --overwrite");
  await certs("ca --retire");
  expect(text("ca")).not.toContain(old);
  expect(read("node-n1").verify(read("ca").publicKey)).toBe(true);
});

test("an IPv6 address that ends in dotted IPv4 notation is written correctly into a certificate", async () => {
  await certs("node mapped ::ffff:10.0.0.1");
  expect(read("node-mapped").subjectAltName).toBe("IP Address:0:0:0:0:0:FFFF:A00:1");
});

test.each([
  { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" },
  { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  {
    name: "RSASSA-PKCS1-v1_5",
    modulusLength: 2048,
    publicExponent: Uint8Array.of(1, 0, 1),
    hash: "SHA-256",
  },
])(
  "an imported intermediate CA with its own key ID can sign certificates: $name $hash",
  async (algorithm) => {
    const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
    const ca = await x509.X509CertificateGenerator.create({
      subject: "CN=Imported, O=Zürich",
      issuer: "CN=Root",
      publicKey: keys.publicKey,
      signingKey: keys.privateKey,
      signingAlgorithm: algorithm,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.SubjectKeyIdentifierExtension("0102030405060708"),
      ],
    });
    writeFileSync(join(dir, "ca.crt"), ca.toString("pem"));
    const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
    writeFileSync(join(dir, "ca.key"), key);
    expect(await certs("node n1 --overwrite")).toMatchObject({ code: 0 });
    expect(read("node-n1").checkIssued(read("ca"))).toBe(true);
    expect(read("node-n1").verify(read("ca").publicKey)).toBe(true);
    expect(text("node-n1")).toContain(text("ca"));
  },
);

test("flags override variables, for every client that a command opens", async () => {
  const seen: unknown[] = [];
  const openClient = async ({ credentials }: ClientSettings) => {
    seen.push(credentials);
    return testClient();
  };
  const env = { TITAN_TOKEN: "secret", TITAN_TLS_CA_FILE: "a", TITAN_TLS_SERVER_NAME: "db" };
  const words = "status --server db1 --tls-ca-file b --token-file t".split(" ");
  await titan(words, { env, ports: { openClient } });
  const expected = {
    TITAN_TLS_ENABLED: "true",
    TITAN_TLS_CA_FILE: "b",
    TITAN_TLS_SERVER_NAME: "db",
    TITAN_TOKEN_FILE: "t",
  };
  expect(seen).toEqual([expected, expected]);
});

test("a token passed as an argument is refused and not printed", async () => {
  const { code, stderr } = await titan(["status", "--token=secret"]);
  expect(code).toBe(2);
  expect(stderr).not.toContain("secret");
});
