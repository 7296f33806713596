import { setImmediate as idle } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createTestServer } from "../src/testing/index.js";
import { KeyTable } from "../src/testing/key-table.js";

const WAIT = { prefix: "job:", waitMs: 60_000 };

test("waiting takes do not each send a request after a put or while idle", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client();
  const takes = Array.from({ length: 50 }, () => client.take(WAIT));
  await server.advance(1);
  await idle();
  using attempts = vi.spyOn(KeyTable.prototype, "within");
  await client.put("job:first", "");
  await Promise.race(takes);
  await server.advance(3_000);
  expect(attempts.mock.calls.length).toBeLessThanOrEqual(6);
  await client.putMany(Array.from({ length: 49 }, (_, at) => ({ key: `job:${at}`, value: "" })));
  expect((await Promise.all(takes)).flat()).toHaveLength(50);
});

test("take() calls that wait together each keep their own abort signal and deadline", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client();
  await client.put("job:held", "");
  await client.take({ prefix: "job:", holdMs: 1_500 });
  const controller = new AbortController();
  const aborted = client.take({ ...WAIT, signal: controller.signal });
  const [brief, patient] = [client.take({ ...WAIT, waitMs: 10 }), client.take(WAIT)];
  await server.advance(100);
  expect(await brief).toEqual([]);
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  await server.advance(2_000);
  expect(await patient).toMatchObject([{ key: "job:held" }]);
  const last = Promise.allSettled([client.take(WAIT), client.take(WAIT)]);
  await server.advance(1);
  await client.close();
  const closed = { reason: { code: "CLIENT_CLOSED" } };
  expect(await last).toMatchObject([closed, closed]);
});
