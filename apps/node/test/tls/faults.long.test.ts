import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer as createHttpServer } from "node:http";
import { createSecureServer } from "node:http2";
import { get } from "node:https";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import type { TlsOptions } from "@titan/client";
import { ClusterServiceDefinition } from "@titan/proto";
import { TcpTransport } from "@titan/raft/transport";
import { TestAuthority, type TestClientFiles, type TestNodeFiles } from "@titan/testkit";
import { ChannelCredentials, createChannel, createClient, Status } from "nice-grpc";
import { HealthDefinition } from "nice-grpc-server-health";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { createDialer } from "../../src/cluster/join/cluster-dialer.js";
import { settingsSchema } from "../../src/model/settings/settings.js";
import { nodePorts } from "../../src/model/store-ports.js";
import { MAX_NEW_CONNECTIONS, NEW_CONNECTION_MS } from "../../src/security/tls/connections.js";
import { DRAIN_MS, type NodeTlsDeps, openTls } from "../../src/security/tls/node-tls.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { LONG_TIMEOUT_MS, loggerInto, TlsRig, until } from "./rig.js";

vi.setConfig({ testTimeout: LONG_TIMEOUT_MS });
const rig = new TlsRig();
afterAll(() => rig.close());
const ca = await TestAuthority.create(rig.directory);
const other = await TestAuthority.create(rig.directory);
const { caFile } = ca;
const [files, alice] = [await ca.node(), await ca.client("alice")];
const node = await rig.node(files);
const plainNode = await rig.node({ ...files, tlsEnabled: false });
const wrong = {
  expired: await ca.node({ days: [-2, -1] }),
  early: await ca.node({ days: [1, 2] }),
  elsewhere: await ca.node({ hosts: ["db.example"] }),
  selfSigned: await ca.node({ isSelfSigned: true }),
  foreign: { ...(await other.node()), tlsCaFile: caFile },
  unmarked: await ca.node({}, "web.apps.example"),
  clientOnly: await ca.node({ isServer: false }),
};
const host = "127.0.0.1";
const portOf = (address: string) => Number(address.split(":")[1]);

function asClient({ tlsCertFile, tlsKeyFile }: TestNodeFiles): TestClientFiles {
  return { caFile, certFile: tlsCertFile, keyFile: tlsKeyFile };
}

function pemOf({ certFile, keyFile }: TestClientFiles) {
  return { ca: Buffer.from(ca.pem), cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

function put(address: string, tls?: TlsOptions) {
  return rig.client({ endpoints: [address], tls, retry: { maxAttempts: 1 } }).put("k", "v");
}

async function tlsOf(settings: object, clock: NodeTlsDeps["clock"] = nodePorts().clock) {
  const tls = await openTls(settingsSchema.parse(settings), { clock, logger: loggerInto(rig.log) });
  onTestFinished(() => tls!.close());
  return tls!;
}

async function serverWith(shown: TestNodeFiles): Promise<string> {
  const server = createSecureServer(pemOf(asClient(shown))).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/** Dials a node's Raft port as a member would. @returns "up", or the first fault */
function dialRaft(target: RunningNode, shown?: TestClientFiles): Promise<string | undefined> {
  const { clusterId: cluster } = partsOf(target).cluster.map.current;
  return new Promise((resolve, reject) => {
    const transport = new TcpTransport(
      { nodeId: 9, cluster, listen: `${host}:0`, ports: nodePorts() },
      {
        peers: { 1: target.raftAddress },
        observer: { onFault: resolve },
        ...(shown && { tls: pemOf(shown) }),
      },
    );
    onTestFinished(() => transport.close());
    const onPeerState = (_peer: unknown, state: string) => resolve(state);
    const onStream = () => Promise.reject(new Error("no stream is expected"));
    transport.start({ onFrame: () => undefined, onStream, onPeerState }).catch(reject);
  });
}

describe("a node's TLS files", () => {
  test.each([
    [/expired on .*renew/, wrong.expired],
    [/not valid before/, wrong.early],
    [/not valid for 127.0.0.1/, wrong.elsewhere],
    [/not signed by a CA/, wrong.selfSigned],
    [/not signed by a CA in --tls-ca-file/, wrong.foreign],
    [/--tls-node-names/, wrong.unmarked],
    [/both key usages/, wrong.clientOnly],
    [/does not match/, { ...files, tlsKeyFile: alice.keyFile }],
    [/cannot read --tls-key-file/, { ...files, tlsKeyFile: rig.directory }],
    [/contains no private key/, { ...files, tlsKeyFile: caFile }],
    [/contains no certificate/, { ...files, tlsCaFile: alice.keyFile }],
    [/without --tls-ca-file/, { ...files, tlsCaFile: undefined }],
    [/needs both/, { tlsEnabled: true }],
    [/needs both --tls-cert-file/, { tlsCaFile: caFile }],
  ])("prevent startup when invalid, with the error %s", async (message, settings) => {
    await expect(rig.node({ ...settings, join: [node.address] })).rejects.toMatchObject({
      code: "NODE_CONFIG_INVALID",
      message: expect.stringMatching(message),
    });
  });

  test.each(["utf8", "utf16le"] as const)("may be %s with a BOM and CRLF", async (encoding) => {
    const own = await (await TestAuthority.create(rig.directory)).node();
    for (const file of Object.values(own)) {
      const content = readFileSync(file, "utf8").trim().replaceAll("\n", "\r\n");
      writeFileSync(file, `\uFEFF${content}`, encoding);
    }
    await put((await rig.node(own)).address, { ...asClient(own), caFile: own.tlsCaFile });
  });

  test("are not replaced by ones that other nodes would refuse", async () => {
    const own = await ca.node();
    const tls = await tlsOf(own);
    copyFileSync(wrong.foreign.tlsCertFile, own.tlsCertFile);
    copyFileSync(wrong.foreign.tlsKeyFile, own.tlsKeyFile);
    await rig.logged(/previous ones stay in use.*not signed/);
    expect(tls.stats().isReloadFailing).toBe(true);
    expect(await createDialer(tls).hello(node.address, {})).toMatchObject({ nodeId: node.nodeId });
  });

  test("may come from another PKI, with its own names", async () => {
    await using cluster = await TestCluster.start({
      ...(await ca.node({ hosts: ["db.example"] }, "n1.db.example")),
      tlsNodeNames: "*.db.example",
      tlsServerName: "db.example",
      nodes: 2,
      shards: 1,
    });
    await cluster.client().put("k", "v");
  });
});

describe("a client", () => {
  test.each([
    [/has expired: renew/, wrong.expired],
    [/not yet valid( or the system clock is incorrect)?: compare/, wrong.early],
    [/--tls-server-name/, wrong.elsewhere],
    [/self.signed.*--tls-ca-file/, wrong.selfSigned],
    [/CA is not trusted/, wrong.foreign],
    [/serverAuth/, wrong.clientOnly],
  ])("refuses a server with %s", async (message, shown) => {
    await expect(put(await serverWith(shown), { caFile })).rejects.toThrow(message);
  });

  test.each([
    [/has expired/, asClient(wrong.expired)],
    [/not valid yet/, asClient(wrong.early)],
    [/self-signed/, asClient(wrong.selfSigned)],
    [/not signed by a CA/, asClient(wrong.foreign)],
    [/requires TLS, but the connection is plaintext.*SDK: tls\.caFile/, undefined],
  ])("is refused with %s", async (message, tls) => {
    await expect(put(node.address, tls)).rejects.toMatchObject({
      code: "CLIENT_PERMISSION_DENIED",
      outcome: "not-applied",
      message: expect.stringMatching(message),
    });
  });

  test.each([
    ["NoClientCert", [true, true, true]],
    ["RequestClientCert", [true, true, true]],
    ["RequireAnyClientCert", [false, true, true]],
    ["VerifyClientCertIfGiven", [true, false, true]],
    ["RequireAndVerifyClientCert", [false, false, true]],
  ] as const)(
    "with a missing, an untrusted and a valid certificate is handled by the policy %s",
    async (tlsClientAuth, served) => {
      const target = await rig.node({ ...files, tlsClientAuth });
      const puts = [{ caFile }, asClient(wrong.foreign), alice].map((tls) =>
        put(target.address, tls),
      );
      const results = await Promise.allSettled(puts);
      expect(results.map(({ status }) => status === "fulfilled")).toEqual(served);
      expect(await dialRaft(target, asClient(wrong.foreign))).toBe("unauthorized");
      expect(await dialRaft(target, asClient(files))).toBe("up");
    },
  );

  test("gets a clear error from a plaintext server", async () => {
    await expect(put(`https://${plainNode.address}`)).rejects.toThrow(/server speaks plaintext/);
  });

  test("skips certificate verification only when configured to", async () => {
    await expect(put(`https://${node.address}`)).rejects.toThrow(/not trusted/);
    await put(node.address, { insecureSkipVerify: true });
  });

  test("that was refused can connect once its certificate files are renewed", async () => {
    const tls = await ca.client("alice", { days: [-2, -1] });
    const client = rig.client({ endpoints: [node.address], tls });
    await expect(client.put("k", "v")).rejects.toThrow(/expired/);
    copyFileSync(alice.certFile, tls.certFile);
    copyFileSync(alice.keyFile, tls.keyFile);
    await client.put("k", "v");
  });

  test("may check health in plaintext", async () => {
    const channel = createChannel(node.address);
    onTestFinished(() => channel.close());
    expect(await createClient(HealthDefinition, channel).check({ service: "" })).toMatchObject({
      status: 1,
    });
  });
});

describe("TLS between nodes", () => {
  test.each([
    ["a client's", alice],
    ["another server's", asClient(wrong.unmarked)],
    ["a client's with the nodes' name", asClient(wrong.clientOnly)],
  ])("a certificate of the same CA is refused if it is %s", async (_, shown) => {
    expect(await dialRaft(node, shown)).toBe("unauthorized");
    const { ca: root, key, cert } = pemOf(shown);
    const channel = createChannel(node.address, ChannelCredentials.createSsl(root, key, cert), {
      "grpc.ssl_target_name_override": "localhost",
    });
    onTestFinished(() => channel.close());
    const client = createClient(ClusterServiceDefinition, channel);
    await expect(client.hello({})).rejects.toMatchObject({ code: Status.PERMISSION_DENIED });
    await expect(client.join({})).rejects.toMatchObject({ code: Status.PERMISSION_DENIED });
  });

  test("the connecting node reports why the TLS connection to its peer failed", async () => {
    const dialer = createDialer(await tlsOf(files));
    const [unmarked, elsewhere] = [
      await serverWith(wrong.unmarked),
      await serverWith(wrong.elsewhere),
    ];
    await Promise.all([
      expect(dialer.hello(unmarked, {})).rejects.toThrow(/is not a node certificate/),
      expect(dialer.hello(elsewhere, {})).rejects.toThrow(/--tls-server-name/),
      expect(dialer.hello(plainNode.address, {})).rejects.toThrow(/speaks plaintext/),
      expect(createDialer(undefined).hello(node.address, {})).rejects.toThrow(/requires TLS/),
    ]);
  });

  test("the Raft port reports a peer that uses plaintext where TLS is expected, and the reverse", async () => {
    expect(await dialRaft(await rig.node(files))).toBe("unauthorized");
    await rig.logged(/unauthorized.*connection is plaintext/);
    void dialRaft(plainNode, asClient(files));
    await rig.logged(/the peer uses TLS, but this port is plaintext/);
  });
});

describe("TLS handshakes", () => {
  const HALF_A_HELLO = Buffer.from([0x16, 3, 1, 2, 0, 1]);
  const kept = <Kind extends Socket>(socket: Kind): Kind => {
    onTestFinished(() => void socket.destroy());
    return socket.on("error", () => undefined).resume();
  };

  test("choose AES-128-GCM, and need TLS 1.2", async () => {
    const target = { host, port: portOf(node.address), ca: ca.pem, ALPNProtocols: ["h2"] };
    for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
      const socket = kept(connectTls({ ...target, maxVersion }));
      await once(socket, "secureConnect");
      expect(socket.getProtocol()).toBe(maxVersion);
      expect(socket.getCipher().standardName).toContain("AES_128_GCM");
    }
    const old = { minVersion: "TLSv1", maxVersion: "TLSv1.1", ciphers: "ALL@SECLEVEL=0" } as const;
    const socket = kept(connectTls({ ...target, ...old }));
    await expect(once(socket, "secureConnect")).rejects.toThrow(/alert protocol version/);
  });

  test("left unfinished by thousands of connections block neither clients nor nodes", async () => {
    const target = await rig.node(files);
    const port = portOf(target.address);
    const served = rig.client({
      endpoints: [target.address],
      tls: alice,
      retry: { maxAttempts: 1 },
    });
    await served.put("k", "before");
    const sockets: Socket[] = [];
    while (sockets.length < 3_000) {
      const to = sockets.length < 2_000 ? port : portOf(target.raftAddress);
      const group = Array.from({ length: 100 }, () => kept(connect({ host, port: to })));
      for (const socket of group.slice(0, 10)) socket.write(HALF_A_HELLO);
      await Promise.all([served.put("k", "v"), ...group.map((socket) => once(socket, "connect"))]);
      sockets.push(...group);
    }
    await until(() => sockets.filter(({ closed }) => !closed).length <= MAX_NEW_CONNECTIONS + 64);
    await put(target.address, alice);
    expect(await dialRaft(target, asClient(files))).toBe("up");
    await target.close();
    expect(rig.log.join()).not.toContain("requests in flight were aborted");
  });

  test("stay valid until the certificate expires, after which the connection is drained and closed", async () => {
    const timers = new Map<number, () => void>();
    const schedule = (delayMs: number, callback: () => void) => {
      timers.set(delayMs, callback);
      return () => undefined;
    };
    let nowMs = Date.now();
    const tls = await openTls(settingsSchema.parse(files), {
      clock: { schedule, monotonicMs: () => 0 },
      logger: loggerInto([]),
      files: { readFile, wallMs: () => nowMs },
    });
    const [reload] = timers.values();
    const states: Record<string, string> = {};
    const gate = tls!.gate("grpc", (socket, { certificate }) => {
      const name = certificate!.names[0]!;
      kept(socket);
      states[name] = "served";
      return () => {
        states[name] = "drained";
      };
    });
    const server = createServer(gate.accept).listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const [bob] = [await ca.client("bob", { days: [-1, 1] }), alice].map((shown) =>
      kept(connectTls({ host, port, ...pemOf(shown) })),
    );
    await until(() => Object.keys(states).length === 2);
    nowMs += 2 * 86_400_000;
    reload!();
    await until(() => timers.has(DRAIN_MS));
    expect(states).toEqual({ alice: "served", bob: "drained" });
    timers.get(DRAIN_MS)!();
    await until(() => bob!.closed);
  });

  test("on the HTTP port time out unless a request follows", async () => {
    const deadlines: (() => void)[] = [];
    const schedule = (delayMs: number, callback: () => void) => {
      if (delayMs === NEW_CONNECTION_MS) deadlines.push(callback);
      return () => undefined;
    };
    const tls = await tlsOf(files, { schedule, monotonicMs: () => 0 });
    const server = createHttpServer(({ socket }, response) => {
      const refusal = tls.refusalOf(socket);
      if (refusal === undefined) for (const expire of deadlines) expire();
      response.end(refusal ?? "served");
    });
    tls.secureHttp(server);
    onTestFinished(() => void server.close());
    await once(server.listen(0, host), "listening");
    const target = { host, port: (server.address() as AddressInfo).port, ca: ca.pem };
    const idle = [kept(connect(target)), kept(connect(target)), kept(connectTls(target))] as const;
    idle[1].write(HALF_A_HELLO);
    await once(idle[2], "secureConnect");
    expect(await (await fetch(`http://${host}:${target.port}`)).text()).toContain("requires TLS");
    const [response] = await once(get(target), "response");
    expect(await text(response)).toBe("served");
    await until(() => idle.every(({ closed }) => closed));
  });
});
