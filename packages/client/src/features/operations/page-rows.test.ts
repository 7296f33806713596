import { SKIPPED } from "@titan/kv-common";
import { expect, test } from "vitest";
import { PageRows } from "./page-rows.js";

const DONE = { done: true, value: undefined };
const row = (value: unknown) => ({ done: false, value });

function open(decode: (item: number) => unknown = (item) => item) {
  const events: string[] = [];
  async function* pages() {
    try {
      for (const items of [[1, 2], [3], [4, 5]]) {
        events.push("page");
        yield { items, decode };
      }
    } finally {
      events.push("closed");
    }
  }
  return { rows: new PageRows(pages()), events };
}

test("concurrent next() calls on a row iterator resolve in order, and skip no rows", async () => {
  const { rows } = open((item) => (item === 3 ? SKIPPED : item === 1 ? Promise.resolve(1) : item));
  const results = await Promise.all(Array.from({ length: 6 }, () => rows.next()));
  expect(results).toEqual([row(1), row(2), row(4), row(5), DONE, DONE]);
});

test("a page is fetched when it is needed, and return waits for earlier calls", async () => {
  const { rows, events } = open();
  expect(events).toEqual([]);
  const results = await Promise.all([rows.next(), rows.return("end"), rows.next()]);
  expect(results).toEqual([row(1), { done: true, value: "end" }, DONE]);
  expect(events).toEqual(["page", "closed"]);
});

test.each([
  (): never => {
    throw new Error("bad");
  },
  () => Promise.reject(new Error("bad")),
])(
  "a failed row conversion closes the page source after yielding the earlier rows (%#)",
  async (fail) => {
    const { rows, events } = open((item) => (item === 4 ? fail() : item));
    for (const item of [1, 2, 3]) expect(await rows.next()).toEqual(row(item));
    await expect(rows.next()).rejects.toThrow("bad");
    expect(events.at(-1)).toBe("closed");
    expect(await rows.next()).toEqual(DONE);
  },
);

test("throw() on the row iterator closes the page source", async () => {
  const { rows, events } = open();
  await rows.next();
  await expect(rows.throw(new Error("stop"))).rejects.toThrow("stop");
  expect(events).toEqual(["page", "closed"]);
});
