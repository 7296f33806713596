import { once } from "node:events";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock } from "@titan/platform/testing";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { MemoryBudget, Reservation } from "../../model/memory-budget.js";
import { settingsSchema } from "../../model/settings/settings.js";
import { RpcErrors } from "../rpc/rpc-error.js";
import { BODY_MS, CHECK_MS, HEAD_MS, IDLE_MS, LINGER_MS, UNREAD_MS } from "./api-connection.js";
import { ApiPort } from "./api-port.js";
import type { Exchange } from "./exchange.js";
import { requestTooLarge } from "./http-failure.js";

const KiB = 1024;
const BUDGET = 256 * KiB;
/** More than the system's socket buffers take. */
const UNREADABLE = Buffer.alloc(32 * KiB * KiB);

async function openPort(serve = echoLength) {
  const clock = new ManualClock();
  const uploads = new MemoryBudget(BUDGET, clock);
  const errors = new RpcErrors({ logger: silentLogger, nextIncident: () => "" });
  const exchanges: Exchange[] = [];
  const protocol = {
    accepts: () => true,
    serve: (exchange: Exchange) => (exchanges.push(exchange), serve(exchange)),
  };
  const port = new ApiPort([protocol], {
    settings: settingsSchema.parse({ maxKeyBytes: 1024 }),
    handlers: {} as never,
    describe: (error) => errors.describe(error, "write"),
    ...{ clock, uploads, logger: silentLogger, tls: undefined, names: [] },
  });
  await port.listen("127.0.0.1:0");
  onTestFinished(async () => void (await port.close(0)));
  const open = (first: string) => {
    const socket = connect(Number(port.address.split(":")[1]), "127.0.0.1");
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
  while (!condition()) await nextTurn();
}

function put(length: number, more = ""): string {
  return `PUT / HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${length}\r\n${more}\r\n`;
}

test("a connection without whole headers is closed", async () => {
  const { open, passUntil } = await openPort();
  for (const first of ["", "GET / HTTP/1.1\r\nhost: l"]) {
    const { socket } = open(first);
    expect(await passUntil(() => socket.closed)).toBeGreaterThanOrEqual(HEAD_MS);
  }
});

test("an idle connection is kept for longer than proxies keep theirs", async () => {
  const { open, passUntil } = await openPort();
  const client = open(`${put(1)}x`);
  await until(() => client.received.endsWith("length 1"));
  expect(await passUntil(() => client.socket.closed)).toBeGreaterThanOrEqual(IDLE_MS);
});

test("incomplete headers are bounded over all connections, also behind a request", async () => {
  const { open, clock, exchanges } = await openPort(async () => undefined);
  const sockets = Array.from({ length: 10 }, () => open(put(0)).socket);
  await until(() => exchanges.length === sockets.length);
  for (const socket of sockets) socket.write(`GET /${"k".repeat(30 * KiB)}`);
  await until(() => exchanges.every(({ request }) => request.socket.bytesRead > 30 * KiB));
  clock.advance(CHECK_MS);
  expect(exchanges.filter(({ request }) => !request.socket.destroyed)).toHaveLength(8);
});

test("oversized headers are refused with a reason", async () => {
  const client = (await openPort()).open(`GET /${"k".repeat(40 * KiB)} HTTP/1.1\r\n`);
  await until(() => client.socket.closed);
  expect(client.received).toMatch(/^HTTP\/1.1 431 .*HEADERS_TOO_LARGE/s);
});

test("a body that trickles is refused, its memory is freed, and its connection closed", async () => {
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

test("a body that has arrived in pieces before its turn is read whole", async () => {
  const { open, exchanges } = await openPort(async (exchange) => {
    const { request } = exchange;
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

test("a slow but steady body may take long", async () => {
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

test("a body waits at its client for memory, which a silent upload must give up", async () => {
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
    exchange.outlet.holdUntilClosed(memory);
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

test("closing waits for a request in flight, and serves none behind it", async () => {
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
  const { open, port, exchanges } = await openPort(async (one) => one.send(200, [], UNREADABLE));
  const { socket } = open(put(0));
  socket.removeAllListeners("data").pause();
  await until(() => exchanges.length > 0);
  const closing = port.close(600_000);
  await once(socket.resume(), "close");
  expect([await closing, socket.bytesRead > UNREADABLE.length]).toEqual([true, true]);
});

test("closing cuts off a request that outlasts its time limit", async () => {
  const { open, port, exchanges } = await openPort();
  open(put(1));
  await until(() => exchanges.length > 0);
  expect(await port.close(0)).toBe(false);
});
