import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { withNodes } from "./cluster/support/nodes.js";
import { failureOf } from "./support/rich-error.js";
import { bytes, withNode } from "./support/test-node.js";

const MIB = 1024 * 1024;
/** Long ones fill the memory soon. */
const keyOf = (at: number): Uint8Array => bytes(String(at).padStart(30_000, "k"));

test("full key memory refuses only new keys, and deletes free it", () =>
  withNode(
    async ({ kv, node }) => {
      const value = bytes("v");
      let count = 0;
      const fill = async (): Promise<string | undefined> => {
        for (let more = 0; more < 50; more += 1) {
          const failure = await failureOf(kv.put({ key: keyOf(count), value })).catch(
            () => undefined,
          );
          if (failure !== undefined) return failure.reason;
          count += 1;
        }
        return undefined;
      };
      await expect.poll(fill, { interval: 10 }).toBe("INDEX_FULL");
      await kv.put({ key: keyOf(0), value: bytes("again") });
      expect(await kv.get({ key: keyOf(0) })).toMatchObject({ found: true });
      const { store, cluster } = await node.status();
      expect(store?.maxKeyMemoryBytes).toBe(MIB);
      expect(store?.keyMemoryBytes).toBeGreaterThanOrEqual(MIB);
      expect(cluster?.nodes[0]?.troubles[0]).toMatchObject({
        kind: "full-key-memory",
        meaning: expect.stringContaining("--max-key-memory"),
      });
      for (let at = 0; at < count; at += 1) await kv.delete({ key: keyOf(at) });
      await expect.poll(() => kv.put({ key: keyOf(count), value })).toBeDefined();
    },
    { shards: 1, maxKeyMemory: MIB },
  ));

test("new keys are refused while a follower's key memory is full, unless that follower is down", () =>
  withNodes(async (nodes) => {
    const peers = [...(await nodes.peers(["ada", "bob", "cleo"]))];
    const [ada, , cleo] = await Promise.all([
      nodes.start({ peers, shards: 1, nodeId: "ada" }),
      nodes.start({ peers, shards: 1, nodeId: "bob" }),
      nodes.start({ peers, shards: 1, nodeId: "cleo", maxKeyMemory: MIB }),
    ]);
    await using client = new TitanClient({ endpoints: [ada.address] });
    await client.admin.pauseBalancer();
    const handOver = async () => {
      await client.admin.transferLeader(0, "ada");
      return (await client.status()).cluster?.shards[0]?.leader;
    };
    await expect.poll(handOver).toBe("ada");
    let count = 0;
    const add = () =>
      client.put(keyOf(count++), "v").then(
        () => "added",
        (error: unknown) => error,
      );
    for (let at = 0; at < 200; at += 1) await add();
    await expect.poll(add).toMatchObject({ reason: "INDEX_FULL" });
    await client.put(keyOf(0), "again");
    await cleo.close();
    await expect.poll(add).toBe("added");
  }));
