import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { MockS3 } from "./mock-s3.js";

test("concurrent S3 requests share one listener on their abort signal", async () => {
  const mock = await MockS3.start();
  const { signal } = new AbortController();
  const counts = new Set<number>();
  mock.fault = (_, serve) => (counts.add(getEventListeners(signal, "abort").length), serve());
  const storage = mock.storage({ signal });
  await Promise.all(Array.from({ length: 16 }, (_, at) => storage.delete(`k${at}`)));
  expect([...counts]).toEqual([1]);
  await expect.poll(() => getEventListeners(signal, "abort"), { timeout: 60_000 }).toEqual([]);
});
