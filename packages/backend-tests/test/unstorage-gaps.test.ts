/** An unstorage watch that has missed changes still reports every key that they affected. */
import { Bitcask } from "@titan/bitcask";
import { bitcaskDriver } from "@titan/bitcask/unstorage";
import { createTestServer } from "@titan/client/testing";
import { titanDriver } from "@titan/client/unstorage";
import { expect, onTestFinished, test, vi } from "vitest";

/** Watches a store in which any two changes at once overflow the watch's buffer. */
async function start(keys: readonly string[]) {
  const db = await Bitcask.open(":memory:", { values: "string" });
  await db.putMany(keys.map((key) => ({ key: `app:${key}`, value: "1" })));
  const prototype = Object.getPrototypeOf(db.view({ keys: "string" })) as typeof db;
  const watch = Reflect.get(prototype, "watch");
  vi.spyOn(prototype, "watch").mockImplementation(function (this: typeof db, options) {
    return watch.call(this, { ...options, maxBufferedBytes: 1 });
  });
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const driver = bitcaskDriver({ store: db, base: "app" });
  onTestFinished(async () => {
    await driver.dispose();
    await db.close();
    vi.restoreAllMocks();
  });
  const events: string[] = [];
  await driver.watch((event, key) => events.push(`${event} ${key}`));
  const next = async (count: number): Promise<string[]> => {
    await expect.poll(() => events.length, { timeout: 60_000 }).toBeGreaterThanOrEqual(count);
    return events.splice(0);
  };
  return { db, warn, next };
}

const put = (key: string) => ({ type: "put", key: `app:${key}`, value: "2" }) as const;
const remove = (key: string) => ({ type: "delete", key: `app:${key}` }) as const;

test("after each gap, the stored keys are updated and the missing ones removed", async () => {
  const { db, warn, next } = await start(["a", "b"]);
  await db.batch([put("c")]);
  expect(await next(1)).toEqual(["update c"]);
  await db.batch([remove("a"), remove("c"), put("d")]);
  expect(await next(4)).toEqual(["update b", "update d", "remove a", "remove c"]);
  await db.batch([remove("b")]);
  expect(await next(1)).toEqual(["remove b"]);
  await db.batch([remove("d"), put("e")]);
  expect(await next(2)).toEqual(["update e", "remove d"]);
  expect(warn).not.toHaveBeenCalled();
});

test("a client's watch catches up after an outage that is longer than the history", async () => {
  await using server = createTestServer({ clock: "stopped", historyChanges: 1 });
  const client = server.client();
  await client.putMany(["gone", "kept"].map((key) => ({ key: `{app}:${key}`, value: "1" })));
  const driver = titanDriver({ client: server.client(), base: "{app}" });
  const events: string[] = [];
  await driver.watch((event, key) => events.push(`${event} ${key}`));
  server.stop();
  await server.advance(0);
  server.start();
  await client.delete("{app}:gone");
  for (const value of ["1", "2", "3"]) await client.put("{app}:new", value);
  await server.advance(60_000);
  await expect
    .poll(() => events, { timeout: 60_000 })
    .toEqual(["update kept", "update new", "remove gone"]);
  await driver.dispose();
});
