/** A server that winds a connection down refuses the streams that crossed its GOAWAY. */
import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";

async function serverThatResets(code: number): Promise<string> {
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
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

test.each([true, false])(
  "a stream refused after its headers gives an unknown outcome (pipelining: %s)",
  async (pipelining) => {
    const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => undefined);
      // Otherwise closing would end the stream properly before it resets it.
      const options = { waitForTrailers: true };
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, options);
      stream.write(Buffer.alloc(1), () => stream.close(constants.NGHTTP2_REFUSED_STREAM));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
    const retry = { maxAttempts: 2 };
    await using client = new TitanClient({ endpoints, discovery: false, pipelining, retry });
    await expect(client.increment("k")).rejects.toMatchObject({
      outcome: "unknown",
      message: expect.stringContaining("refused"),
    });
  },
);
