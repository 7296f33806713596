import { expect, test } from "vitest";
import { Sites } from "./sites.js";

const HOUR_MS = 3_600_000;

test("snapshots and live reads show true TTLs, although a standby's shards count from 0", async () => {
  await using sites = await Sites.start({ nodes: 3, replicationFactor: 1 });
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  await Promise.all(keys.map((key) => sites.from.put(key, "1", { ttlMs: HOUR_MS })));
  sites.follow();
  await sites.saved();
  sites.restore();
  await sites.shipped();

  await using snapshot = await sites.to.snapshot();
  const entries = await Promise.all(keys.map((key) => snapshot.getEntry(key)));
  for await (const entry of snapshot.entries()) entries.push(entry);
  entries.push(...(await Promise.all(keys.map((key) => sites.to.getEntry(key)))));
  for await (const entry of sites.to.entries()) entries.push(entry);
  const hours = entries.map((entry) => Math.round((entry?.ttlMs ?? 0) / HOUR_MS));
  expect(hours).toEqual(Array.from({ length: 4 * keys.length }, () => 1));
});
