import type { Http2Session } from "node:http2";
import { expect, test } from "vitest";
import { adaptKeepalive } from "./grpc-keepalive.js";
import { ManualClock } from "./testing/manual-clock.js";

const KIB = 1024;

function start(unansweredBytes?: () => number) {
  const clock = new ManualClock();
  const sent: ((error: Error | null, durationMs: number, payload: Buffer) => void)[] = [];
  const socket = { bytesWritten: 0 };
  const fake = { socket, ping: (callback: (typeof sent)[0]) => sent.push(callback) > 0 };
  const session = fake as unknown as Http2Session;
  const options = { timeoutMs: 5_000, clock, ...(unansweredBytes && { unansweredBytes }) };
  const onData = adaptKeepalive(session, options);
  const errors: Error[] = [];
  const ping = () => session.ping((error) => void (error && errors.push(error)));
  const pong = () => sent.at(-1)?.(null, 1, Buffer.alloc(8));
  const secondsUntilDrop = (): number => {
    for (let seconds = 0; seconds < 1_000; seconds += 1, clock.advance(1_000)) {
      if (errors.length > 0) return seconds;
    }
    return Infinity;
  };
  return { clock, session, options, socket, sent, errors, onData, ping, pong, secondsUntilDrop };
}

test.each([
  { written: 0, unanswered: 0, seconds: 5 },
  { written: 320 * KIB, unanswered: 320 * KIB, seconds: 15 },
  { written: 100_000 * KIB, unanswered: KIB, seconds: 5 },
  { written: 64 * KIB, unanswered: 100_000 * KIB, seconds: 7 },
  { written: 100_000 * KIB, unanswered: 100_000 * KIB, seconds: 261 },
])("a dead peer is dropped in bounded time: %j", ({ written, unanswered, seconds }) => {
  const { socket, ping, secondsUntilDrop } = start(() => unanswered);
  socket.bytesWritten = written;
  ping();
  expect(secondsUntilDrop()).toBe(seconds);
});

test("data that is written after a ping extends its deadline too", () => {
  const { socket, ping, secondsUntilDrop } = start();
  ping();
  socket.bytesWritten = 320 * KIB;
  expect(secondsUntilDrop()).toBe(15);
});

test("the answer to a ping confirms the data ahead of it, and received data does not", () => {
  for (const isByData of [false, true]) {
    const { socket, errors, onData, ping, pong, clock, secondsUntilDrop } = start();
    socket.bytesWritten = 320 * KIB;
    ping();
    clock.advance(14_000);
    if (isByData) onData(64 * KIB);
    else pong();
    clock.advance(60_000);
    expect(errors).toEqual([]);
    ping();
    expect(secondsUntilDrop()).toBe(isByData ? 15 : 5);
  }
});

test("grpc-js gets its answer at once, and its further pings do not move the deadline", async () => {
  const { session, options, socket, sent, clock, ping, onData, secondsUntilDrop } = start();
  expect(adaptKeepalive(session, options)).toBe(onData);
  socket.bytesWritten = 320 * KIB;
  ping();
  clock.advance(10_000);
  expect(await new Promise((resolve) => session.ping(resolve))).toBeNull();
  expect(sent).toHaveLength(1);
  expect(secondsUntilDrop()).toBe(5);
});

test("a ping that fails is reported", () => {
  const { sent, errors, ping } = start();
  ping();
  const failure = new Error("cancelled");
  sent[0]?.(failure, 0, Buffer.alloc(0));
  expect(errors).toEqual([failure]);
});
