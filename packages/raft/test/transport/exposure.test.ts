import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openHost } from "../../src/host/open-host.js";
import { nodeHostPorts } from "../../src/host/ports.js";
import { openService } from "../../src/service/index.js";
import type { TcpTransportOptions } from "../../src/transport/tcp-options.js";
import { TcpTransport } from "../../src/transport/tcp-transport.js";

const REFUSAL = /beyond loopback.*Pass tls.*insecure: true/;
const EXPOSED = "0.0.0.0:7101";

/** A transport binds its address only when it is started, which none of these is. */
function create(listen: string, options: TcpTransportOptions = {}): TcpTransport {
  return new TcpTransport({ nodeId: 1, cluster: "test", listen, ports: nodeHostPorts() }, options);
}

test.each([EXPOSED, "[::]:1", "10.0.0.1:1", "node-1.example:1", "127.0.0.1.example:1"])(
  "a transport needs mutual TLS or insecure to listen at %s",
  (listen) => {
    expect(() => create(listen)).toThrow(REFUSAL);
    expect(() => create(listen, { insecure: false })).toThrow(REFUSAL);
    expect(() => create(listen, { insecure: true })).not.toThrow();
    expect(() => create(listen, { tls: { ca: [] } })).not.toThrow();
  },
);

test.each(["127.0.0.1:0", "127.8.9.10:1", "localhost:1", "[::1]:1"])(
  "a transport needs neither at %s",
  (listen) => {
    expect(() => create(listen)).not.toThrow();
  },
);

test.each([{}, { ca: [], requestCert: false }, { ca: [], rejectUnauthorized: false }])(
  "TLS that does not verify who connects is not enough: %j",
  (tls) => {
    expect(() => create(EXPOSED, { tls })).toThrow(REFUSAL);
  },
);

test("insecure must be a boolean", () => {
  expect(() => create(EXPOSED, { insecure: "false" as never })).toThrow("insecure must be");
});

test("a host and a service are refused before they create their directory", async () => {
  const directory = join(tmpdir(), `titan-exposed-${crypto.randomUUID()}`);
  const member = { nodeId: 1, cluster: "test", directory, peers: { 1: "127.0.0.1:7101" } };
  const service = { ...member, initial: {}, apply: () => 1 };
  await expect(openHost({ ...member, listen: EXPOSED })).rejects.toThrow(REFUSAL);
  await expect(openService({ ...service, listen: EXPOSED })).rejects.toThrow(REFUSAL);
  expect(existsSync(directory)).toBe(false);
});

test("a host and a service pass insecure to their transport", async () => {
  // A directory that cannot be created ends each start after the check, and before the port is bound.
  const directory = join(import.meta.filename, "data");
  const peers = { 1: "127.0.0.1:7101" };
  const member = { nodeId: 1, cluster: "test", directory, peers, listen: EXPOSED };
  const service = { ...member, initial: {}, apply: () => 1 };
  await expect(openHost(member, { transport: { insecure: true } })).rejects.toThrow(directory);
  await expect(openService({ ...service, insecure: true })).rejects.toThrow(directory);
});
