/** `putMany` between the SDK and a real node. */
import { expect, test } from "vitest";
import { withTitan } from "./support/titan-client.js";

const entriesOf = (prefix: string, count: number, value = "v") =>
  Array.from({ length: count }, (_, at) => ({ key: `${prefix}/${at}`, value }));

test.each([false, true])("each put has a revision of its own (exactlyOnce: %s)", (exactlyOnce) =>
  withTitan(
    async ({ connect }) => {
      const client = connect({ exactlyOnce });
      await client.putMany(entriesOf("first", 2_000));
      await using watch = client.watch({ prefix: "k/" });
      await watch.next();
      await client.putMany(entriesOf("k", 500));
      const lastOfShard = new Map<number, number>();
      let count = 0;
      for await (const event of watch) {
        if (event.type !== "put") continue;
        expect(event.revision).toBeGreaterThan(lastOfShard.get(event.shard) ?? 0);
        lastOfShard.set(event.shard, event.revision);
        if (++count === 500) break;
      }
    },
    { shards: 4 },
  ),
);

test("the last entry for a key wins in a bulk put, even in a quorum keyspace", () =>
  withTitan(
    async ({ client }) => {
      await client.admin.createKeyspace("carts", { quorum: true });
      const last = entriesOf("k", 50, "last");
      for (const db of [client, client.keyspace("carts")]) {
        await db.putMany([...entriesOf("k", 50, "first".repeat(20_000)), ...last]);
        expect(await db.getMany(last.map(({ key }) => key))).toEqual(Array(50).fill("last"));
      }
      expect((await client.quorum("carts").get("k/0")).values).toEqual(["last"]);
    },
    { shards: 4 },
  ));

test("bulk puts are not subject to batch limits, and fail with the error of the refused put", () =>
  withTitan(
    async ({ client }) => {
      await client.putMany(entriesOf("k", 100));
      const large = entriesOf("large", 3, "v".repeat(2_000));
      const refusal = { code: "CLIENT_INVALID_ARGUMENT", reason: "VALUE_TOO_LARGE" };
      await expect(client.putMany(large)).rejects.toMatchObject({
        ...refusal,
        outcome: "not-applied",
      });
      await expect(client.putMany([...large, { key: "small", value: "v" }])).rejects.toMatchObject({
        ...refusal,
        outcome: "unknown",
      });
      expect(await client.get("small")).toBe("v");
    },
    { shards: 1, maxBatchOperations: 8, maxValueBytes: 1_000 },
  ));
