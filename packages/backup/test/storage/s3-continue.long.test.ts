/** A large request asks for `100 Continue` before it sends its body. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { exchange } from "../../src/storage/s3-http.js";
import { failure } from "./mock-s3.js";

const BODY = Buffer.alloc(4 * 2 ** 20);

const count: RequestListener = (request, response) => {
  void buffer(request).then(({ length }) => response.end(String(length)));
};

async function put(onExpect: RequestListener): Promise<string> {
  const server = createServer(count).on("checkContinue", onExpect);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const link = { ca: undefined, idleMs: 60_000, signal: undefined };
  return text(await exchange({ ...link, method: "PUT", url, headers: {}, body: [BODY] }));
}

test("an early refusal arrives with its reason, and the body is not sent", async () => {
  let received: Promise<number> | undefined;
  const refused = put(({ socket }, response) => {
    received = once(socket, "close").then(() => socket.bytesRead);
    response.writeHead(403).end(failure(403, "AccessDenied").body);
  });
  await expect(refused).rejects.toMatchObject({ status: 403, code: "AccessDenied" });
  expect(await received).toBeLessThan(1_000);
});

test.each<[string, RequestListener]>([
  ["agrees", (request, response) => (response.writeContinue(), count(request, response))],
  ["ignores the question", count],
  ["refuses the question", (_, response) => void response.writeHead(417).end()],
])("the body reaches a server that %s", async (_, onExpect) => {
  expect(await put(onExpect)).toBe(String(BODY.length));
});
