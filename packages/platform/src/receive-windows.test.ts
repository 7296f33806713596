import { EventEmitter, once } from "node:events";
import { connect, createServer, type Http2Stream, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { ReceiveWindows } from "./receive-windows.js";

const MIB = 1024 * 1024;
const BASE = 65_535;
/** More than the burst of a slow link. */
const FAST = MIB / 2;
const FRAME = Buffer.alloc(16 * 1024);

class FakeSession extends EventEmitter {
  readonly state = {};
  readonly windows = { stream: BASE, connection: BASE };
  confirms = true;
  destroyed = false;

  settings({ initialWindowSize }: { initialWindowSize: number }, onConfirmed: () => void) {
    this.windows.stream = initialWindowSize;
    if (this.confirms) onConfirmed();
  }

  setLocalWindowSize(bytes: number) {
    this.windows.connection = bytes;
  }

  destroy() {
    this.destroyed = true;
    this.emit("close");
  }
}

function createReceiver(poolBytes = 64 * MIB, baseBytes = BASE) {
  const world = { nowMs: 0, load: "light" as "light" | "busy" | "nearly-full" };
  const clock = { monotonicMs: () => world.nowMs };
  const windows = new ReceiveWindows({
    clock,
    baseBytes,
    poolBytes,
    load: () => world.load,
  });
  const open = () => {
    const session = new FakeSession();
    const stream = Object.assign(new Readable({ read() {} }), { session });
    windows.add(stream as unknown as Http2Stream);
    const receive = (bytes: number, { msPerFrame = 0, isRead = true } = {}) => {
      for (let sent = 0; sent < bytes; sent += FRAME.length) {
        world.nowMs += msPerFrame;
        stream.push(FRAME);
        if (isRead) stream.read(stream.readableLength);
      }
      return session.windows;
    };
    return { session, stream, receive };
  };
  return { world, windows, open };
}

test("a fast link gets a large receive window at once, and a larger one when it fills that", () => {
  const { receive } = createReceiver().open();
  expect(receive(FAST)).toEqual({ stream: 2 * MIB, connection: 2 * MIB });
  expect(receive(20 * MIB)).toEqual({ stream: 8 * MIB, connection: 8 * MIB });
});

test("a slow link that begins with a burst gets a window of twice what it has delivered", () => {
  const { receive } = createReceiver().open();
  expect(receive(8 * FRAME.length).connection).toBe(16 * FRAME.length);
  expect(receive(MIB, { msPerFrame: 125 }).connection).toBe(16 * FRAME.length);
});

test("a link that turns out to be slow gets a window of at most two seconds of its throughput", () => {
  const { receive } = createReceiver().open();
  receive(FAST);
  expect(receive(MIB, { msPerFrame: 100 }).connection).toBe(20 * FRAME.length);
});

test("a link that carries less than a large base window per second falls back to the base window", () => {
  const { receive } = createReceiver(64 * MIB, MIB / 2).open();
  expect(receive(FAST).connection).toBe(2 * MIB);
  expect(receive(MIB, { msPerFrame: 125 }).connection).toBe(MIB / 2);
});

test("a burst after a lost packet does not give a slow link a wide window", () => {
  const { receive } = createReceiver().open();
  receive(MIB, { msPerFrame: 100 });
  expect(receive(BASE).connection).toBeLessThan(MIB / 2);
  expect(receive(20 * MIB).connection).toBeGreaterThan(4 * MIB);
});

test("connections share one pool of receive window memory, and idle ones release their windows", () => {
  const { world, open } = createReceiver(12 * MIB);
  const wide = Array.from({ length: 64 }, () => open().receive(FAST)).filter(
    ({ stream }) => stream > BASE,
  );
  expect(wide.reduce((sum, { stream }) => sum + stream, 0)).toBeLessThanOrEqual(12 * MIB);
  world.nowMs += 2_000;
  expect(open().receive(FAST).stream).toBe(2 * MIB);
  expect(wide[0]).toEqual({ stream: BASE, connection: BASE });
});

test("a busy receiver limits a connection to the base window, and a nearly full one to less", () => {
  const { world, open } = createReceiver();
  const { receive } = open();
  receive(FAST);
  world.load = "busy";
  expect(receive(1).connection).toBe(BASE);
  world.load = "nearly-full";
  expect(receive(1).connection).toBe(8 * 1024);
  expect(open().receive(MIB).connection).toBe(BASE);
  world.load = "light";
  expect(receive(1).connection).toBe(2 * MIB);
});

test("streams get the wide window back as soon as an unread one has been read", async () => {
  const { session, stream, receive } = createReceiver().open();
  receive(FAST);
  expect(receive(MIB, { isRead: false }).stream).toBe(BASE);
  stream.push(null);
  await once(stream.resume(), "end");
  expect(session.windows.stream).toBe(2 * MIB);
});

test("a sender that ignores the return to the base window is disconnected", async () => {
  const { session, receive } = createReceiver(8 * MIB).open();
  receive(FAST);
  session.confirms = false;
  expect(receive(2 * MIB, { isRead: false }).stream).toBe(BASE);
  await setImmediate();
  expect(session.destroyed).toBe(false);
  receive(3 * MIB, { isRead: false });
  await once(session, "close");
});

test("unread streams together buffer at most one large window, and all complete once they are read", async () => {
  const { world, windows } = createReceiver(8 * MIB);
  const streams: Http2Stream[] = [];
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    windows.add(stream);
    if (stream.id === 1)
      return void stream.resume().on("end", () => stream.respond({}, { endStream: true }));
    streams.push(
      stream
        .on("data", () => {})
        .on("error", () => {})
        .pause(),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const client = connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 100 });
  onTestFinished(async () => {
    await setImmediate();
    client.destroy();
    server.close();
  });
  await once(client, "connect");
  await once(client.request({ ":method": "POST" }).end(Buffer.alloc(FAST)).resume(), "close");
  const body = Buffer.alloc(2 * MIB);
  for (let count = 0; count < 8; count += 1)
    client
      .request({ ":method": "POST" })
      .on("error", () => {})
      .end(body);
  for (let trips = 0; trips < 50; trips += 1) await new Promise((done) => client.ping(done));

  const unread = streams.reduce((sum, { readableLength }) => sum + readableLength, 0);
  expect(unread).toBeGreaterThan(MIB);
  expect(unread).toBeLessThan(2 * MIB + 8 * 160 * 1024);
  for (const stream of streams) {
    world.load = world.load === "light" ? "nearly-full" : "light";
    expect((await buffer(stream)).length).toBe(body.length);
  }
});
