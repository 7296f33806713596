/** Gets of a snapshot that share calls, against a scripted server. */
import { ManualClock } from "@titan/platform/testing";
import type { ReadSnapshotRequest } from "@titan/proto";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";
import type { Connection } from "../src/model/ports.js";
import { failure, zeroes } from "./fakes/fake-transport.js";

async function rig() {
  /** The number of keys in each read. */
  const sizes: number[] = [];
  const connection = {
    async call(method: string, { keys, keyspace }: ReadSnapshotRequest) {
      if (method === "openSnapshot") return { snapshotId: Buffer.from("id"), leaseMs: 30_000 };
      if (method !== "readSnapshot") throw failure(12);
      sizes.push(keys.length);
      const names = keys.map((key) => Buffer.from(key).toString());
      if (names.includes("secret")) throw failure(7);
      return {
        results: names.map((name) => ({ found: true, value: Buffer.from(keyspace + name) })),
      };
    },
    isUp: () => true,
    close() {},
  } as unknown as Connection;
  const transport = { connect: async () => connection };
  const ports = { clock: new ManualClock(), random: zeroes, transport };
  const client = new TitanClient({ discovery: false }, ports);
  onTestFinished(() => client.close());
  return { snapshot: await client.snapshot(), sizes };
}

test("snapshot gets in one event loop iteration are batched, unless they have their own limits or keyspace", async () => {
  const { snapshot, sizes } = await rig();
  const keys = Array.from({ length: 100 }, (_, at) => `k${at}`);
  const values = await Promise.all([
    ...keys.map((key) => snapshot.get(key)),
    snapshot.get("timed", { timeoutMs: 100 }),
    snapshot.view({ keyspace: "other" }).get("/k"),
  ]);
  expect(values).toEqual([...keys, "timed", "other/k"]);
  expect(await snapshot.get("later")).toBe("later");
  expect(sizes.toSorted((a, b) => b - a)).toEqual([64, 36, 1, 1, 1]);
});

test("a refused key fails only its own get, not the rest of the batch", async () => {
  const { snapshot } = await rig();
  expect(await Promise.allSettled([snapshot.get("secret"), snapshot.get("k")])).toMatchObject([
    { reason: { code: "CLIENT_PERMISSION_DENIED" } },
    { value: "k" },
  ]);
});
