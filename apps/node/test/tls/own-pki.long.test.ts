/** Certificate files as other tools issue them and as operators assemble them. */
import { randomUUID, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import type { TlsOptions } from "@titan/client";
import { TestAuthority } from "@titan/testkit";
import { afterAll, expect, test } from "vitest";
import { TlsRig } from "./rig.js";

const rig = new TlsRig();
afterAll(() => rig.close());
const root = await TestAuthority.create(rig.directory);
const middle = await root.intermediate();
const files = await middle.node();
const { caFile } = middle;
const node = await rig.node({ ...files, httpAddr: "127.0.0.1:0" });
const read = (path: string) => readFileSync(path, "utf8");

function file(content: string | Buffer): string {
  const path = join(rig.directory, randomUUID());
  writeFileSync(path, content);
  return path;
}

function status({ address }: { address: string }, tls: TlsOptions) {
  return rig
    .client({ endpoints: [address], tls, discovery: false, retry: { maxAttempts: 1 } })
    .status();
}

test("an intermediate CA without its root is trusted by nodes and clients", async () => {
  const second = await rig.node({ ...files, nodeId: "second", join: [node.address] });
  const client = rig.client({ endpoints: [second.address], tls: await middle.client("alice") });
  await client.put("k", "v");
  expect(await client.get("k")).toBe("v");
});

test("trusting an intermediate CA does not extend trust to other intermediates of the same root", async () => {
  const sibling = await root.intermediate();
  const { certFile, keyFile } = await sibling.client("mallory");
  const cert = read(certFile) + sibling.pem + root.pem;
  await expect(status(node, { caFile, cert, keyFile })).rejects.toThrow(/not signed by a CA/);
  await expect(status(node, { caFile: sibling.caFile })).rejects.toThrow(/not trusted/);
});

test.each([
  [{ days: [-2, -1] }, /CA that has expired/, /has expired/],
  [{ days: [1, 2] }, /CA .* is not valid before/, /not yet valid/],
  [{ isServer: false }, /CA .* does not allow both key usages/, /TLS failed/],
] as const)("an intermediate CA with %j is refused", async (options, byMember, byClient) => {
  const own = await (await root.intermediate(options)).node();
  await expect(rig.node({ ...own, join: [node.address] })).rejects.toThrow(byMember);
  await expect(status(await rig.node(own), { caFile: own.tlsCaFile })).rejects.toThrow(byClient);
});

test("a TLS error names a missing intermediate certificate as a cause", async () => {
  const alone = await rig.node({ ...files, tlsCaFile: root.caFile });
  await expect(status(alone, { caFile: root.caFile })).rejects.toThrow(/lacks an intermediate/);
});

test("a certificate chain is accepted in any order, and in the same file as its private key", async () => {
  const all = file(root.pem + middle.pem + read(files.tlsKeyFile) + read(files.tlsCertFile));
  const own = await rig.node({ tlsCertFile: all, tlsKeyFile: all, tlsCaFile: root.caFile });
  const tls = { caFile: root.caFile, certFile: all, keyFile: all };
  expect(await status(own, tls)).toMatchObject({ nodeId: own.nodeId });
});

test.each(["\\n", " ", "\n    "])(
  "PEM text is accepted when its line breaks have been replaced by %j",
  async (separator) => {
    const [ca, cert, key] = [caFile, files.tlsCertFile, files.tlsKeyFile].map((path) =>
      read(path).replaceAll("\n", separator),
    );
    expect(await status(node, { ca, cert, key })).toMatchObject({ nodeId: node.nodeId });
  },
);

test.each([
  [/is empty/, ""],
  [/DER/, new X509Certificate(middle.pem).raw],
  [/base64/, btoa(middle.pem)],
  [/found "BEGIN CERTIFICATE REQUEST"/, middle.pem.replaceAll("CATE-", "CATE REQUEST-")],
  [/found "BEGIN PRIVATE KEY"/, read(files.tlsKeyFile)],
])("the error for a wrong certificate file describes the problem: %s", async (message, content) => {
  await expect(rig.node({ ...files, tlsCertFile: file(content) })).rejects.toThrow(message);
});

test("a TLS health probe that offers only HTTP/1.0 is accepted", async () => {
  const port = Number(node.httpAddress?.split(":")[1]);
  const socket = connect({
    host: "127.0.0.1",
    port,
    ca: root.pem + middle.pem,
    ALPNProtocols: ["http/1.0"],
  });
  await once(socket, "secureConnect");
  socket.write("GET /livez HTTP/1.0\r\n\r\n");
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200/);
});
