import { expect, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import { growthBy } from "../../shard/commands/definition.js";
import { QuotaGate } from "./quota-gate.js";

const turn = () => new Promise((resolve) => setImmediate(resolve));

/** A node alone, with room for 100 bytes. Keys have one byte. */
function setUp(sizes: Map<number, number>) {
  const used = () => ({ keys: sizes.size, bytes: [...sizes.values()].reduce((a, b) => a + b, 0) });
  const gate = new QuotaGate({
    self: 1,
    clock: {
      monotonicMs: () => 0,
      schedule(_delayMs, run) {
        const timer = setImmediate(run);
        return () => clearImmediate(timer);
      },
    },
    nodeCount: () => 1,
    limit: () => ({ keys: Infinity, bytes: 100 }),
    used,
    sizeOf: (_shard, [key = 0]) => sizes.get(key) ?? 0,
    exchange: async () => undefined,
    refusal: () => new KvError({ code: "QUOTA_EXCEEDED", message: "full" }),
  });
  /** `apply` does nothing unless the write has been admitted. */
  const put = (key: number, size: number) => {
    const step = { type: "put", key: Uint8Array.of(key), value: new Uint8Array(size - 1) };
    let end: (() => void) | undefined;
    const send = () =>
      new Promise<Uint8Array>((resolve) => {
        end = () => resolve(sizes.set(key, size) && step.key);
      });
    const write = { shard: key, scope: { timeoutMs: 1 }, send };
    const outcome = gate.admit({ ...write, growth: (sizeOf) => growthBy([step], sizeOf) }).then(
      () => "ok",
      (error: KvError) => error.code,
    );
    const apply = async () => {
      await turn();
      end?.();
      await turn();
    };
    return { outcome, apply };
  };
  return { put, used };
}

test("an overwrite in flight keeps its quota when its key is deleted", async () => {
  const sizes = new Map([[1, 80]]);
  const { put, used } = setUp(sizes);
  const overwrite = put(1, 80);
  sizes.delete(1);
  const other = put(2, 80);
  await other.apply();
  await overwrite.apply();
  expect(used().bytes).toBe(80);
  expect(await other.outcome).toBe("QUOTA_EXCEEDED");
});

test("overwrites of one key that grow and shrink it in turn stay within the quota", async () => {
  const { put, used } = setUp(new Map([[1, 10]]));
  const grow = put(1, 90);
  const shrink = put(1, 10);
  await grow.apply();
  const growAgain = put(1, 90);
  await shrink.apply();
  await put(2, 80).apply();
  await growAgain.apply();
  expect(used().bytes).toBe(90);
});

test("an overwrite in flight leaves the remaining quota to other writes", async () => {
  const { put, used } = setUp(new Map([[1, 80]]));
  const overwrite = put(1, 80);
  await put(2, 20).apply();
  expect(used().bytes).toBe(100);
  await overwrite.apply();
});
