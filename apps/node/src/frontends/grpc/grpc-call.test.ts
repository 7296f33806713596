/** The interceptor on a real call of grpc-js, so these tests also fail if its internals change. */
import { EventEmitter } from "node:events";
import { gzipSync } from "node:zlib";
import { status } from "@grpc/grpc-js";
import { BaseServerInterceptingCall } from "@grpc/grpc-js/build/src/server-interceptors.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { CallBatch, MAX_BATCH_CALLS } from "../../calls/rpc/call-batch.js";
import { MemoryBudget, SMALL_BYTES } from "../../model/memory-budget.js";
import { GrpcCall, type Route } from "./grpc-call.js";
import { requestBounds } from "./request-bounds.js";

type Ending = { code: unknown; message: string; details: string };

const MIB = 1024 * 1024;
const yieldToEventLoop = () => new Promise((resolve) => setImmediate(resolve));

function frame(bytes: Buffer, isCompressed = false): Buffer {
  const prefix = Buffer.of(Number(isCompressed), 0, 0, 0, 0);
  prefix.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([prefix, bytes]);
}

/** A unary call with `handle`, and otherwise a pipeline. */
async function open(handle?: Route["handle"], headers: object = {}, batch = new CallBatch()) {
  const timers: (() => void)[] = [];
  const schedule = (_delayMs: number, run: () => void) => (timers.push(run), () => undefined);
  const budget = new MemoryBudget(MIB / 2, { monotonicMs: () => 0, schedule });
  const bounds = await requestBounds(budget, 1_000, MIB);
  const answers: string[] = [];
  let resolve: (ending: Ending) => void;
  const ended = new Promise<Ending>((onEnd) => (resolve = onEnd));
  const end = (sent: Record<string, string | number>): void => {
    if (sent["grpc-status"] === undefined) return;
    const details = Buffer.from(String(sent["grpc-status-details-bin"] ?? ""), "base64").toString();
    resolve({
      code: sent["grpc-status"],
      message: decodeURI(String(sent["grpc-message"])),
      details,
    });
  };
  const stream: EventEmitter & { close: () => void } = Object.assign(new EventEmitter(), {
    pause: vi.fn(),
    resume: vi.fn(),
    isPaused: () => false,
    close: vi.fn(),
    respond: vi.fn(end),
    sendTrailers: end,
    write(bytes: Buffer, done: () => void) {
      answers.push(bytes.subarray(5).toString());
      done();
    },
    end: () => stream.emit("wantTrailers"),
  });
  const codec = {
    serialize: (value: unknown) => Buffer.from(JSON.stringify(value ?? null)),
    deserialize: () => ({}),
  };
  const options = { "grpc.max_receive_message_length": MIB };
  const base = new BaseServerInterceptingCall(
    stream as never,
    { ...headers },
    null,
    codec as never,
    options,
  );
  const routes = new Map([["/", { method: "get", handle } as const]]);
  const deps = {
    routes,
    bounds,
    batch,
    outlets: new Map(),
    refusalOf: () => undefined,
  };
  const call = new GrpcCall(deps, { path: "/", requestStream: handle === undefined }, base);
  const read = () => call.startRead();
  call.start({
    onReceiveMetadata: read,
    onReceiveMessage: read,
    onReceiveHalfClose() {},
    onCancel() {},
  });
  const send = (bytes: Buffer) => stream.emit("data", bytes);
  const request = (bytes = 0) => {
    send(frame(Buffer.alloc(bytes)));
    stream.emit("end");
    return ended;
  };
  return { stream, send, request, answers, ended, timers, base };
}

// Only a call without the header may be authorized by its connection's certificate.
test.each([
  [{}, null],
  [{ authorization: "" }, ""],
  [{ authorization: ["a", "b"] }, "a, b"],
])("the headers %j reach the handler as %j", async (headers, answer) => {
  const { request, answers } = await open(
    async (_, { metadata }) => metadata.get("authorization"),
    headers,
  );
  expect(await request()).toMatchObject({ code: status.OK, message: "OK" });
  expect(answers).toEqual([JSON.stringify(answer)]);
});

test.each([
  ["small calls wait for the end of their turn", [0, SMALL_BYTES, 0], 0],
  ["a large call starts at once, after those before it", [0, SMALL_BYTES + 1, 0], 2],
  ["a full batch starts at once", Array<number>(MAX_BATCH_CALLS + 1).fill(0), MAX_BATCH_CALLS],
])("%s", async (_, sizes, startedAtOnce) => {
  const batch = new CallBatch();
  const started: number[] = [];
  const calls = await Promise.all(
    sizes.map((_, at) => open(async () => started.push(at), {}, batch)),
  );
  const ended: Promise<Ending>[] = [];
  for (const [at, { request }] of calls.entries()) {
    ended.push(request(sizes[at]));
    // As between two sockets, ticks and microtasks run.
    await new Promise((resolve) => process.nextTick(resolve));
  }
  expect(started).toHaveLength(startedAtOnce);
  await Promise.all(ended);
  expect(started).toEqual([...sizes.keys()]);
});

test("an internal error is logged, and its details are hidden from the client", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const defect = new Error("a secret");
  const { request } = await open(() => Promise.reject(defect));
  expect(await request()).toEqual({
    code: status.UNKNOWN,
    message: "the server has failed",
    details: "",
  });
  expect(warn).toHaveBeenCalledWith(defect);
});

test.each([
  ["1S", status.DEADLINE_EXCEEDED],
  ["1000H", status.OK],
])("a call of 2 s with the timeout %s ends with status %i", async (timeout, code) => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const slow = () => new Promise((resolve) => setTimeout(resolve, 2_000));
  const ended = (await open(slow, { "grpc-timeout": timeout })).request();
  await yieldToEventLoop();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await ended).toMatchObject({ code });
});

test.each([0, 1])(
  "a pipeline that stalls mid-frame after %i complete frames is closed, and its buffer is freed",
  async (frames) => {
    const { stream, send, timers, ended, base } = await open();
    if (frames > 0) send(frame(Buffer.alloc(MIB)));
    send(frame(Buffer.alloc(MIB)).subarray(0, 6));
    for (let check = 0; check < 4; check += 1) timers.shift()?.();
    await yieldToEventLoop();
    expect(stream.close).toHaveBeenCalled();
    expect(base).toHaveProperty("decoder.readPartialMessage", []);
    if (frames > 0) expect(Reflect.get(stream, "respond")).not.toHaveBeenCalled();
    else expect((await ended).details).toMatch(/OVERLOADED.*not-applied/s);
  },
);

test.each([0, 1])(
  "an oversized frame after %i valid frames fails a pipeline with REQUEST_TOO_LARGE",
  async (frames) => {
    const { send, ended } = await open();
    if (frames > 0) send(frame(Buffer.alloc(MIB)));
    send(frame(Buffer.alloc(MIB + 1)));
    const { details } = await ended;
    expect(details).toContain("REQUEST_TOO_LARGE");
    expect(/not.applied/.test(details)).toBe(frames === 0);
  },
);

test("a request that is too large once decompressed is refused with details", async () => {
  const { send, ended } = await open(async () => "served", { "grpc-encoding": "gzip" });
  send(frame(gzipSync(Buffer.alloc(MIB + 1)), true));
  expect((await ended).details).toMatch(/REQUEST_TOO_LARGE.*not-applied/s);
});
