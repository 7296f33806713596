import { toNodeId } from "@titan/raft";
import { SeededRandom, VirtualClock } from "@titan/raft/testing";
import { LossyTransport, MemoryNetwork } from "@titan/raft/transport";
import { afterEach, expect, test, vi } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { struct, varint } from "../../src/model/layout.js";
import { silentLogger } from "../../src/model/logger.js";
import { BYTES, peerCall } from "../../src/peer/peer-call.js";
import type { PeerLimits } from "../../src/peer/peer-calls.js";
import { PeerNetwork } from "../../src/peer/peer-network.js";
import { PEER_STREAM_HEADER } from "../../src/peer/peer-record.js";

interface Node {
  readonly peers: PeerNetwork;
  readonly lossy: LossyTransport;
  readonly errors: object[];
  readonly frames: string[];
  readonly streams: string[];
}

const READ = peerCall(2, "read", "plain", BYTES, BYTES);
const SCAN = peerCall(3, "scan", "plain", BYTES, BYTES);
const META = peerCall(8, "meta", "plain", BYTES, BYTES);
const CHECKSUM = peerCall(10, "checksum", "plain", BYTES, BYTES);
const LIMITS = { timeoutMs: 10_000 };
const closing: (() => Promise<void>)[] = [];

afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function startNodes(count: number, limits: Partial<PeerLimits> = {}) {
  const network = new MemoryNetwork();
  const clock = new VirtualClock();
  const nodes: Node[] = [];
  const start = async (id: number): Promise<Node> => {
    const random = new SeededRandom(id);
    const lossy = new LossyTransport({ inner: network.transport(id), clock, random });
    const errors: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => errors.push(fields) };
    const deps = { nodeNumber: id, transport: lossy, clock, random, logger };
    const peers = new PeerNetwork(deps, limits);
    const frames: string[] = [];
    const streams: string[] = [];
    peers.serve(READ, async (body, _scope, from) =>
      Buffer.concat([Buffer.from(`${id}<${from}:`), body]),
    );
    for (let other = 1; other <= count; other += 1) {
      if (other !== id) peers.transport.setPeer(toNodeId(other), "");
    }
    const node = { peers, lossy, errors, frames, streams };
    nodes[id] = node;
    await peers.transport.start({
      onFrame: (_from, frame) => frames.push(Buffer.from(frame).toString()),
      onPeerState: () => undefined,
      onStream: async (_from, header, chunks) => {
        let text = Buffer.from(header).toString();
        for await (const chunk of chunks) text += Buffer.from(chunk).toString();
        streams.push(text);
      },
    });
    closing.push(() => peers.transport.close());
    return node;
  };
  for (let id = 1; id <= count; id += 1) await start(id);
  const [, first, second] = nodes;
  if (first === undefined || second === undefined) throw new Error("two nodes at least");
  await vi.waitFor(() => expect(first.peers.isReachable(2)).toBe(true), 120_000);
  await vi.waitFor(() => expect(second.peers.isReachable(1)).toBe(true), 120_000);
  return { network, clock, first, second, start };
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

test("calls work in both directions, and responses may arrive in any order", async () => {
  const { first, second } = await startNodes(2);
  const waiting: (() => void)[] = [];
  second.peers.serve(SCAN, async (body) => {
    await new Promise<void>((resolve) => waiting.push(resolve));
    return body;
  });
  const slow = first.peers.call(2, SCAN, Buffer.from("slow"), LIMITS);
  const answers = await Promise.all([
    ...["a", "b"].map((body) => first.peers.call(2, READ, Buffer.from(body), LIMITS)),
    second.peers.call(1, READ, Buffer.from("c"), LIMITS),
  ]);
  expect(answers.map(text)).toEqual(["2<1:a", "2<1:b", "1<2:c"]);
  waiting[0]?.();
  expect(text(await slow)).toBe("slow");
  expect(first.peers.stats.streamsOpened).toBe(1);
});

test("trace context is sent only with a traced call, and a node without tracing ignores it", async () => {
  const { first } = await startNodes(2);
  const step = { traceparent: `00-${"a".repeat(32)}-${"b".repeat(16)}-01`, end: () => undefined };
  const scope = { ...LIMITS, trace: { begin: () => step } };
  const body = Buffer.from("x");
  // The refusal of a method that is not served shows its number on the wire.
  await expect(first.peers.call(2, SCAN, body, LIMITS)).rejects.toThrow("method 3 ");
  await expect(first.peers.call(2, SCAN, body, scope)).rejects.toThrow("method 131 ");
  expect(text(await first.peers.call(2, READ, body, scope))).toBe("2<1:x");
});

test("a silent peer counts as unreachable, can still be called, and recovers by responding", async () => {
  const { first } = await startNodes(2);
  first.peers.markSilent(2);
  expect(first.peers.isReachable(2)).toBe(false);
  await first.peers.call(2, READ, Buffer.from("x"), LIMITS);
  expect(first.peers.isReachable(2)).toBe(true);
});

test("a node calls itself without a connection", async () => {
  const { first } = await startNodes(2);
  expect(text(await first.peers.call(1, READ, Buffer.from("x"), LIMITS))).toBe("1<1:x");
});

test("Raft frames and unrelated streams are passed on to the Raft host", async () => {
  const { first, second } = await startNodes(2);
  first.peers.transport.send(toNodeId(2), Buffer.from("frame"));
  const stream = await first.peers.transport.openStream(toNodeId(2), Buffer.from("head"));
  await stream.write(Buffer.from("body"));
  await stream.end();
  await vi.waitFor(() => expect(second.frames).toEqual(["frame"]), 120_000);
  expect(second.streams).toEqual(["headbody"]);
});

test("bodies larger than one stream chunk arrive intact", async () => {
  const { first } = await startNodes(2);
  const bodies = Array.from({ length: 5 }, (_, at) => Buffer.alloc(700_000, at + 1));
  const answers = await Promise.all(bodies.map((body) => first.peers.call(2, READ, body, LIMITS)));
  for (const [at, answer] of answers.entries()) {
    expect(Buffer.compare(answer.subarray(4), bodies[at] ?? Buffer.of())).toBe(0);
  }
});

test("a known error keeps its code, outcome, message and metadata, and an internal one only its code", async () => {
  const { first, second } = await startNodes(2);
  const errors: unknown[] = [
    new KvError({
      code: "NOT_LEADER",
      message: "ask another",
      outcome: "unknown",
      metadata: { leader: "3" },
    }),
    new Error("secret"),
  ];
  second.peers.serve(SCAN, async () => {
    throw errors.shift();
  });
  second.peers.serve(META, () => {
    throw new KvError({ code: "CLUSTER_STATE", message: "at once" });
  });
  const call = (method: typeof SCAN) => first.peers.call(2, method, Buffer.of(), LIMITS);
  await expect(call(SCAN)).rejects.toMatchObject({
    code: "NOT_LEADER",
    outcome: "unknown",
    message: "ask another",
    metadata: { leader: "3" },
  });
  const defect = await call(SCAN).catch((error: unknown) => error);
  expect(defect).toMatchObject({ code: "INTERNAL", outcome: "unknown" });
  expect(String(defect)).not.toContain("secret");
  expect(second.errors).toHaveLength(1);
  await expect(call(META)).rejects.toMatchObject({ code: "CLUSTER_STATE" });
});

test("a method that the peer does not serve is refused", async () => {
  const { first } = await startNodes(2);
  await expect(first.peers.call(2, CHECKSUM, Buffer.of(), LIMITS)).rejects.toMatchObject({
    code: "NOT_IMPLEMENTED",
    outcome: "not-applied",
  });
});

test("a call that times out fails, and is cancelled on the peer", async () => {
  const { first, second, clock } = await startNodes(2);
  const seen: AbortSignal[] = [];
  second.peers.serve(SCAN, (_body, { signal, timeoutMs }) => {
    expect(timeoutMs).toBe(100);
    if (signal !== undefined) seen.push(signal);
    return new Promise(() => undefined);
  });
  const call = first.peers.call(2, SCAN, Buffer.of(), { timeoutMs: 100 });
  await vi.waitFor(() => expect(seen).toHaveLength(1), 120_000);
  clock.advance(200);
  await expect(call).rejects.toMatchObject({ code: "TIMED_OUT", outcome: "unknown" });
  await vi.waitFor(() => expect(seen[0]?.aborted).toBe(true), 120_000);
});

test("an aborted call fails with its signal's reason", async () => {
  const { first, second } = await startNodes(2);
  const seen: AbortSignal[] = [];
  second.peers.serve(SCAN, (_body, { signal }) => {
    if (signal !== undefined) seen.push(signal);
    return new Promise(() => undefined);
  });
  const abort = new AbortController();
  const scope = { timeoutMs: 100, signal: abort.signal };
  const call = first.peers.call(2, SCAN, Buffer.of(), scope);
  await vi.waitFor(() => expect(seen).toHaveLength(1), 120_000);
  abort.abort(new Error("enough"));
  await expect(call).rejects.toThrow("enough");
  await vi.waitFor(() => expect(seen[0]?.aborted).toBe(true), 120_000);
  await expect(first.peers.call(2, READ, Buffer.of(), scope)).rejects.toThrow("enough");
});

test("a call to a node that cannot be reached is certainly not applied", async () => {
  const { first } = await startNodes(2);
  await expect(first.peers.call(9, READ, Buffer.of(), LIMITS)).rejects.toMatchObject({
    code: "PEER_UNREACHABLE",
    outcome: "not-applied",
  });
});

test("losing a peer during a call gives an unknown outcome, and calls work again after it returns", async () => {
  const { first, second, start } = await startNodes(2);
  second.peers.serve(SCAN, () => new Promise(() => undefined));
  const call = first.peers.call(2, SCAN, Buffer.of(), LIMITS);
  await vi.waitFor(() => expect(second.peers.stats.callsServed).toBe(1), 120_000);
  const lost = expect(call).rejects.toMatchObject({
    code: "PEER_UNREACHABLE",
    outcome: "unknown",
  });
  await second.peers.transport.close();
  await lost;
  expect(first.peers.isReachable(2)).toBe(false);
  await start(2);
  await vi.waitFor(() => expect(first.peers.isReachable(2)).toBe(true), 120_000);
  expect(text(await first.peers.call(2, READ, Buffer.of(), LIMITS))).toBe("2<1:");
});

test("a stopping node finishes the calls in progress, and receives no new ones", async () => {
  const { first, second, start } = await startNodes(2);
  const waiting: (() => void)[] = [];
  second.peers.serve(SCAN, async (body) => {
    await new Promise<void>((resolve) => waiting.push(resolve));
    return body;
  });
  const called = first.peers.call(2, SCAN, Buffer.from("slow"), LIMITS);
  await vi.waitFor(() => expect(waiting).toHaveLength(1), 120_000);
  const drained = second.peers.drain(LIMITS.timeoutMs);
  await vi.waitFor(() => expect(first.peers.isReachable(2)).toBe(false), 120_000);
  await expect(first.peers.call(2, READ, Buffer.of(), LIMITS)).rejects.toMatchObject({
    code: "PEER_UNREACHABLE",
    outcome: "not-applied",
  });
  waiting[0]?.();
  expect(await drained).toBe(true);
  await second.peers.transport.close();
  expect(text(await called)).toBe("slow");
  // This network tells of a node's end in a later turn, and not at all when it is back by then.
  await new Promise((resolve) => setImmediate(resolve));
  await start(2);
  await vi.waitFor(() => expect(first.peers.isReachable(2)).toBe(true), 120_000);
  expect(text(await first.peers.call(2, READ, Buffer.from("x"), LIMITS))).toBe("2<1:x");
});

test("a stopping node does not wait forever for calls in progress or lost peers", async () => {
  const { first, second, clock } = await startNodes(2);
  second.peers.serve(SCAN, () => new Promise(() => undefined));
  const called = first.peers.call(2, SCAN, Buffer.of(), LIMITS);
  const refused = expect(called).rejects.toMatchObject({ outcome: "unknown" });
  const late = second.peers.drain(1_000);
  await vi.waitFor(() => expect(first.peers.isReachable(2)).toBe(false), 120_000);
  clock.advance(1_000);
  expect(await late).toBe(false);
  await second.peers.transport.close();
  await refused;
  expect(await first.peers.drain(1_000)).toBe(true);
});

test("a broken connection reopens after a delay, during which calls fail at once", async () => {
  const { first, clock } = await startNodes(2);
  const call = () => first.peers.call(2, READ, Buffer.from("x"), LIMITS);
  await call();
  first.lossy.cut(toNodeId(2));
  await expect(call()).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
  await expect(call()).rejects.toMatchObject({ code: "PEER_UNREACHABLE", outcome: "not-applied" });
  expect(first.peers.isReachable(2)).toBe(false);
  first.lossy.heal();
  await expect(call()).rejects.toMatchObject({ code: "PEER_UNREACHABLE", outcome: "not-applied" });
  clock.advance(60);
  expect(text(await call())).toBe("2<1:x");
});

test("a call whose response cannot be sent fails with an unknown outcome", async () => {
  const { first, second } = await startNodes(2);
  await first.peers.call(2, READ, Buffer.of(), LIMITS);
  let answer = (): void => undefined;
  second.peers.serve(SCAN, async () => {
    await new Promise<void>((resolve) => {
      answer = resolve;
    });
    return Buffer.of();
  });
  const call = first.peers.call(2, SCAN, Buffer.of(), LIMITS);
  await vi.waitFor(() => expect(second.peers.stats.callsServed).toBe(2), 120_000);
  const lost = expect(call).rejects.toMatchObject({
    code: "PEER_UNREACHABLE",
    outcome: "unknown",
  });
  second.lossy.cut(toNodeId(1));
  answer();
  await lost;
});

test("both the caller and the peer refuse calls beyond their limit, and the rest are served", async () => {
  const { first, second } = await startNodes(2, { calls: 3, incomingCalls: 2 });
  const waiting: (() => void)[] = [];
  second.peers.serve(SCAN, async (body) => {
    await new Promise<void>((resolve) => waiting.push(resolve));
    return body;
  });
  const calls = Array.from({ length: 4 }, () =>
    first.peers.call(2, SCAN, Buffer.of(), LIMITS).then(
      () => "served",
      (error: KvError) => `${error.code} ${error.outcome}`,
    ),
  );
  await vi.waitFor(() => expect(second.peers.stats.callsRefused).toBe(1), 120_000);
  for (const resolve of waiting) resolve();
  expect((await Promise.all(calls)).sort()).toEqual([
    "OVERLOADED not-applied",
    "OVERLOADED not-applied",
    "served",
    "served",
  ]);
  await vi.waitFor(async () => {
    const late = first.peers.call(2, SCAN, Buffer.from("again"), LIMITS);
    await vi.waitFor(() => expect(waiting.length).toBeGreaterThan(2), 120_000);
    for (const resolve of waiting) resolve();
    expect(text(await late)).toBe("again");
  });
});

test("queued bytes are bounded, but a single call may exceed the bound", async () => {
  const { first } = await startNodes(2, { queuedBytes: 1_000 });
  const call = (bytes: number) => first.peers.call(2, READ, Buffer.alloc(bytes), LIMITS);
  const [large, refused] = [call(5_000), call(10)];
  await expect(refused).rejects.toMatchObject({ code: "OVERLOADED", outcome: "not-applied" });
  expect((await large).length).toBe(5_004);
});

test("a malformed call ends only its own stream, and is counted", async () => {
  const { first, second } = await startNodes(2, { recordBytes: 100_000 });
  const request = (epoch: number, sequence: number, size = 14, kind = 1): Buffer => {
    const bytes = Buffer.alloc(4 + size);
    bytes.writeUInt32LE(size, 0);
    bytes[4] = kind;
    bytes.writeUInt32LE(epoch, 5);
    if (size >= 9) bytes.writeUInt32LE(sequence, 9);
    return bytes;
  };
  const hostile = [
    Buffer.from("ffffffff", "hex"),
    Buffer.alloc(4),
    request(1, 1, 14, 9),
    request(1, 1, 10),
    Buffer.concat([request(1, 1), request(2, 2)]),
  ];
  for (const bytes of hostile) {
    const stream = await first.lossy.openStream(toNodeId(2), PEER_STREAM_HEADER);
    await stream.write(bytes).catch(() => undefined);
    await expect(stream.end()).rejects.toMatchObject({ code: "RAFT_TRANSPORT_STREAM_REFUSED" });
  }
  expect(second.peers.stats.malformedStreams).toBe(hostile.length);
  expect(text(await first.peers.call(2, READ, Buffer.from("x"), LIMITS))).toBe("2<1:x");
});

test("responses without a matching call are counted and dropped", async () => {
  const { first, second } = await startNodes(2);
  const answer = Buffer.alloc(13);
  answer.writeUInt32LE(9, 0);
  answer[4] = 2;
  answer.writeUInt32LE(77, 9);
  const stream = await first.lossy.openStream(toNodeId(2), PEER_STREAM_HEADER);
  await stream.write(answer);
  await vi.waitFor(() => expect(second.peers.stats.strayAnswers).toBe(1), 120_000);
  stream.abort();
});

const COUNT = struct({ count: varint });
const ECHO = peerCall(70, "echo", "plain", COUNT, COUNT);

test("a call to a peer is serialized, but a call to the local node is not", async () => {
  const { first, second } = await startNodes(2);
  for (const { peers } of [first, second]) peers.serve(ECHO, (request) => request);
  const request = { count: 300 };
  expect(await first.peers.call(2, ECHO, request, LIMITS)).toEqual(request);
  expect(await first.peers.call(1, ECHO, request, LIMITS)).toBe(request);
  expect(() => first.peers.serve({ ...ECHO, name: "other" }, (one) => one)).toThrow("method 70");
});

test("a malformed request or answer fails only its own call", async () => {
  const { first, second } = await startNodes(2);
  second.peers.serve(ECHO, (request) => request);
  await expect(
    first.peers.call(2, { ...ECHO, request: BYTES }, Buffer.of(), LIMITS),
  ).rejects.toMatchObject({ code: "INTERNAL", outcome: "not-applied" });
  await expect(
    first.peers.call(2, { ...READ, answer: ECHO.answer }, Buffer.of(), LIMITS),
  ).rejects.toMatchObject({ message: "node 2 sent a malformed response", outcome: "unknown" });
  expect(await first.peers.call(2, ECHO, { count: 1 }, LIMITS)).toEqual({ count: 1 });
  expect(first.peers.stats.malformedStreams).toBe(0);
});
