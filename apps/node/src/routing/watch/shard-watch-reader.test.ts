import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { ShardWatchReader } from "./shard-watch-reader.js";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

test("a page that has been taken is not kept while the reader waits for the next", async () => {
  let page: WeakRef<Uint8Array> | undefined;
  const waits: unknown[] = [];
  const read = async () => {
    if (page !== undefined) return new Promise((resolve) => waits.push(resolve));
    const value = new Uint8Array(1024);
    page = new WeakRef(value);
    const change = { kind: "put", keyspace: 1, key: Uint8Array.of(1), value, revision: 1 };
    return { type: "changes", changes: [change], progress: 1 };
  };
  const shardReader = new ShardWatchReader(0, 0, {
    reader: { now: async () => 2, read },
    isMeant: () => true,
    onNews: () => undefined,
  } as never);
  void shardReader.run(new AbortController().signal);
  await setImmediate();
  expect(shardReader.buffered?.type).toBe("changes");
  shardReader.release();
  await setImmediate();
  collectGarbage();
  expect([waits.length, page?.deref()]).toEqual([1, undefined]);
});
