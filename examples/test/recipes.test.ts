/** The recipes and examples under concurrency, with failures and with awkward values. */
import { readFileSync, writeFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { encodeKey } from "@titan/client";
import { createTestServer, type TestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { featureFlags } from "../feature-flags.js";
import { writeDocPrograms } from "../scripts/doc-programs.mjs";
import { shopper } from "../shop.js";

const NAMES = ["a", "a:b", "a}", "}", "{a}", "%7D", "__proto__", "é 😀", "a\0"];
const programs = writeDocPrograms("functions", ["docs/recipes.md"]).map(({ file }) => ({
  file,
  code: readFileSync(file, "utf8"),
}));

let server: TestServer;
beforeEach(() => {
  server = createTestServer();
  return () => server.close();
});

/** Loads a recipe up to the end of its function `name`, as one process with the client `db`. */
async function recipe<Result>(name: string, db: unknown = server.client()) {
  const { file, code } = programs.find(({ code }) => code.includes(`function ${name}(`))!;
  const end = code.indexOf("\n}\n", code.indexOf(`function ${name}(`)) + 3;
  const body = code.slice(0, end).replace(/^await using db.*/m, "export async function make(db) {");
  writeFileSync(`${file}.${name}.ts`, `${body}return ${name};\n}`);
  const { make } = await import(`${file}.${name}.ts`);
  return (await make(db)) as (...args: unknown[]) => Promise<Result>;
}

const json = () => server.client({ values: "json" });
const range = (length: number) => Array.from({ length }, (_, at) => at);
const times = <T>(count: number, call: (at: number) => Promise<T>) =>
  Promise.all(range(count).map(call));

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

/** A callback that stays pending until `finish` is called. */
function blocker() {
  let finish!: (result: unknown) => void;
  let start!: () => void;
  const result = new Promise((resolve) => (finish = resolve));
  const started = new Promise<void>((resolve) => (start = resolve));
  const run = vi.fn(() => {
    start();
    return result;
  });
  return { run, started, finish };
}

async function settle(): Promise<void> {
  for (const _ of range(50)) await nextTurn();
}

describe("cache", () => {
  test("callers in many processes wait for a value without polling", async () => {
    let calls = 0;
    const compute = blocker();
    const first = (await recipe("cached"))("k", compute.run);
    await compute.started;
    const waiting = [];
    for (const _ of range(10)) {
      const db = server.client({
        interceptors: [
          async (_, next) => {
            calls += 1;
            await next();
          },
        ],
      });
      const cached = await recipe("cached", db);
      waiting.push(...range(20).map(() => cached("k", compute.run)));
    }
    await settle();
    calls = 0;
    await server.advance(30_000);
    expect(calls).toBe(0);
    compute.finish("");
    expect(new Set(await Promise.all([first, ...waiting]))).toEqual(new Set([""]));
    expect([compute.run.mock.calls.length, calls]).toEqual([1, 10]);
  });

  test("another process takes over after a failure, which is not cached", async () => {
    const [here, there, compute] = [await recipe("cached"), await recipe("cached"), blocker()];
    const failing = here("k", compute.run);
    await compute.started;
    const waiting = there("k", async () => "second");
    await settle();
    compute.finish(Promise.reject(new Error("failed")));
    await expect(failing).rejects.toThrow("failed");
    expect([await waiting, await here("k", compute.run)]).toEqual(["second", "second"]);
  });

  test("requests are answered after a crash, even beyond the limit on watches", async () => {
    const db = server.client({ maxConcurrentWatches: 4 });
    const cached = await recipe("cached", db);
    for (const name of NAMES) await db.put(`computing:${name}`, "dead", { ttlMs: 10_000 });
    const compute = vi.fn(async (name: string) => name);
    const answers = Promise.all(NAMES.map((name) => cached(name, () => compute(name))));
    await settle();
    expect(compute).not.toHaveBeenCalled();
    await server.advance(11_000);
    expect(await answers).toEqual(NAMES);
  });
});

test("the rate limiter admits exactly the limit per user and window", async () => {
  const allow = await recipe("allow");
  for (const [skipMs, expected] of [
    [0, 2],
    [30_000, 0],
    [30_001, 2],
  ] as const) {
    await server.advance(skipMs);
    for (const name of NAMES)
      expect((await times(6, () => allow(name))).filter(Boolean)).toHaveLength(expected);
  }
});

test("the rate limiter admits no burst around the end of a minute", async () => {
  const allow = await recipe("allow");
  await allow("ada");
  await server.advance(59_000);
  await allow("ada");
  await server.advance(2_000);
  expect([await allow("ada"), await allow("ada")]).toEqual([true, false]);
});

test("a flag is read from the cluster while its mirror is not current", async () => {
  const db = json();
  await db.put("flag:dark", { on: false });
  const outdated = {
    isCurrent: false,
    get: () => ({ on: true }),
    async [Symbol.asyncDispose]() {},
  };
  const isOn = await recipe("isOn", { get: db.get.bind(db), mirror: async () => outdated });
  expect(await isOn("dark")).toBe(false);
});

test("sessions have sliding expiry, are not revived by concurrent use, and reject malformed tokens", async () => {
  const [logIn, resume] = [await recipe("logIn", json()), await recipe("resume", json())];
  const [token, other] = [await logIn(7), await logIn(77)];
  await server.advance(1_000_000);
  await Promise.all([
    resume(token),
    json().deleteRange({ prefix: "session:{7}" }),
    resume(token),
    resume(other),
  ]);
  await server.advance(1_000_000);
  expect(await resume(other)).toEqual({ userId: 77 });
  for (const bad of [token, undefined, "", "\ud800", "x".repeat(70_000)])
    expect(await resume(bad)).toBeUndefined();
});

test("the leaderboard sorts any score and loses no concurrent points", async () => {
  const addPoints = await recipe("addPoints", json());
  const scores = [2 ** 53 - 1, 40, 9, 1.5, 1e-7, 0, -0.25, -8, -1e15];
  await Promise.all(NAMES.map((name, at) => addPoints(name, scores[at])));
  const elsewhere = await recipe("addPoints", json());
  await times(20, () => Promise.all([addPoints("a:b", -50), elsewhere("a:b", 50)]));
  for (const bad of [NaN, Infinity, "1", null, 1])
    await expect(addPoints("a", bad)).rejects.toThrow(RangeError);
  const indexes = { rank: { fields: ["score"] } } as const;
  const board = await openCollection(json(), "board", { key: "player", indexes });
  expect(await all(board.by.rank.iterate({ reverse: true }))).toEqual(
    NAMES.map((player, at) => ({ player, score: scores[at] })),
  );
});

test("only one user can register a name, in any of its spellings", async () => {
  const claim = await recipe("claim");
  for (const spellings of [
    ["ada", " ADA ", "a\u200bda", "ａｄａ"],
    ["Maß", "MASS", "MAẞ"],
    ["é", "E\u0301"],
    ["ΟΣ", "οσ"],
  ]) {
    const granted = await Promise.all(spellings.map((name, id) => claim(name, `${id}`)));
    expect(granted.filter(Boolean)).toHaveLength(1);
  }
  for (const bad of ["", " \u200b", "a\0", "\ud800", "\u0430da"])
    await expect(claim(bad, "1")).rejects.toThrow("invalid name");
});

test("outbox relays lose neither a message whose delivery fails nor one that is rewritten", async () => {
  const db = json();
  const relay = await recipe("relay", db);
  await times(150, (at) => db.put(encodeKey(["outbox", at]), at));
  const publish = vi.fn(async (key: string, message: number) => {
    if (message === 0) throw new Error("refused");
    if (message === 1) await db.put(key, null);
  });
  const results = await Promise.allSettled([relay(publish), relay(publish)]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
  expect(publish).toHaveBeenCalledTimes(150);
  await server.advance(30_001);
  const retried: unknown[] = [];
  await relay((_: string, message: unknown) => retried.push(message));
  expect([retried, await all(db.keys())]).toEqual([[0, null], []]);
});

test("only the most recent leader's fencing token is accepted for writing a report", async () => {
  const report = await recipe("report", json());
  const tokens: number[] = [];
  await times(5, async (at) => {
    await using leadership = await json().election("e").campaign(NAMES[at]!);
    tokens.push(leadership.token);
    expect(await report("leading", leadership.token)).toBe(true);
  });
  expect(await Promise.all(tokens.map((token) => report("", token)))).toEqual([
    false,
    false,
    false,
    false,
    true,
  ]);
});

test("exactly one of several concurrent guests books the seat, and a banned guest does not", async () => {
  const log = vi.spyOn(console, "log").mockImplementation(() => {});
  onTestFinished(() => log.mockRestore());
  const book = await recipe("book");
  await server.client().put("show:banned", "a");
  await Promise.all(NAMES.map((name) => book(name)));
  expect(log.mock.calls.filter(([text]) => text === "booked for")).toEqual([["booked for", "a:b"]]);
});

test("a flag can be rolled out to a fraction of a percent", async () => {
  const flags = await featureFlags(server.client());
  await flags.set("__proto__", { percent: 0.1, users: [""] });
  await expect.poll(() => flags.isOn("__proto__", "")).toBe(true);
  const { length } = range(10_000).filter((user) => flags.isOn("__proto__", `${user}`));
  expect(length).toBeGreaterThan(2);
  expect(length).toBeLessThan(25);
});

test("shoppers whose IDs contain special characters do not see each other's data", async () => {
  const shoppers = NAMES.map((id) => shopper(server.client(), id));
  await Promise.all(
    shoppers.map((one) => times(3, () => Promise.all([one.add(1), one.notify("")]))),
  );
  for (const one of shoppers) {
    const inbox = (await times(2, () => one.readInbox())).flat();
    expect([await one.cart(), inbox.length, await one.forget()]).toEqual([{ 1: 3 }, 3, 2]);
  }
});
