import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { connect as connectHttp2, constants, type OutgoingHttpHeaders } from "node:http2";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { ManualClock } from "@titan/platform/testing";
import { TestAuthority } from "@titan/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { RpcErrors } from "../../calls/rpc/rpc-error.js";
import { requestTooLarge } from "../../http-server/http-failure.js";
import { silentLogger } from "../../model/logger.js";
import { MemoryBudget, Reservation } from "../../model/memory-budget.js";
import { settingsSchema } from "../../model/settings/settings.js";
import { type NodeTls, openTls } from "../../security/tls/node-tls.js";
import {
  BODY_MS,
  CHECK_MS,
  HEAD_MS,
  IDLE_MS,
  LINGER_MS,
  MAX_LINGER_MS,
  UNREAD_MS,
} from "./api-connection.js";
import { ApiPort } from "./api-port.js";
import type { Exchange } from "./exchange.js";

const KiB = 1024;
const BUDGET = 256 * KiB;
/** More than the system's socket buffers take. */
const UNREADABLE = Buffer.alloc(32 * KiB * KiB);

type Http1Exchange = Exchange & { readonly request: IncomingMessage };

async function openPort(serve = echoLength, tls?: NodeTls) {
  const clock = new ManualClock();
  const uploads = new MemoryBudget(BUDGET, clock);
  const errors = new RpcErrors({ logger: silentLogger, nextIncident: () => "" });
  const exchanges: Http1Exchange[] = [];
  const protocol = {
    accepts: () => true,
    serve: (exchange: Exchange) => (exchanges.push(exchange as Http1Exchange), serve(exchange)),
  };
  const port = new ApiPort([protocol], {
    settings: settingsSchema.parse({ maxKeyBytes: 1024 }),
    handlers: {} as never,
    describe: (error) => errors.describe(error, "write"),
    ...{ clock, uploads, logger: silentLogger, tls, names: [] },
  });
  await port.listen("127.0.0.1:0");
  onTestFinished(async () => void (await port.close(0)));
  const open = (first: string, allowHalfOpen = false) => {
    const socket = connect({
      port: Number(port.address.split(":")[1]),
      host: "127.0.0.1",
      allowHalfOpen,
    });
    const client = { socket, received: "" };
    socket
      .on("error", () => undefined)
      .on("data", (chunk) => (client.received += chunk.toString()));
    socket.write(first);
    onTestFinished(() => void socket.destroy());
    return client;
  };
  /** Lets time pass until the condition holds. @returns how much has passed */
  const passUntil = async (condition: () => boolean): Promise<number> => {
    const startMs = clock.monotonicMs();
    await until(() => condition() || (clock.advance(CHECK_MS), false));
    return clock.monotonicMs() - startMs;
  };
  return { port, clock, uploads, exchanges, open, passUntil };
}

async function echoLength(exchange: Exchange): Promise<void> {
  const body = await exchange.readBody({ bytes: BUDGET, exceeded: requestTooLarge });
  exchange.send(200, [], `length ${body.length}`);
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await yieldToEventLoop();
}

function put(length: number, more = ""): string {
  return `PUT / HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${length}\r\n${more}\r\n`;
}

test("a connection that never completes its request headers is closed", async () => {
  const { open, passUntil } = await openPort();
  for (const first of ["", "GET / HTTP/1.1\r\nhost: l"]) {
    const { socket } = open(first);
    expect(await passUntil(() => socket.closed)).toBeGreaterThanOrEqual(HEAD_MS);
  }
});

test("an idle connection stays open for longer than the idle timeouts of common proxies", async () => {
  const { open, passUntil } = await openPort();
  const client = open(`${put(1)}x`);
  await until(() => client.received.endsWith("length 1"));
  expect(await passUntil(() => client.socket.closed)).toBeGreaterThanOrEqual(IDLE_MS);
});

test("memory for incomplete headers is limited across all connections, even after a complete request", async () => {
  const { open, clock, exchanges } = await openPort(async () => undefined);
  const sockets = Array.from({ length: 10 }, () => open(put(0)).socket);
  await until(() => exchanges.length === sockets.length);
  for (const socket of sockets) socket.write(`GET /${"k".repeat(30 * KiB)}`);
  await until(() => exchanges.every(({ request }) => request.socket.bytesRead > 30 * KiB));
  clock.advance(CHECK_MS);
  expect(exchanges.filter(({ request }) => !request.socket.destroyed)).toHaveLength(8);
});

test("a client that has half-closed its connection gets a response, but is disconnected soon", async () => {
  const { open, exchanges, passUntil } = await openPort(async () => undefined);
  const client = open(put(0));
  client.socket.end();
  await until(() => exchanges[0]?.request.socket.readableEnded === true);
  exchanges[0]?.send(200, [], "done");
  await until(() => client.socket.closed);
  expect(client.received).toMatch(/done$/);
  open(put(0)).socket.end();
  await until(() => exchanges[1]?.request.socket.readableEnded === true);
  expect(await passUntil(() => exchanges[1]?.isGone === true)).toBeLessThan(HEAD_MS);
});

test("oversized headers are refused with a reason", async () => {
  const client = (await openPort()).open(`GET /${"k".repeat(40 * KiB)} HTTP/1.1\r\n`);
  await until(() => client.socket.closed);
  expect(client.received).toMatch(/^HTTP\/1.1 431 .*HEADERS_TOO_LARGE/s);
  expect(client.received).toMatch(
    /\ndate: .* GMT\r\ntitan-reason: HEADERS_TOO_LARGE\r\ncache-control: no-store/,
  );
});

test("a body that arrives too slowly is refused, its memory is freed, and its connection is closed", async () => {
  const { open, passUntil, uploads } = await openPort();
  const client = open(put(100 * KiB));
  await until(() => uploads.heldBytes === 100 * KiB);
  const trickle = (): boolean => (client.socket.write("x"), false);
  const waitedMs = await passUntil(() => client.received.endsWith("}\n") || trickle());
  expect(waitedMs).toBeGreaterThanOrEqual(BODY_MS);
  expect(client.received).toMatch(/^HTTP\/1.1 408 .*"outcome":"not-applied"/s);
  expect(uploads.heldBytes).toBe(0);
  expect(waitedMs + (await passUntil(() => client.socket.closed))).toBeGreaterThan(
    BODY_MS + LINGER_MS,
  );
});

test("a body that arrived in pieces while its request was queued is read completely", async () => {
  const { open, exchanges } = await openPort(async (exchange) => {
    const { request } = exchange as Http1Exchange;
    await until(() => request.complete);
    // As in Node 26, a read without a size returns one chunk.
    const read = request.read.bind(request);
    request.read = (size = 3) => read(size);
    await echoLength(exchange);
  });
  const client = open(`${put(6)}one`);
  await until(() => exchanges[0]?.request.readableLength === 3);
  client.socket.write("two");
  await until(() => /length \d$/.test(client.received));
  expect(client.received).toMatch(/length 6$/);
});

test("a slow but steady upload does not time out", async () => {
  const { open, clock, exchanges } = await openPort();
  const header = put(100 * KiB);
  const client = open(header);
  for (let sent = 1; sent <= 100; sent += 1) {
    client.socket.write("x".repeat(KiB));
    await until(() => exchanges[0]?.request.socket.bytesRead === header.length + sent * KiB);
    clock.advance(CHECK_MS);
  }
  await until(() => client.received.endsWith("length 102400"));
  expect(client.received).toMatch(/^HTTP\/1.1 200/);
});

test("a body is not read until memory is available, and a stalled upload must release its memory", async () => {
  const { open, clock, uploads, exchanges } = await openPort();
  const silent = open(put(BUDGET));
  await until(() => uploads.heldBytes === BUDGET);
  const waiting = open(put(BUDGET, "expect: 100-continue\r\n"));
  await until(() => exchanges[1]?.body?.isWaiting === true);
  expect(exchanges[1]?.request.socket.bytesWritten).toBe(0);
  clock.advance(1000);
  await until(() => waiting.received.includes("100 Continue") && silent.received.endsWith("}\n"));
  expect(silent.received).toMatch(/^HTTP\/1.1 429 .*OVERLOADED/s);
  waiting.socket.write(Buffer.alloc(BUDGET));
  await until(() => waiting.received.endsWith(`length ${BUDGET}`) && uploads.heldBytes === 0);
});

test.each([
  ["after a while", UNREAD_MS, false],
  ["soon if others need its memory", 0, true],
])("a client that does not read is cut off %s", async (_when, leastMs, isNeeded) => {
  const rig = await openPort(async (exchange) => {
    const memory = new Reservation(rig.uploads, exchange.peer);
    memory.resize(isNeeded ? 2 * BUDGET : 1);
    exchange.outlet.keepUntilClosed(memory);
    exchange.send(200, [], UNREADABLE);
  });
  rig.open(put(0)).socket.pause();
  await until(() => rig.exchanges.length > 0);
  const socket = rig.exchanges[0]?.request.socket;
  const waitedMs = await rig.passUntil(() => socket?.destroyed === true);
  expect(waitedMs).toBeGreaterThanOrEqual(leastMs);
  expect(waitedMs < UNREAD_MS).toBe(isNeeded);
  await until(() => rig.uploads.heldBytes === 0);
});

test("closing waits for a request in flight, and serves no later one", async () => {
  const { open, port, exchanges } = await openPort();
  const client = open(put(1));
  await until(() => exchanges.length > 0);
  const closing = port.close(600_000);
  client.socket.write(`x${put(0)}`);
  await once(client.socket, "close");
  expect(client.received).toMatch(/^HTTP\/1.1 200 .*connection: close.*length 1$/is);
  expect([await closing, exchanges.length]).toEqual([true, 1]);
});

test("closing lets a client read its response to the end", async () => {
  const { open, port, exchanges, passUntil } = await openPort(async (one) =>
    one.send(200, [], UNREADABLE),
  );
  const { socket } = open(put(0));
  socket.removeAllListeners("data").pause();
  await until(() => exchanges.length > 0);
  const closing = port.close(600_000);
  socket.resume();
  await until(() => exchanges[0]?.isGone === true);
  await passUntil(() => socket.closed);
  expect([await closing, socket.bytesRead > UNREADABLE.length]).toEqual([true, true]);
});

test("closing cuts off a request that outlasts its time limit", async () => {
  const { open, port, exchanges } = await openPort();
  open(put(1));
  await until(() => exchanges.length > 0);
  expect(await port.close(0)).toBe(false);
});

test.each([
  [413, put(UNREADABLE.length, "connection: close\r\n")],
  [413, put(UNREADABLE.length, "expect: 100-continue\r\n")],
  [417, put(UNREADABLE.length, "expect: more\r\nconnection: close\r\n")],
  [400, put(UNREADABLE.length, "no header\r\n")],
  [400, put(UNREADABLE.length).replace("host", "guest")],
  [431, put(UNREADABLE.length, `${"a:\r\n".repeat(2000)}if-match: "1"\r\n`)],
])(
  "a %i error response reaches a client that sends its whole request before reading",
  async (status, head) => {
    const client = (await openPort()).open(head);
    const error = await new Promise((resolve) => client.socket.pause().write(UNREADABLE, resolve));
    expect(error).toBeFalsy();
    await once(client.socket.resume(), "close");
    expect(client.received).toMatch(new RegExp(`^HTTP/1.1 ${status} .*titan-reason.*}\n$`, "s"));
  },
);

test("a refused body is drained while it keeps arriving, up to a limit", async () => {
  const { open, clock, exchanges } = await openPort();
  const client = open(put(2 ** 40, "connection: close\r\n"), true);
  await until(() => client.received.endsWith("}\n"));
  const { socket } = (exchanges[0] as Http1Exchange).request;
  let waitedMs = 0;
  for (; !socket.destroyed; waitedMs += CHECK_MS) {
    client.socket.write("x".repeat(KiB));
    await until(() => socket.bytesRead === client.socket.bytesWritten);
    clock.advance(CHECK_MS);
  }
  expect(waitedMs).toBe(MAX_LINGER_MS + CHECK_MS);
});

test("draining serves requests that are already in transit, and then closes idle connections", async () => {
  const { open, port, passUntil } = await openPort();
  const [kept, idle] = [open(put(0)), open(put(0))];
  await until(() => [kept, idle].every(({ received }) => received.endsWith("length 0")));
  const late = [kept, ...Array.from({ length: 20 }, () => open(""))];
  const closing = port.close(600_000);
  for (const client of late) {
    client.socket.write(`${put(1)}x`);
    await until(() => client.socket.closed);
    expect(client.received).toMatch(/connection: close.*length 1$/is);
  }
  expect(await passUntil(() => idle.socket.closed)).toBeLessThan(IDLE_MS);
  expect(await closing).toBe(true);
});

describe("HTTP/2", () => {
  async function openSession(serve = echoLength) {
    const directory = mkdtempSync(join(tmpdir(), "titan-http2-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const settings = settingsSchema.parse(await (await TestAuthority.create(directory)).node());
    const tls = await openTls(settings, { clock: new ManualClock(), logger: silentLogger });
    const rig = await openPort(serve, tls);
    const ca = readFileSync(settings.tlsCaFile ?? "");
    const session = connectHttp2(`https://${rig.port.address}`, { ca });
    onTestFinished(() => session.destroy());
    await once(
      session.on("error", () => undefined),
      "remoteSettings",
    );
    const start = (headers: OutgoingHttpHeaders = {}) => {
      const stream = session.request({ ":method": "PUT", ...headers });
      const call = { stream, status: 0, text: "" };
      stream.on("error", () => undefined).on("data", (chunk) => (call.text += chunk.toString()));
      stream.on("response", (answer) => (call.status = answer[":status"] ?? 0));
      return call;
    };
    /** A connection that sends exactly these frames, all but SETTINGS on stream 1. */
    const sendFrames = (...frames: (readonly [type: number, flags: number, payload: string])[]) => {
      const port = Number(rig.port.address.split(":")[1]);
      const socket = connectTls({ host: "127.0.0.1", port, ca, ALPNProtocols: ["h2"] });
      onTestFinished(() => void socket.destroy());
      socket.on("error", () => undefined).write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
      const send = ([type, flags, payload]: (typeof frames)[number]) => {
        socket.write(Buffer.of(0, 0, payload.length, type, flags, 0, 0, 0, type === 4 ? 0 : 1));
        socket.write(payload, "latin1");
      };
      for (const frame of [[4, 0, ""] as const, ...frames]) send(frame);
      return { socket: socket.resume(), send };
    };
    return { ...rig, session, start, sendFrames };
  }

  const [DATA, HEADERS, RESET, END_HEADERS] = [0, 1, 3, 4];
  /** POST https://localhost/ in HPACK. */
  const POST = "\x83\x87\x84\x01\x09localhost";

  test.each<[OutgoingHttpHeaders, number, number]>([
    [{}, BUDGET, 200],
    [{ "content-length": BUDGET, expect: "100-continue" }, BUDGET, 200],
    [{}, 4 * BUDGET, 413],
    [{ "content-length": 4 * BUDGET }, 4 * BUDGET, 413],
    [{ ":authority": "evil.example" }, BUDGET, 403],
    [{ ":path": `/${"k".repeat(40 * KiB)}` }, 1, 431],
    [{ ":method": "HEAD" }, 0, 200],
  ])("request %# is answered, and frees its memory", async (headers, size, status) => {
    const { start, uploads } = await openSession();
    const call = start(headers);
    if ("expect" in headers) await once(call.stream, "continue");
    if (size > 0) call.stream.end(Buffer.alloc(size));
    await until(() => call.stream.destroyed && uploads.heldBytes === 0);
    expect([call.status, call.stream.rstCode]).toEqual([status, 0]);
    expect(call.text === `length ${size}`).toBe(status === 200 && size > 0);
  });

  test.each(["\0", "\x08", "disconnect"])(
    "a body that is cut short by %j is not used",
    async (how) => {
      let outcome = "";
      const { sendFrames, exchanges } = await openSession(async (exchange) => {
        outcome = await echoLength(exchange).then(
          () => "used",
          () => "dropped",
        );
      });
      const { socket, send } = sendFrames([HEADERS, END_HEADERS, POST], [DATA, 0, "half"]);
      await until(() => exchanges[0]?.body?.receivedBytes === 4);
      if (how === "disconnect") socket.destroy();
      else send([RESET, 0, `\0\0\0${how}`]);
      await until(() => outcome !== "");
      expect(outcome).toBe("dropped");
    },
  );

  test("every line of a repeated conditional header is evaluated", async () => {
    const { sendFrames, exchanges } = await openSession();
    sendFrames([HEADERS, END_HEADERS, `${POST}\0\x0dif-none-match\x03"1"\0\x0dif-none-match\x01*`]);
    await until(() => exchanges.length > 0);
    expect(exchanges[0]?.request.headers["if-none-match"]).toBe('"1", *');
  });

  test("the timeout for incomplete headers is shorter than the idle timeout", async () => {
    const { sendFrames, passUntil, session } = await openSession();
    const { socket } = sendFrames([HEADERS, 0, POST]);
    await once(socket, "data");
    const waitedMs = await passUntil(() => socket.closed);
    expect([waitedMs >= HEAD_MS, session.closed]).toEqual([true, false]);
    expect(waitedMs + (await passUntil(() => session.closed))).toBeGreaterThanOrEqual(IDLE_MS);
  });

  test("a stalled body ends only its own stream", async () => {
    const { start, passUntil, uploads, session } = await openSession();
    const call = start({ "content-length": BUDGET });
    await until(() => uploads.heldBytes === BUDGET);
    expect(await passUntil(() => call.stream.closed)).toBeGreaterThan(BODY_MS + LINGER_MS);
    expect([call.status, uploads.heldBytes, session.closed]).toEqual([408, 0, false]);
  });

  test("a connection with many cancelled streams is closed gracefully, without failing its other requests", async () => {
    const { start, session, exchanges } = await openSession(async () => undefined);
    const kept = start({ ":method": "GET" });
    for (let round = 0; round < 60 && !session.closed && !session.destroyed; round += 1) {
      const calls = Array.from({ length: 50 }, () => start({ ":method": "GET" }));
      await new Promise((resolve) => session.ping(resolve));
      for (const { stream } of calls) stream.close(constants.NGHTTP2_CANCEL);
    }
    exchanges[0]?.send(200, [], "done");
    await until(() => kept.stream.destroyed);
    expect([kept.text, session.closed]).toEqual(["done", true]);
  });

  test("only a limited number of bodies may wait for memory", async () => {
    const { start } = await openSession();
    const calls = Array.from({ length: 5 }, () => start({ "content-length": BUDGET }));
    await until(() => calls[4]?.status !== 0);
    for (const { stream } of calls) stream.end(Buffer.alloc(BUDGET));
    await until(() => calls.every(({ status }) => status !== 0));
    expect(calls.map(({ status }) => status)).toEqual([200, 200, 200, 429, 429]);
  });

  test("header memory is limited across all streams, and incomplete requests are evicted to free it", async () => {
    const { start } = await openSession(async () => undefined);
    const calls = ["PUT", ...Array.from({ length: 9 }, () => "GET")].map((method) =>
      start({ ":method": method, ":path": `/${"k".repeat(30 * KiB)}` }),
    );
    const closed = () => calls.filter(({ stream }) => stream.closed);
    await until(() => closed().length === 2);
    expect([calls[0]?.stream.rstCode, calls[9]?.stream.rstCode]).toEqual([
      constants.NGHTTP2_INTERNAL_ERROR,
      constants.NGHTTP2_REFUSED_STREAM,
    ]);
  });

  test.each([false, true])(
    "a stream whose response is not read is reset (other calls need its memory: %s)",
    async (isNeeded) => {
      const rig = await openSession(async (exchange) => {
        const memory = new Reservation(rig.uploads, exchange.peer);
        memory.resize(isNeeded ? 2 * BUDGET : 1);
        exchange.outlet.keepUntilClosed(memory);
        exchange.send(200, [], UNREADABLE);
      });
      const stream = rig.start({ ":method": "GET" }).stream.pause();
      await once(stream, "response");
      expect((await rig.passUntil(() => rig.uploads.heldBytes === 0)) < UNREAD_MS).toBe(isNeeded);
      await until(() => stream.closed);
      expect(stream.rstCode).toBe(constants.NGHTTP2_INTERNAL_ERROR);
    },
  );

  test("a response that fails midway does not look complete", async () => {
    const { start, exchanges } = await openSession(async (exchange) => {
      exchange.begin(200, []);
      exchange.write("half");
    });
    const { stream } = start({ ":method": "GET" });
    await once(stream, "data");
    exchanges[0]?.abort();
    await until(() => stream.closed);
    expect(stream.rstCode).not.toBe(constants.NGHTTP2_NO_ERROR);
  });

  test("closing sends GOAWAY, and serves the requests that are running or in transit", async () => {
    const { start, port, session, exchanges, clock } = await openSession();
    const call = start();
    await until(() => exchanges.length > 0);
    const closing = port.close(600_000);
    const late = start();
    await new Promise<void>((resolve) => late.stream.end("xx", resolve));
    await new Promise((resolve) => session.ping(resolve));
    clock.advance(2 * CHECK_MS);
    await until(() => session.closed && late.text === "length 2");
    await once(call.stream.end("x"), "close");
    expect([call.text, await closing]).toEqual(["length 1", true]);
  });
});
