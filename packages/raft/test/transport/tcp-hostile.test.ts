import { afterEach, describe, expect, test } from "vitest";
import { toNodeId } from "../../src/core/index.js";
import { decodeWelcome, encodeWelcome } from "../../src/transport/tcp-handshake.js";
import type { TcpTransportOptions } from "../../src/transport/tcp-options.js";
import { encodeRecords, RECORD_KIND, type RecordKind } from "../../src/transport/tcp-record.js";
import { helloBytes, RawPeer, RawServer, until } from "./support/raw-peer.js";
import { TcpNode } from "./support/tcp-node.js";

const PEER = toNodeId(2);
const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function startNode(options: TcpTransportOptions = {}): Promise<TcpNode> {
  const node = await TcpNode.start(options);
  closers.push(() => node.transport.close());
  return node;
}

async function startServer(): Promise<RawServer> {
  const server = await RawServer.listen();
  closers.push(() => server.close());
  return server;
}

/** A frame from somebody well-behaved still arrives. */
async function expectAlive(node: TcpNode): Promise<void> {
  const peer = await RawPeer.greet(node.address, { from: 77 });
  peer.record(RECORD_KIND.frame, bytes("still here"));
  await until(() => node.frames.includes("77:still here"));
  peer.hangUp();
}

function verdictOf(peer: RawPeer): string | undefined {
  const decoded = decodeWelcome(peer.received);
  return decoded !== undefined && "message" in decoded ? decoded.message.verdict : undefined;
}

describe("invalid handshakes are refused, reported and counted", () => {
  const wrongs = [
    ["wrong-cluster", { cluster: bytes("another") }],
    ["wrong-node", { to: 3 }],
    ["unknown-peer", { from: 1 }],
  ] as const;
  for (const [fault, hello] of wrongs) {
    test(`${fault}: the peer is told the reason, and nothing that it sends is delivered`, async () => {
      const node = await startNode();
      const peer = await RawPeer.greet(node.address, hello);
      expect(verdictOf(peer)).toBe(fault);
      peer.record(RECORD_KIND.frame, bytes("unheard"));
      await until(() => peer.isClosed);
      expect([node.frames, node.faults]).toEqual([[], [fault]]);
      expect(node.transport.stats().faults[fault]).toBe(1);
      await expectAlive(node);
    });
  }

  test("a peer with a different protocol version is sent the local version", async () => {
    const node = await startNode();
    const peer = await RawPeer.dial(node.address);
    const hello = helloBytes({ version: 2 });
    peer.say(hello);
    await until(() => peer.isClosed);
    expect(verdictOf(peer)).toBe("wrong-version");
    expect(node.faults).toEqual(["wrong-version"]);
  });

  test("a connection that uses another protocol is closed after its first byte", async () => {
    const node = await startNode();
    const peer = await RawPeer.dial(node.address);
    peer.say(bytes("GET / HTTP/1.1\r\n"));
    await until(() => peer.isClosed);
    expect([peer.received.length, node.faults]).toEqual([0, ["bad-magic"]]);
  });

  test("any flipped bit in a hello message is detected", async () => {
    const node = await startNode();
    const hello = helloBytes();
    for (let bit = 0; bit < hello.length * 8; bit += 5) {
      const flipped = Buffer.from(hello);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      const peer = await RawPeer.dial(node.address);
      peer.say(flipped);
      peer.record(RECORD_KIND.frame, bytes(`after bit ${bit}`));
      // A longer name of the cluster waits for more bytes: let time run out on it.
      const faults = node.faults.length;
      peer.socket.end();
      await until(() => peer.isClosed || node.faults.length > faults);
      peer.hangUp();
    }
    expect(node.frames).toEqual([]);
    await expectAlive(node);
  });

  test("a hello that trickles in times out, even if bytes keep arriving", async () => {
    const node = await startNode({ handshakeTimeoutMs: 1000 });
    const peer = await RawPeer.dial(node.address);
    const hello = helloBytes();
    for (let at = 0; at < 9; at += 1) {
      peer.say(hello.subarray(at, at + 1));
      await until(() => peer.socket.writableLength === 0);
      node.clock.advance(100);
    }
    expect(peer.isClosed).toBe(false);
    await expectAlive(node);
    node.clock.advance(101);
    await until(() => peer.isClosed);
    expect(node.faults).toEqual(["handshake-timeout"]);
  });

  test("during a connection flood, the number of open connections is bounded and peers can still connect", async () => {
    const node = await startNode({ maxHandshakes: 8 });
    const flood: RawPeer[] = [];
    for (let count = 0; count < 60; count += 1) flood.push(await RawPeer.dial(node.address));
    await until(() => flood.filter(({ isClosed }) => isClosed).length >= 52);
    await expectAlive(node);
    expect(flood.filter(({ isClosed }) => !isClosed).length).toBeLessThanOrEqual(8);
    expect(node.transport.stats().faults["handshake-flood"]).toBeGreaterThanOrEqual(52);
    for (const peer of flood) peer.hangUp();
  });

  test("a limited number of nodes without a known address may connect", async () => {
    const node = await startNode({ maxGuests: 2 });
    const guests = [await RawPeer.greet(node.address, { from: 11 })];
    guests.push(await RawPeer.greet(node.address, { from: 12 }));
    const third = await RawPeer.greet(node.address, { from: 13 });
    expect(guests.map(verdictOf)).toEqual(["welcome", "welcome"]);
    expect(verdictOf(third)).toBe("unknown-peer");
    guests[0]?.hangUp();
    await until(() => node.transport.stats().connections === 1);
    expect(verdictOf(await RawPeer.greet(node.address, { from: 13 }))).toBe("welcome");
  });
});

describe("invalid records close their connection, and are reported and counted", () => {
  async function expectFault(fault: string, damage: (peer: RawPeer) => void, purpose = "frames") {
    const node = await startNode({ maxFrameBytes: 1000 });
    const hello = { purpose: purpose as "frames" | "stream" };
    const peer = await RawPeer.greet(node.address, hello);
    damage(peer);
    await until(() => node.faults.length > 0);
    expect([node.faults, node.frames]).toEqual([[fault], []]);
    await until(() => node.transport.stats().connections === 0);
    await expectAlive(node);
  }

  const head = (kind: number, length: number): Buffer => {
    const header = Buffer.alloc(8);
    header.writeUInt32LE(kind * 2 ** 28 + length, 0);
    return header;
  };

  test("a declared length above the limit is rejected before the body arrives", async () => {
    await expectFault("too-large", (peer) => peer.say(head(RECORD_KIND.frame, 1001)));
    await expectFault("too-large", (peer) => peer.say(head(RECORD_KIND.frame, 2 ** 28 - 1)));
    await expectFault("too-large", (peer) => peer.say(head(RECORD_KIND.beat, 1)));
  });

  test("a record of an unknown or misplaced kind is rejected", async () => {
    for (const kind of [0, RECORD_KIND.streamChunk, RECORD_KIND.streamAnswer, 7, 15]) {
      await expectFault("unexpected-record", (peer) => peer.say(head(kind, 0)));
    }
  });

  test("a chunk before its stream's header, or a frame inside a stream, is rejected", async () => {
    const chunk = (peer: RawPeer): void => peer.record(RECORD_KIND.streamChunk, bytes("x"));
    await expectFault("unexpected-record", chunk, "stream");
    const frame = (peer: RawPeer): void => peer.record(RECORD_KIND.frame, bytes("x"));
    await expectFault("unexpected-record", frame, "stream");
  });

  test("a connection that ends in the middle of a record is reported", async () => {
    await expectFault("cut-short", (peer) => {
      const [record = new Uint8Array(0)] = encodeRecords([
        { kind: RECORD_KIND.frame, body: bytes("never whole") },
      ]);
      peer.say(record.subarray(0, record.length - 1));
      peer.socket.end();
    });
  });

  test("any flipped bit prevents delivery of its frame and all later ones", async () => {
    const node = await startNode();
    const kind: RecordKind = RECORD_KIND.frame;
    const whole = Buffer.concat(
      encodeRecords([
        { kind, body: bytes("first") },
        { kind, body: bytes("second") },
      ]),
    );
    for (let bit = 0; bit < 13 * 8; bit += 1) {
      const flipped = Buffer.from(whole);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      const peer = await RawPeer.greet(node.address);
      peer.say(flipped);
      peer.socket.end();
      await until(() => node.transport.stats().connections === 0);
    }
    expect(node.frames).toEqual([]);
    expect(node.faults.length).toBe(13 * 8);
    await expectAlive(node);
  });

  test("a stream that sends no header times out", async () => {
    const node = await startNode({ handshakeTimeoutMs: 1000 });
    await RawPeer.greet(node.address, { purpose: "stream" });
    node.clock.advance(1001);
    await until(() => node.transport.stats().connections === 0);
    expect(node.faults).toEqual(["handshake-timeout"]);
  });

  test("streams above the limit are refused", async () => {
    const node = await startNode({ maxStreamsPerPeer: 2 });
    const open = () => RawPeer.greet(node.address, { purpose: "stream" });
    const peers = [await open(), await open(), await open()];
    expect(peers.map(verdictOf)).toEqual(["welcome", "welcome", "stream-limit"]);
  });

  test("a silent connection is closed, and one with heartbeats is not", async () => {
    const node = await startNode({ keepAliveMs: 100, maxSilentKeepAlives: 2 });
    const gone = await RawPeer.greet(node.address, { from: 2 });
    const alive = await RawPeer.greet(node.address, { from: 3 });
    for (let beat = 0; beat < 3; beat += 1) {
      const { bytesReceived } = node.transport.stats();
      alive.record(RECORD_KIND.beat, bytes(""));
      await until(() => node.transport.stats().bytesReceived > bytesReceived);
      node.clock.advance(100);
    }
    await until(() => gone.isClosed);
    expect([node.faults, alive.isClosed]).toEqual([["peer-silent"], false]);
  });

  test("a node's new connection replaces its old one", async () => {
    const node = await startNode();
    const [older, newer] = [await RawPeer.greet(node.address), await RawPeer.greet(node.address)];
    await until(() => older.isClosed);
    newer.record(RECORD_KIND.frame, bytes("me"));
    await until(() => node.frames.length === 1);
    expect(node.faults).toEqual(["displaced"]);
  });
});

describe("misbehaving peers, seen from the dialling side", () => {
  async function dialled(options: TcpTransportOptions = {}) {
    const server = await startServer();
    const node = await startNode({ peers: { 2: server.address }, ...options });
    await until(() => server.peers.length === 1);
    return { server, node };
  }

  const welcome = (from: number, to = 1): Buffer =>
    encodeWelcome({ version: 1, verdict: "welcome", level: 0, from, to });

  test("a peer that accepts but never answers is disconnected and dialled again", async () => {
    const { server, node } = await dialled({ handshakeTimeoutMs: 1000, minRedialMs: 50 });
    expect(node.transport.send(PEER, bytes("x"))).toBe(false);
    node.clock.advance(1001);
    await until(() => node.faults.length === 1);
    expect(node.faults).toEqual(["handshake-timeout"]);
    await until(() => {
      node.clock.advance(1);
      return server.peers.length === 2;
    });
  });

  test("a peer that answers with the wrong node ID, cluster or protocol is rejected", async () => {
    const answers = [
      [welcome(3), "wrong-node"],
      [welcome(2, 9), "bad-handshake"],
      [bytes("HTTP/1.1 400 Bad Request"), "bad-magic"],
      [
        encodeWelcome({ version: 1, verdict: "wrong-cluster", level: 0, from: 2, to: 1 }),
        "wrong-cluster",
      ],
    ] as const;
    for (const [answer, fault] of answers) {
      const { server, node } = await dialled();
      server.peers[0]?.say(answer);
      await until(() => node.faults.length === 1);
      expect([node.faults, node.states]).toEqual([[fault], []]);
    }
  });

  test("a peer that goes silent is marked down, but keep-alives are enough to keep it up", async () => {
    const { server, node } = await dialled({ keepAliveMs: 100, maxSilentKeepAlives: 3 });
    const peer = server.peers[0]!;
    peer.say(welcome(2));
    await until(() => node.states.length === 1);
    for (let beat = 0; beat < 9; beat += 1) {
      const { bytesReceived } = node.transport.stats();
      peer.record(RECORD_KIND.beat, bytes(""));
      await until(() => node.transport.stats().bytesReceived > bytesReceived);
      node.clock.advance(100);
    }
    expect(node.states).toEqual(["2:up"]);
    for (let beat = 0; beat < 3; beat += 1) node.clock.advance(100);
    await until(() => node.states.length === 2);
    expect([node.states[1], node.faults]).toEqual(["2:down", ["peer-silent"]]);
    expect(node.transport.send(PEER, bytes("x"))).toBe(false);
  });

  test("a process that was paused does not consider its peers dead", async () => {
    const { server, node } = await dialled({ keepAliveMs: 100, maxSilentKeepAlives: 3 });
    server.peers[0]?.say(welcome(2));
    await until(() => node.states.length === 1);
    node.stoodStillMs = 60_000;
    node.clock.advance(100);
    expect([node.states, node.faults]).toEqual([["2:up"], []]);
  });

  test("a peer that sends a frame in the wrong direction of a one-way connection is disconnected", async () => {
    const { server, node } = await dialled();
    server.peers[0]?.say(welcome(2));
    server.peers[0]?.record(RECORD_KIND.frame, bytes("x"));
    await until(() => node.states.length === 2);
    expect([node.faults, node.frames]).toEqual([["unexpected-record"], []]);
  });

  test("sends to a peer that does not read are refused once its queue is full", async () => {
    const { server, node } = await dialled({ maxQueuedBytes: 1024 * 1024 });
    const peer = server.peers[0]!;
    peer.say(welcome(2));
    await until(() => node.states.length === 1);
    peer.socket.pause();
    const frame = new Uint8Array(64 * 1024);
    let taken = 0;
    while (node.transport.send(PEER, frame)) {
      taken += 1;
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(node.transport.queuedBytes(PEER)).toBeLessThanOrEqual(1024 * 1024);
    expect(node.faults).toEqual(["queue-full"]);
    peer.socket.resume();
    await until(() => peer.received.length >= taken * frame.length);
    expect(node.transport.send(PEER, frame)).toBe(true);
  });
});
