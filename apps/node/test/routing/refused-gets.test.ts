import { expect, test } from "vitest";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { KV_LIMITS } from "../support/kv-limits.js";
import { bytes, withRoutedShard } from "../support/routed-shard.js";

test("gets that lack memory discard few values per event loop iteration, and do not delay other gets", () =>
  withRoutedShard(async (store) => {
    await store.settled(store.put("large", "v".repeat(300_000)));
    await store.settled(store.put("small", "v"));
    const { keyspace, limits: scope } = store.call;
    let dropped = 0;
    const short = { isShort: true, take: (size: number) => size < 100 || ++dropped < 0 };
    const get = (key: string, memory = short) =>
      store.router.get(keyspace, bytes(key), LINEARIZABLE, { ...scope, memory });
    const refused = Promise.allSettled(Array.from({ length: 100 }, () => get("large")));
    const small = get("small");
    await store.settled(get("large", { isShort: false, take: () => true }));
    expect(dropped).toBeLessThan(30);
    expect((await store.settled(small)).entry?.value).toHaveLength(1);
    expect(await store.settled(refused)).toMatchObject(
      Array(100).fill({ reason: { code: "OVERLOADED" } }),
    );
  }, KV_LIMITS));
