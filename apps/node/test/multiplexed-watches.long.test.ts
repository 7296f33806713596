/** The SDK's watches on one stream, against a real node. */
import { TitanClient, type Watch } from "@titan/client";
import { expect, test } from "vitest";
import { withNode } from "./support/test-node.js";

/** The keys of the next `count` changes. */
async function keysOf(watch: Watch<string>, count: number): Promise<string[]> {
  const keys: string[] = [];
  while (keys.length < count) {
    const next = await watch.next();
    if (next.done === true) throw new Error("the watch has ended");
    if (next.value.type !== "progress") keys.push(next.value.key);
  }
  return keys;
}

test("unread watches do not block the client's other watches, and later catch up without a gap", () =>
  withNode(
    async ({ node }) => {
      await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
      const watches = Array.from({ length: 41 }, () => client.watch({ prefix: "{log}/" }));
      await Promise.all(watches.map((watch) => watch.next()));
      const [reading, ...unread] = watches as [Watch<string>, ...Watch<string>[]];
      // Together the unread watches want more memory than one connection may hold.
      const keys = Array.from({ length: 8 }, (_, at) => `{log}/${at}`);
      for (const key of keys) {
        await client.put(key, "x".repeat(200_000));
        expect(await keysOf(reading, 1)).toEqual([key]);
      }
      for (const watch of unread) expect(await keysOf(watch, keys.length)).toEqual(keys);
    },
    { maxMemory: "384MiB" },
  ));

test("watches need only one stream, and one that is refused leaves the others running", () =>
  withNode(
    async ({ node }) => {
      await using client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
      const watches = Array.from({ length: 50 }, () => client.watch({ prefix: "a" }));
      await Promise.all(watches.map((watch) => watch.next()));
      const refused = client.watch({ prefix: "a", from: [{ shard: 99, revision: 1 }] });
      await expect(refused.next()).rejects.toMatchObject({ code: "CLIENT_INVALID_ARGUMENT" });
      await watches.pop()?.return?.();
      await client.put("a", "1");
      for (const watch of watches) expect(await keysOf(watch, 1)).toEqual(["a"]);
    },
    { maxStreamsPerConnection: 16 },
  ));
