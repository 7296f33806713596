import { expect, test, vi } from "vitest";
import { type Reply, ResentWrites } from "./resent-writes.js";

test("a cached write result is returned only for an identical request, until newer results evict it", async () => {
  const writes = new ResentWrites();
  let runs = 0;
  const send = async (id: string, body: string, bytes = 0) =>
    (
      await writes.once([id], Buffer.from(body), 1000, async () => [
        new Uint8Array(bytes),
        `${++runs}`,
      ])
    )[1];
  const results = [send("a", "x"), send("a", "x"), send("a", "y"), send("b", "x")];
  expect(await Promise.all(results)).toEqual(["1", "1", "2", "3"]);
  expect(await send("a", "x")).toBe("1");
  await send("c", "x", 4 * 1024 * 1024);
  expect(await send("a", "x")).toBe("5");
});

/** Five nodes, of which those in `down` have stopped without the others noticing. */
function cluster() {
  const nodes = [0, 1, 2, 3, 4].map((number) => ({ number }));
  const handlers = new Map<string, (key: string, scope: object, from: number) => unknown>();
  const down = new Set<number>();
  const run = vi.fn(async (): Promise<Reply> => [undefined, "done"]);
  const start = (self: number) => {
    const calls = {
      self,
      isReachable: () => true,
      serve: ({ name }: { name: string }, handler: never) => handlers.set(name + self, handler),
      async call(to: number, { name }: { name: string }, key: string) {
        if (down.has(to)) throw new Error("no answer");
        return handlers.get(name + to)!(key, {}, self);
      },
    };
    const writes = new ResentWrites();
    const map = { current: { nodes } };
    writes.servePeers({ calls, map, clock: { monotonicMs: () => 0 } } as never);
    return () => writes.once(["id"], Buffer.of(), 1000, run);
  };
  const senders = nodes.map(({ number }) => start(number));
  return { send: (node: number) => senders[node % nodes.length]!(), start, down, run };
}

test.each([0, 1, 2, 3, 4])(
  "a resent write does not run again, even after node %i has crashed or restarted",
  async (first) => {
    const { send, start, down, run } = cluster();
    await send(first);
    expect(await send(first + 1)).toEqual([undefined, "done"]);
    down.add(first);
    await expect(send(first + 2)).rejects.toMatchObject({ outcome: "unknown" });
    down.clear();
    await expect(start(first)()).rejects.toMatchObject({ outcome: "unknown" });
    expect(run).toHaveBeenCalledOnce();
  },
);

test("a write still runs when the peers that check it for duplicates are down", async () => {
  const { send, down } = cluster();
  for (const node of [1, 2, 3, 4]) down.add(node);
  expect(await send(0)).toEqual([undefined, "done"]);
});
