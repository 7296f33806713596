import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { TestAuthority } from "@titan/testkit";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { Handshakes } from "./connections.js";

const directory = mkdtempSync(join(tmpdir(), "titan-anchors-"));
afterAll(() => rmSync(directory, { recursive: true }));
const root = await TestAuthority.create(directory);

test.each([
  [{}, true],
  [{ isServer: false }, true],
  [{ isClient: false }, false],
  [{ days: [-2, -1] }, false],
] as const)(
  "an intermediate CA with %j that is trusted without its root authorizes a client: %s",
  async (options, isValid) => {
    const authority = await root.intermediate(options);
    const { certFile, keyFile } = await authority.client("alice");
    const pair = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
    const handshakes = new Handshakes(
      { ...pair, ca: [authority.pem], allowPartialTrustChain: true },
      { alpn: "h2", requestCert: true },
      () => undefined,
    );
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const client = connect({ ...pair, port, host: "127.0.0.1", rejectUnauthorized: false });
    client.on("error", () => undefined);
    onTestFinished(() => void (client.destroy(), server.close()));
    const [raw] = (await once(server, "connection")) as [Socket];
    const socket = await new Promise<Socket>((resolve) => handshakes.accept(raw, resolve));
    expect((socket as TLSSocket).authorized).toBe(isValid);
  },
);
