import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { freeAddress } from "@titan/platform";
import { describe, expect, onTestFinished, test } from "vitest";
import { toNodeId } from "../../src/core/index.js";
import { FINISH_MS, TAG_COUNT } from "../../src/transport/tcp-connection.js";
import { encodeWelcome } from "../../src/transport/tcp-handshake.js";
import type { TcpSecurity, TcpTransportOptions } from "../../src/transport/tcp-options.js";
import { encodeRecords, RECORD_KIND, RecordReader } from "../../src/transport/tcp-record.js";
import { helloBytes, RawPeer, RawServer, until } from "./support/raw-peer.js";
import { TcpNode } from "./support/tcp-node.js";
import { TLS_FIXTURE } from "./support/tls-fixture.js";

const [LOW, HIGH] = [toNodeId(1), toNodeId(2)];
const WELCOME_BYTES = 28;
const MIB = 1024 * 1024;
const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const shared = (node: TcpNode): number => node.transport.stats().sharedConnections;
const heard = (node: TcpNode): number => node.transport.stats().bytesReceived;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function startNode(id: number, options: TcpTransportOptions = {}): Promise<TcpNode> {
  const node = await TcpNode.start(options, id);
  onTestFinished(() => node.transport.close());
  return node;
}

async function startPair(ofLow: TcpTransportOptions = {}, ofHigh = ofLow) {
  const [low, high] = [await startNode(LOW, ofLow), await startNode(HIGH, ofHigh)];
  low.transport.setPeer(HIGH, high.address);
  high.transport.setPeer(LOW, low.address);
  await until(() => low.states.length === 1 && high.states.length === 1);
  return { low, high };
}

async function exchange(low: TcpNode, high: TcpNode): Promise<void> {
  const [atLow, atHigh] = [low.frames.length, high.frames.length];
  low.transport.send(HIGH, bytes("up"));
  high.transport.send(LOW, bytes("down"));
  await until(() => low.frames.length > atLow && high.frames.length > atHigh);
  expect([low.frames.at(-1), high.frames.at(-1)]).toEqual(["2:down", "1:up"]);
}

/** One of the two connections of node 1, whose part the test plays. */
class Line {
  readonly peer: RawPeer;
  readonly #handshakeBytes: number;

  constructor(peer: RawPeer, handshakeBytes: number) {
    this.peer = peer;
    this.#handshakeBytes = handshakeBytes;
  }

  get frames(): string[] {
    return this.#bodies(RECORD_KIND.frame).map((body) => body.toString("latin1"));
  }

  get tags(): Buffer[] {
    return this.#bodies(RECORD_KIND.rest).filter((body) => body.readUInt32LE() >= TAG_COUNT);
  }

  #bodies(wanted: number): Buffer[] {
    const bodies: Buffer[] = [];
    const onRecord = (kind: number, body: Uint8Array): void => {
      if (kind === wanted) bodies.push(Buffer.from(body));
    };
    const reader = new RecordReader({ maxBytes: () => MIB, onRecord });
    reader.push(this.peer.received.subarray(this.#handshakeBytes));
    return bodies;
  }
}

/** Dials `high` as node 1, and waits for its tag. */
async function dialAsLow(high: TcpNode): Promise<Line> {
  const line = new Line(await RawPeer.greet(high.address, { from: 1, to: 2 }), WELCOME_BYTES);
  await until(() => line.tags.length === 1);
  return line;
}

/** Starts node 2 beside a node 1 that the test plays. `byHigh` and `byLow` name who has dialled. */
async function startHigh(options: TcpTransportOptions = {}) {
  const server = await RawServer.listen();
  onTestFinished(() => server.close());
  const high = await startNode(HIGH, { peers: { 1: server.address }, ...options });
  await until(() => server.peers.length === 1);
  const byHigh = new Line(server.peers[0]!, helloBytes().length);
  byHigh.peer.say(encodeWelcome({ version: 1, verdict: "welcome", level: 0, from: 1, to: 2 }));
  await until(() => high.states.length === 1);
  const byLow = await dialAsLow(high);
  const say = async (line: Line, kind: 1 | 8, body: Uint8Array): Promise<void> => {
    const before = heard(high);
    line.peer.record(kind, body);
    await until(() => heard(high) > before);
  };
  return {
    high,
    byHigh,
    byLow,
    confirm: (line = byHigh, tag = byLow.tags[0]!) => say(line, RECORD_KIND.rest, tag),
    beat: (line: Line) => say(line, RECORD_KIND.beat, bytes("")),
  };
}

async function expectSentOn(high: TcpNode, line: Line, ...others: Line[]): Promise<void> {
  const counts = (): number[] => [line, ...others].map(({ frames }) => frames.length);
  const [own = 0, ...rest] = counts();
  const before = counts().join();
  expect(high.transport.send(LOW, bytes("frame"))).toBe(true);
  await until(() => counts().join() !== before);
  expect(counts()).toEqual([own + 1, ...rest]);
}

/** Stops reading `line`, and sends frames until some wait for it. */
async function fill(high: TcpNode, line: Line): Promise<void> {
  line.peer.socket.pause();
  while (high.transport.queuedBytes(LOW) < 2 * MIB) {
    high.transport.send(LOW, new Uint8Array(MIB));
    await turn();
  }
}

describe("two nodes", () => {
  test("share one connection, and the frames of both arrive in order", async () => {
    const { low, high } = await startPair();
    await until(() => shared(high) === 1);
    const texts = Array.from({ length: 200 }, (_, at) => `${at} `.repeat(1 + (at % 7) * 2_000));
    for (const text of texts) {
      low.transport.send(HIGH, bytes(text));
      high.transport.send(LOW, bytes(text));
    }
    await until(() => low.frames.length + high.frames.length === 2 * texts.length);
    expect(low.frames).toEqual(texts.map((text) => `2:${text}`));
    expect(high.frames).toEqual(texts.map((text) => `1:${text}`));
    expect([shared(low), low.faults, high.faults]).toEqual([0, [], []]);
  });

  test("share none while only the higher one can dial, whose frames still arrive", async () => {
    const low = await startNode(LOW, { peers: { 2: await freeAddress() } });
    const high = await startNode(HIGH, { peers: { 1: low.address } });
    await until(() => high.states.length === 1);
    high.transport.send(LOW, bytes("down"));
    await until(() => low.frames.length === 1);
    expect(shared(high)).toBe(0);
    low.transport.setPeer(HIGH, high.address);
    await until(() => shared(high) === 1);
    await exchange(low, high);
  });

  test("share none while the lower one is a guest, which is sent nothing", async () => {
    const high = await startNode(HIGH);
    const low = await startNode(LOW, { peers: { 2: high.address } });
    await until(() => low.states.length === 1);
    expect([high.transport.send(LOW, bytes("down")), shared(high)]).toEqual([false, 0]);
    high.transport.setPeer(LOW, low.address);
    await until(() => shared(high) === 1);
    await exchange(low, high);
  });

  test("share again after the lower one has restarted at another address", async () => {
    const { low, high } = await startPair();
    await until(() => shared(high) === 1);
    await low.transport.close();
    await until(() => high.states.length === 2);
    const moved = await startNode(LOW, { peers: { 2: high.address } });
    await until(() => moved.states.length === 1);
    expect(high.transport.send(LOW, bytes("down"))).toBe(false);
    high.transport.setPeer(LOW, moved.address);
    await until(() => shared(high) === 1);
    await exchange(moved, high);
  });

  test.each(["low", "high"] as const)(
    "deliver the last frames of the %s one, which closes while the other is sending",
    async (closing) => {
      const { low, high } = await startPair();
      await until(() => shared(high) === 1);
      await exchange(low, high);
      const [from, to, sender, receiver] =
        closing === "low" ? [LOW, HIGH, low, high] : [HIGH, LOW, high, low];
      const texts = ["first", "x".repeat(MIB), "last"];
      receiver.transport.send(from, bytes("unread"));
      for (const text of texts) sender.transport.send(to, bytes(text));
      const closed = sender.transport.close();
      await until(() => !receiver.transport.send(from, bytes("late")));
      await closed;
      await until(() => receiver.transport.stats().connections === 0);
      expect(receiver.frames.slice(1)).toEqual(texts.map((text) => `${from}:${text}`));
      expect(sender.frames).toHaveLength(1);
    },
  );

  test("stop at once when the lower one's level is too low", async () => {
    let minimum = 0;
    const { high } = await startPair({}, { minPeerLevel: () => minimum });
    await until(() => shared(high) === 1);
    minimum = 1;
    expect(high.transport.send(LOW, bytes("down"))).toBe(false);
  });
});

describe("the higher node", () => {
  test("sends on its own connection until its tag has come back there", async () => {
    const { high, byHigh, byLow, confirm } = await startHigh();
    await expectSentOn(high, byHigh, byLow);
    await confirm(byLow);
    await expectSentOn(high, byHigh, byLow);
    await confirm(byHigh);
    await expectSentOn(high, byLow, byHigh);
  });

  test("sends nothing to another process that dials with the peer's ID", async () => {
    const { high, byHigh, confirm } = await startHigh();
    await confirm();
    const copy = await dialAsLow(high);
    await expectSentOn(high, byHigh, copy);
    await confirm();
    await confirm(copy, copy.tags[0]);
    await expectSentOn(high, byHigh, copy);
  });

  test("returns to its own connection when the shared one closes, and the peer stays up", async () => {
    const { high, byHigh, byLow, confirm } = await startHigh();
    await confirm();
    byLow.peer.hangUp();
    await until(() => shared(high) === 0);
    await expectSentOn(high, byHigh, byLow);
    const again = await dialAsLow(high);
    await confirm(byHigh, again.tags[0]);
    await expectSentOn(high, again, byHigh);
    expect(high.states).toEqual(["1:up"]);
  });

  test("leaves a shared connection that is silent, although it keeps sending on it", async () => {
    const { high, byHigh, byLow, confirm, beat } = await startHigh();
    await confirm();
    for (let second = 0; second < 5; second += 1) {
      await expectSentOn(high, byLow, byHigh);
      await beat(byHigh);
      high.clock.advance(1_000);
    }
    expect([high.faults, high.states]).toEqual([["peer-silent"], ["1:up"]]);
    await expectSentOn(high, byHigh, byLow);
  });

  test("sends nothing once its own connection has closed, as when a certificate expires", async () => {
    const { high, byHigh, confirm } = await startHigh();
    await confirm();
    byHigh.peer.hangUp();
    await until(() => high.states.length === 2);
    expect([high.transport.send(LOW, bytes("down")), shared(high)]).toEqual([false, 0]);
  });

  test.each(["its own connection has closed", "the peer has moved"])(
    "drops the frames that wait on the shared connection when %s",
    async (event) => {
      const { high, byHigh, byLow, confirm } = await startHigh();
      await confirm();
      await fill(high, byLow);
      high.transport.send(LOW, bytes("last"));
      if (event === "the peer has moved") high.transport.setPeer(LOW, await freeAddress());
      else byHigh.peer.hangUp();
      await until(() => high.states.length === 2);
      byLow.peer.socket.resume();
      await until(() => byLow.peer.isClosed || byLow.frames.includes("last"));
      expect(byLow.frames.includes("last")).toBe(false);
      expect(high.transport.queuedBytes(LOW)).toBe(0);
    },
  );

  test("closes in bounded time although the peer does not read", async () => {
    const { high, byLow, confirm } = await startHigh();
    await confirm();
    await fill(high, byLow);
    let isClosed = false;
    const closed = high.transport.close().then(() => (isClosed = true));
    high.clock.advance(FINISH_MS - 1);
    await turn();
    expect(isClosed).toBe(false);
    high.clock.advance(1);
    await closed;
  });

  test("notices a lost peer in the usual time if it sends during a rest", async () => {
    const { high, byHigh, confirm } = await startHigh({ restMs: () => 60_000 });
    await confirm();
    high.clock.advance(1_000);
    await confirm(byHigh, Buffer.from(Uint32Array.of(60_000).buffer));
    high.transport.send(LOW, bytes("down"));
    for (let second = 0; second < 5; second += 1) {
      high.clock.advance(1_000);
      await turn();
    }
    expect(high.transport.send(LOW, bytes("down"))).toBe(false);
  });

  test("probes its resting connection when the peer dials again, since it may have rebooted", async () => {
    const { high, byHigh, confirm } = await startHigh({ restMs: () => 60_000 });
    high.clock.advance(1_000);
    await until(() => byHigh.peer.received.length > helloBytes().length);
    await confirm(byHigh, Buffer.from(Uint32Array.of(60_000).buffer));
    const before = byHigh.peer.received.length;
    await dialAsLow(high);
    await until(() => byHigh.peer.received.length === before + 8);
  });

  test("does not change connections while frames wait on its own", async () => {
    const { high, byHigh, byLow, confirm } = await startHigh();
    await fill(high, byHigh);
    await confirm();
    high.transport.send(LOW, bytes("last"));
    byHigh.peer.socket.resume();
    await until(() => byHigh.peer.received.subarray(-4).equals(bytes("last")));
    await until(() => high.transport.queuedBytes(LOW) === 0);
    await expectSentOn(high, byLow, byHigh);
  });

  test("limits the frames that wait on the shared connection", async () => {
    const { high, byLow, confirm } = await startHigh({ maxQueuedBytes: MIB });
    await confirm();
    byLow.peer.socket.pause();
    while (high.transport.send(LOW, new Uint8Array(MIB / 16))) await turn();
    expect(high.faults).toEqual(["queue-full"]);
    expect(high.transport.queuedBytes(LOW)).toBeGreaterThan(MIB / 2);
    expect(high.transport.queuedBytes(LOW)).toBeLessThanOrEqual(MIB);
    byLow.peer.hangUp();
  });

  test("accepts no frame on its own connection", async () => {
    const { high, byHigh, confirm } = await startHigh();
    await confirm();
    byHigh.peer.record(RECORD_KIND.frame, bytes("x"));
    await until(() => high.states.length === 2);
    expect([high.faults, high.frames]).toEqual([["unexpected-record"], []]);
  });
});

describe("the lower node", () => {
  /** Starts node 1, which has agreed to share `byLow` with a node 2 that the test plays. */
  async function startLow(options: TcpTransportOptions) {
    const server = await RawServer.listen();
    onTestFinished(() => server.close());
    const low = await startNode(LOW, { peers: { 2: server.address }, ...options });
    const byHigh = new Line(await RawPeer.greet(low.address), WELCOME_BYTES);
    await until(() => server.peers.length === 1);
    const byLow = server.peers[0]!;
    byLow.say(encodeWelcome({ version: 1, verdict: "welcome", level: 0, from: 2, to: 1 }));
    byLow.record(RECORD_KIND.rest, Buffer.from([7, 0, 0, 0x80]));
    await until(() => byHigh.tags.length === 1);
    expect([...byHigh.tags[0]!]).toEqual([7, 0, 0, 0x80]);
    return { low, byLow };
  }

  test("reports a frame that is still arriving, and sends keep-alives meanwhile", async () => {
    const { low, byLow } = await startLow({ restMs: () => 60_000 });
    low.clock.advance(1_000);
    const before = heard(low);
    byLow.record(RECORD_KIND.rest, Buffer.from(Uint32Array.of(60_000).buffer));
    await until(() => heard(low) > before);
    const frame = { kind: RECORD_KIND.frame, body: new Uint8Array(MIB) };
    byLow.say(Buffer.concat(encodeRecords([frame])).subarray(0, 8 + 50_000));
    await until(() => low.transport.arrivingBytes(HIGH) === 50_000);
    const sent = byLow.received.length;
    low.clock.advance(1_000);
    await until(() => byLow.received.length > sent);
  });

  test("limits the size of the frames that come back", async () => {
    const { low, byLow } = await startLow({ maxFrameBytes: 4 });
    byLow.record(RECORD_KIND.frame, bytes("four"));
    byLow.record(RECORD_KIND.frame, bytes("five!"));
    await until(() => low.faults.length === 1);
    expect([low.frames, low.faults]).toEqual([["2:four"], ["too-large"]]);
  });
});

describe("with TLS", () => {
  const { ca, node1, node2 } = TLS_FIXTURE;
  const servername = "titan-test";

  test("two nodes share one connection", async () => {
    const { low, high } = await startPair(
      { tls: { ca, ...node1, servername } },
      { tls: { ca, ...node2, servername } },
    );
    await until(() => shared(high) === 1);
    await exchange(low, high);
  });

  test("an encrypted connection is not left for one in plaintext", async () => {
    const security = (own: Partial<TcpSecurity>): TcpSecurity => ({
      dialOptions: () => undefined,
      explain: () => undefined,
      accept: (raw, onReady) => onReady(raw, undefined),
      ...own,
    });
    const secure = (raw: Socket) => new TLSSocket(raw, { isServer: true, ...node1 });
    const { low, high } = await startPair(
      { security: security({ accept: (raw, onReady) => onReady(secure(raw), undefined) }) },
      { security: security({ dialOptions: () => ({ ca, servername }) }) },
    );
    // A tag and its answer would each have arrived before one of these frames.
    for (let round = 0; round < 3; round += 1) await exchange(low, high);
    expect([shared(high), heard(low)]).toEqual([0, 3 * (8 + "down".length)]);
  });
});
