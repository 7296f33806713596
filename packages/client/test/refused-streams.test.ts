/** A server that winds a connection down refuses the streams that crossed its GOAWAY. */
import { once } from "node:events";
import { constants, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";

async function serverThatResets(code: number): Promise<string> {
  const server = createServer().on("stream", (stream) => {
    stream.on("error", () => undefined).close(code);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each([
  ["refused", true, "not-applied", constants.NGHTTP2_REFUSED_STREAM],
  ["refused", false, "not-applied", constants.NGHTTP2_REFUSED_STREAM],
  ["broken", true, "unknown", constants.NGHTTP2_INTERNAL_ERROR],
])("a write on a %s stream (pipelining: %s) is %s", async (_how, pipelining, outcome, code) => {
  const endpoints = [await serverThatResets(code)];
  const retry = { maxAttempts: 2 };
  await using client = new TitanClient({ endpoints, discovery: false, pipelining, retry });
  await expect(client.increment("k")).rejects.toMatchObject({ outcome });
});

test("a write on a stream that is refused after it has answered has an unknown outcome", async () => {
  const server = createServer().on("stream", (stream) => {
    stream.on("error", () => undefined);
    stream.respond({ ":status": 200, "content-type": "application/grpc" });
    const emptyFrame = Buffer.alloc(5);
    stream.write(emptyFrame, () => stream.close(constants.NGHTTP2_REFUSED_STREAM));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  await using client = new TitanClient({ endpoints, discovery: false, retry: { maxAttempts: 2 } });
  await expect(client.increment("k")).rejects.toMatchObject({ outcome: "unknown" });
});
