/** Live queries beside steady writes, and in many collections. */
import { Bitcask } from "@titan/bitcask";
import { ManualClock } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { openCollection } from "../../src/index.js";
import type * as context from "../../src/records/context/context.js";
import { Rests } from "../../src/records/live/rests.js";
import { isPending, nextIds, openOrders } from "./fixtures.js";
import { ObservedStore, turns } from "./observed-store.js";

const realTime = vi.hoisted(() => ({ isStopped: false }));
vi.mock("../../src/records/context/context.js", async (load) => {
  const actual = await load<typeof context>();
  const scheduleInRealTime: typeof actual.scheduleInRealTime = (...given) =>
    realTime.isStopped ? () => {} : actual.scheduleInRealTime(...given);
  return { ...actual, scheduleInRealTime };
});

function stopRealTime() {
  realTime.isStopped = true;
  onTestFinished(() => void (realTime.isStopped = false));
}

/** Opens a view that has just read this many changes. Each read takes 10 ms. */
async function openBusyView(changes = 100) {
  const clock = new ManualClock();
  const db = await Bitcask.open(":memory:", { values: "string", ports: { clock } });
  onTestFinished(() => db.close());
  const observed = new ObservedStore(db);
  const orders = await openOrders(observed.db);
  observed.afterRead = () => clock.advance(10);
  let total = 0;
  const put = (id: number) => orders.put({ id, customer: "ada", total: ++total });
  const view = orders.live();
  await view.next();
  for (let change = 0; change < changes; change++) {
    await put(1);
    await view.next();
  }
  return { clock, orders, view, put };
}

test("a live query rests only after 100 reads without a pause of two seconds", async () => {
  stopRealTime();
  const { clock, view, put } = await openBusyView(0);
  const countPromptPages = async () => {
    for (let pages = 0; ; pages++) {
      const page = view.next();
      await put(1);
      if (!(await isPending(page))) continue;
      clock.advance(40);
      await page;
      await turns(1);
      return pages;
    }
  };
  expect(await countPromptPages()).toBe(100);
  clock.advance(1999);
  expect(await countPromptPages()).toBe(1);
  clock.advance(2000);
  expect(await countPromptPages()).toBe(100);
});

test("under continuous writes, a live query pauses for four times the duration of its last read", async () => {
  stopRealTime();
  const { clock, view, put } = await openBusyView();
  const page = nextIds(view);
  await put(2);
  await turns(10);
  clock.advance(39);
  await put(3);
  expect(await isPending(page)).toBe(true);
  clock.advance(1);
  expect(await page).toEqual([1, 2, 3]);

  await turns(1);
  clock.advance(40);
  await put(4);
  expect(await nextIds(view)).toEqual([1, 2, 3, 4]);
});

test("the pause of a busy live query delays neither a quiet query nor a new query's first page", async () => {
  stopRealTime();
  const { orders, view, put } = await openBusyView();
  await using quiet = orders.live({ gte: 2 });
  await quiet.next();
  const page = nextIds(view);
  await put(2);
  expect(await nextIds(quiet)).toEqual([2]);
  expect(await isPending(page)).toBe(true);
  await using equal = orders.live();
  expect(await nextIds(equal)).toEqual([1, 2]);
  expect(await page).toEqual([1, 2]);
});

test("a live query resumes after its pause even with a stopped clock and fake timers", async () => {
  const { view, put } = await openBusyView();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  await put(2);
  expect(await nextIds(view)).toEqual([1, 2]);
});

test.each([
  [5, 200],
  [30, 1000],
])("%i live queries that have each read for 10 ms pause for %i ms", async (count, restMs) => {
  stopRealTime();
  const clock = new ManualClock();
  const rested: number[] = [];
  const rests = new Rests<number>(clock, new AbortController().signal, (one) => rested.push(one));
  for (let read = 0; read < 100; read++) rests.noteRead(0, clock.monotonicMs());
  const beginMs = clock.monotonicMs() + 10;
  for (let query = 0; rested.length === 0; query++) {
    clock.advance(10);
    if (query < count) {
      rests.noteRead(query, clock.monotonicMs() - 10);
      expect(rests.hold(query)).toBe(true);
    }
    await turns(1);
  }
  expect([rested.length, clock.monotonicMs() - beginMs]).toEqual([count, restMs]);
});

test.each([
  [{}, false],
  [{ maxConcurrentWatches: 256 }, true],
])("with %o and 256 open watches, a new live query waits: %s", async (options, waits) => {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const client = server.client(options);
  const orders = await openCollection(client, "orders", { key: "id" });
  await Promise.all(Array.from({ length: 256 }, () => client.watch({ key: "other" }).next()));
  await using view = orders.live();
  expect(await isPending(view.next())).toBe(waits);
  await expect(client.watch().next()).rejects.toMatchObject({ code: "CLIENT_OVERLOADED" });
});
