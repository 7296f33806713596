import { X509Certificate } from "node:crypto";
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { systemClock } from "../src/system/clock.js";
import { FakeClient } from "./fake-client.js";
import { titan } from "./rig.js";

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

test("a node's certificate is marked and names its hosts, and a client's cannot serve", () => {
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
  ["client titan-node", "marks nodes"],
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

test("flags override variables, for every client that a command opens", async () => {
  const seen: unknown[] = [];
  const openClient = async ({ credentials }: ClientSettings) => {
    seen.push(credentials);
    return new FakeClient();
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

test("a token among the arguments is refused and not repeated", async () => {
  const { code, stderr } = await titan(["status", "--token=secret"]);
  expect(code).toBe(2);
  expect(stderr).not.toContain("secret");
});
