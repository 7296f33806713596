import { once } from "node:events";
import { type AddressInfo, connect, createServer, Socket } from "node:net";
import { encodeFrame, FRAME, FrameReader } from "@titan/platform/direct-frames";
import { SeededRandom, VirtualClock } from "@titan/platform/testing";
import { type PipelineCall, PipelineRequest, PipelineResponse } from "@titan/proto";
import { expect, onTestFinished, test, vi } from "vitest";
import { unrestrictedCalls } from "../../../test/support/calls.js";
import { Admission } from "../../calls/rpc/admission.js";
import { KvCalls } from "../../calls/rpc/kv-calls.js";
import { ClientConnections } from "../../model/client-connections.js";
import { starting } from "../../model/kv/kv-error.js";
import { MemoryBudget, Reservation, takeMemory } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import { DirectConnections } from "./direct-connections.js";
import type { PipelinedShards } from "./pipeline.js";
import { requestBounds } from "./request-bounds.js";

const MIB = 1024 * 1024;
const LIMITS = { concurrentRequests: 100_000, concurrentScans: 1, requestBytes: 2 ** 40 };

const until = (condition: () => unknown) =>
  vi.waitUntil(condition, { timeout: 120_000, interval: 2 });

/** A frame of gets. Each is answered with as many bytes as its key says. */
function gets(...sizes: number[]): Buffer {
  const calls = sizes.map((size, at): PipelineCall => {
    const value = { key: Buffer.from(String(size)), keyspace: "", read: undefined };
    return { id: at + 1, timeoutMs: 0, call: { $case: "get", value } };
  });
  return encodeFrame(FRAME.message, PipelineRequest.encode({ calls }).finish());
}

async function rig(openFileLimit = Infinity) {
  const clock = new VirtualClock();
  const [uploads, answers] = [new MemoryBudget(MIB, clock), new MemoryBudget(4 * MIB, clock)];
  const sizes = { budget: answers, valueBytes: MIB, responseBytes: MIB };
  const calls = unrestrictedCalls(new Admission({ ...LIMITS, answers: sizes }));
  const state = { begun: 0, gate: Promise.resolve() };
  const serve = async ({ key }: { key: Uint8Array }, { memory }: RequestScope) => {
    state.begun += 1;
    await state.gate;
    const value = new Uint8Array(Number(Buffer.from(key).toString()));
    takeMemory(memory, value.length);
    return { found: true, shard: 0, value };
  };
  const shards = {
    kvCalls: { get: { ...new KvCalls(() => expect.unreachable()).get, serve } },
    snapshotCalls: {},
    router: { leaderElsewhere: () => undefined },
  } as unknown as PipelinedShards;
  const clients = new ClientConnections(
    () => openFileLimit,
    () => undefined,
  );
  const deps = {
    clock,
    random: new SeededRandom(1),
    pipelines: { current: () => shards, refusal: starting, calls, requestTimeoutMs: 600_000 },
    bounds: await requestBounds(uploads, 600_000, MIB),
    messageBytes: MIB,
    keepalive: { idleMs: 30_000, timeoutMs: 10_000 },
  };
  const direct = new DirectConnections(deps, clients);
  const origin = new Socket();
  direct.admitOrigin(origin, "origin");
  const [ticket = "", proof] = direct.offerTo("origin")?.split(" ") ?? [];
  const accepted: Socket[] = [];
  const server = createServer((socket) => {
    accepted.push(socket.on("error", () => {}));
    clients.admit(socket);
    direct.serve(socket, `peer ${accepted.length}`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const hello = encodeFrame(FRAME.hello, Buffer.from(ticket));
  const dial = (...frames: Buffer[]) => client((server.address() as AddressInfo).port, frames);
  const open = (...frames: Buffer[]) => dial(hello, encodeFrame(FRAME.authorization), ...frames);
  const parts = { clock, uploads, answers, clients, direct, origin, accepted };
  return { ...parts, state, proof, hello, dial, open };
}

function client(port: number, frames: Buffer[]) {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  const reader = new FrameReader(MIB);
  /** What the node has sent, apart from pongs: the IDs of answers, and other frames by name. */
  const heard: (number | string)[] = [];
  socket.on("data", (chunk: Buffer) => {
    reader.push(chunk);
    for (let payload = reader.next(); payload; payload = reader.next()) {
      const [name] = Object.entries(FRAME).find(([, kind]) => kind === reader.kind) ?? [];
      if (name === "message")
        heard.push(...PipelineResponse.decode(payload).answers.map(({ id }) => id));
      else if (name !== "pong") heard.push(`${name} ${payload.toString()}`.trim());
    }
  });
  socket.write(Buffer.concat(frames));
  return { socket, heard, closed: new Promise((resolve) => socket.once("close", resolve)) };
}

test("a node welcomes only the ticket of an open gRPC connection, and with its proof", async () => {
  const { dial, open, origin, proof } = await rig();
  const known = open(gets(1, 2));
  await until(() => known.heard.length === 3);
  expect(known.heard).toEqual([`welcome ${proof}`, 1, 2]);
  origin.emit("close");
  for (const other of [dial(encodeFrame(FRAME.hello, Buffer.from("other"))), open(gets(1))]) {
    await other.closed;
    expect(other.heard).toEqual(["goodbye"]);
  }
});

test("a frame out of turn, too large or malformed ends the connection", async () => {
  const { dial, open, hello, state } = await rig();
  const header = (kind: number, size: number) =>
    encodeFrame(kind, Buffer.alloc(size)).subarray(0, 5);
  const clients = [
    dial(gets(1)),
    dial(hello, gets(1)),
    dial(hello, hello),
    dial(encodeFrame(FRAME.authorization), gets(1)),
    dial(header(FRAME.hello, 16 * 1024 + 1)),
    open(encodeFrame(FRAME.authorization), gets(1)),
    open(encodeFrame(99), gets(1)),
    open(encodeFrame(FRAME.message, Buffer.of(0xff)), gets(1)),
    open(header(FRAME.message, MIB + 1)),
  ];
  await Promise.all(clients.map(({ closed }) => closed));
  expect(state.begun).toBe(0);
});

test("a client has ten seconds to open, and forty to stay silent", async () => {
  const { dial, open, hello, clock, accepted, proof } = await rig();
  const [slow, silent] = [dial(hello.subarray(0, 8)), open(gets(1))];
  await until(() => accepted.length === 2 && silent.heard.length === 2);
  clock.advance(10_000);
  await slow.closed;
  clock.advance(25_000);
  await until(() => silent.heard.length === 3);
  clock.advance(6_000);
  await silent.closed;
  expect([slow.heard, silent.heard]).toEqual([["goodbye"], [`welcome ${proof}`, 1, "ping"]]);
});

test("half frames take memory from the budget, and lose it when another client waits", async () => {
  const { open, uploads, clock, state } = await rig();
  const half = encodeFrame(FRAME.message, Buffer.alloc(MIB / 2)).subarray(0, 1_000);
  const stalled = [open(half), open(half), open(half)];
  await until(() => uploads.isAwaited("nobody"));
  expect(uploads.heldBytes).toBe(MIB);
  const small = open(gets(1));
  await until(() => small.heard.includes(1));
  clock.advance(1_000);
  await until(() => stalled.filter(({ socket }) => socket.closed).length === 2);
  expect([uploads.heldBytes, state.begun]).toEqual([MIB / 2, 1]);
  for (const { socket } of stalled) socket.destroy();
  await until(() => uploads.heldBytes === 0);
});

test("a frame that has waited for memory is served", async () => {
  const { open, uploads } = await rig();
  const other = new Reservation(uploads, "other");
  other.resize(2 * MIB);
  const { heard } = open(gets(...Array<number>(20_000).fill(0)));
  await until(() => uploads.isAwaited("nobody"));
  other.release();
  await until(() => heard.length === 20_001);
  expect(uploads.heldBytes).toBe(0);
});

test("a client that does not read is paused within the budget, and may go on later", async () => {
  const { open, answers, accepted, state } = await rig();
  const { socket, heard } = open();
  socket.pause();
  while (!accepted[0]?.isPaused()) {
    socket.write(gets(...Array<number>(10).fill(100_000)));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(answers.heldBytes).toBeLessThan(answers.fullBytes);
  socket.resume().write(gets(...Array<number>(11).fill(0)));
  await until(() => heard.includes(11) && answers.heldBytes === 0);
  expect(state.begun).toBeGreaterThanOrEqual(heard.length - 1);
});

test("a client that never reads is cut off once its memory is needed", async () => {
  const { open, answers, clock, direct } = await rig();
  const { socket } = open(gets(...Array<number>(2_000).fill(100_000)));
  socket.pause();
  await until(() => answers.isAwaited("peer 1"));
  await until(() => {
    expect(answers.heldBytes).toBeLessThan(answers.fullBytes);
    clock.advance(250);
    return direct.size === 0;
  });
  await until(() => answers.heldBytes === 0);
});

test("pongs do not pile up for a client that never reads", async () => {
  const { open, accepted, answers } = await rig();
  const { socket } = open(gets(...Array<number>(2_000).fill(100_000)));
  socket.pause();
  await until(() => answers.isAwaited("peer 1") && accepted[0]?.writableLength);
  const [node] = accepted as [Socket];
  const pongs = vi.spyOn(node, "write");
  node.emit("data", Buffer.concat(Array<Buffer>(1_000).fill(encodeFrame(FRAME.ping))));
  expect(pongs).not.toHaveBeenCalled();
});

test("a closing node answers the calls that it has begun, and then says goodbye", async () => {
  const { open, direct, state, proof } = await rig();
  const gate = Promise.withResolvers<void>();
  state.gate = gate.promise;
  const [busy, idle] = [open(gets(1)), open()];
  await until(() => state.begun === 1 && idle.heard.length === 1);
  direct.close();
  await idle.closed;
  gate.resolve();
  await busy.closed;
  expect(idle.heard).toEqual([`welcome ${proof}`, "retire", "goodbye"]);
  expect(busy.heard).toEqual([`welcome ${proof}`, "retire", 1, "goodbye"]);
});

test("direct connections give way when half of the room for connections is taken", async () => {
  const { open, clients, direct, proof } = await rig(8);
  const first = open(gets(1));
  await until(() => first.heard.length === 2);
  for (let count = 0; count < 3; count += 1) clients.admit(new Socket());
  expect(direct.offerTo("origin")).toBeDefined();
  const late = open();
  await late.closed;
  await until(() => first.heard.length === 3);
  expect([first.heard, late.heard]).toEqual([[`welcome ${proof}`, 1, "retire"], ["goodbye"]]);
  clients.admit(new Socket());
  expect(direct.offerTo("origin")).toBeUndefined();
});
