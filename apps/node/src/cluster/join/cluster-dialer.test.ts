import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, test, vi } from "vitest";
import { createDialer, DialFailure } from "./cluster-dialer.js";

test("a stopping node does not wait for a peer's response", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const asked = once(server, "stream");
  const stopping = new AbortController();
  // No limit of time ends the call.
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  try {
    const { port } = server.address() as AddressInfo;
    const answer = createDialer(undefined).hello(`127.0.0.1:${port}`, {}, stopping.signal);
    await asked;
    stopping.abort();
    await expect(answer).rejects.toBeInstanceOf(DialFailure);
  } finally {
    vi.useRealTimers();
    server.close();
  }
});
