import { expect, test } from "vitest";
import { toNodeId } from "../../src/core/index.js";
import { MemoryNetwork } from "../../src/transport/index.js";

test("a Buffer that is reused after a write does not change the chunk that was received", async () => {
  const network = new MemoryNetwork();
  const [a, b] = [network.transport(1), network.transport(2)];
  const received: Uint8Array[] = [];
  const handler = {
    onFrame: () => undefined,
    onPeerState: () => undefined,
    onStream: async (_from: number, _header: Uint8Array, chunks: AsyncIterable<Uint8Array>) => {
      for await (const chunk of chunks) received.push(chunk);
    },
  };
  await a.start(handler);
  await b.start(handler);
  a.setPeer(toNodeId(2), "memory");
  const stream = await a.openStream(toNodeId(2), new Uint8Array(0));
  const buffer = Buffer.alloc(1);
  for (const byte of [1, 2]) await stream.write(buffer.fill(byte));
  await stream.end();
  expect([...Buffer.concat(received)]).toEqual([1, 2]);
});
