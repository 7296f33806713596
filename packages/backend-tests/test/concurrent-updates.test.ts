/** Concurrent updates of one key are separate changes, on every backend. */
import { beforeAll, describe, expect, test } from "vitest";
import { BACKENDS, type Db } from "./backends.js";

describe.each(Object.entries(BACKENDS))("on the %s", (_name, start) => {
  let db: Db;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("json");
    return backend.close;
  }, 120_000);

  test.each([
    ["states", ["paid", "packed", "shipped"]],
    ["many updates", Array.from({ length: 600 }, (_, at) => at)],
  ])("a watch sees each of %s", async (key, values) => {
    await using watch = db.watch({ key });
    await watch.next();
    const reading = (async () => {
      const seen: unknown[] = [];
      for await (const event of watch) {
        if (event.type === "put" && seen.push(event.value) === values.length) break;
      }
      return seen;
    })();
    await Promise.all(values.map((value) => db.update(key, () => value, { timeoutMs: 60_000 })));
    // Concurrent calls have no order.
    expect(new Set(await reading)).toEqual(new Set<unknown>(values));
  });

  test("they keep the expiry, also one that an earlier update has just set", async () => {
    const add = (ttlMs?: number) => db.update("ttl", (old) => Number(old ?? 0) + 1, { ttlMs });
    await Promise.all([add(), add(3_600_000), add()]);
    await Promise.all([add(), add()]);
    const entry = await db.getEntry("ttl");
    expect(entry?.value).toBe(5);
    expect(entry?.ttlMs).toBeGreaterThan(3_000_000);
  });
});
