import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { VirtualClock } from "@titan/raft/testing";
import { afterAll, expect, test } from "vitest";
import { silentLogger } from "../../src/model/logger.js";
import {
  CONNECTION_MS,
  MAX_CONNECTIONS,
  openHttpPort,
  type Page,
} from "../../src/monitoring/http-port.js";

const clock = new VirtualClock();
const pages = new Map<string, () => Promise<Page>>([
  ["/livez", async () => ({ status: 200, body: "ok" })],
  ["/broken", () => Promise.reject(new Error("a defect"))],
]);
const deps = { clock, pages, logger: silentLogger };
const port = await openHttpPort("127.0.0.1:0", deps);
afterAll(() => port.close());

const dial = () => connect(Number(port.address.split(":")[1]), "127.0.0.1");

function send(line: string): Promise<string> {
  const socket = dial();
  socket.write(`${line} HTTP/1.1\r\nhost: titan\r\n\r\n`);
  return text(socket);
}

test.each([
  ["GET /livez?verbose", /200 OK.*ok$/s],
  ["HEAD /livez", /200 OK.*\r\n$/s],
  ["OPTIONS /livez", /200 OK.*allow: GET, HEAD, OPTIONS/s],
  ["OPTIONS /broken", /500 Internal/],
  ["GET HTTP://titan:7480/livez?verbose", /200 OK.*ok$/s],
  ["GET http://titan?/livez", /404 Not Found/],
  ["GET /", /404 Not Found.*serves \/livez/s],
  ["POST /livez", /405 Method/],
  ["GET /broken", /500 Internal/],
  ["nonsense", /400 Bad/],
])("%s is answered", async (line, answer) => {
  expect(await send(line)).toMatch(answer);
});

test("idle connections and incomplete requests block no other client, and are closed", async () => {
  const closed: Promise<unknown>[] = [];
  for (let count = 0; count < MAX_CONNECTIONS + 20; count += 1) {
    const socket = dial().resume();
    await once(socket, "connect");
    closed.push(once(socket, "close").catch(() => undefined));
    if (count % 2 === 0) socket.write("GET /li");
  }
  await Promise.all(closed.slice(0, 20));
  expect(await send("GET /livez")).toContain("200 OK");
  clock.advance(CONNECTION_MS);
  await Promise.all(closed);
});

test("the error for a port in use names the flag", async () => {
  await expect(openHttpPort(port.address, deps)).rejects.toThrow("another --http-addr");
});
