/** Schedules, on a manual clock. */
import assert from "node:assert/strict";
import { Cron } from "croner";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseTiming } from "../../src/queue/cron.js";
import { openQueue } from "../../src/queue/index.js";
import { TimeZone } from "../../src/queue/time-zone.js";
import {
  all,
  gate,
  intercepted,
  lostResponse,
  manualStore,
  range,
  skewed,
  startWorker,
} from "./support.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const HOURLY = { cron: "0 * * * *" };

async function setUp(start = "2031-01-01T00:30Z", options = {}) {
  const store = await manualStore();
  const { clock, db } = store;
  const wallMs = clock.wallMs.bind(clock);
  let offsetMs = Date.parse(start) - wallMs();
  vi.spyOn(clock, "wallMs").mockImplementation(() => wallMs() + offsetMs);
  const queue = await openQueue(db, "q", options);
  const nextAt = async () => (await all(queue.schedules()))[0]?.nextAt.toISOString().slice(5, 16);
  return { ...store, queue, nextAt, jump: (ms: number) => (offsetMs += ms) };
}

const hoursOf = (...workers: ReturnType<typeof startWorker>[]) =>
  timesOf(...workers).map((time) => Number(time.slice(6, 8)));

const timesOf = (...workers: ReturnType<typeof startWorker>[]) =>
  workers
    .flatMap(({ runs }) =>
      runs.map(({ occurrence }) => `${occurrence?.toISOString().slice(5, 16)}`),
    )
    .sort();

test("each occurrence gets one job, however many workers there are and whenever they started", async () => {
  const { db, queue, advance } = await setUp();
  const early = startWorker(await openQueue(db, "q"));
  await advance(0);
  await Promise.all(range(3).map(() => queue.schedule("s", "job", HOURLY)));
  const late = range(2).map(() => startWorker(queue));
  await advance(2 * HOUR_MS, 30 * MINUTE_MS);
  expect(timesOf(early, ...late)).toEqual(["01-01T01:00", "01-01T02:00"]);
  await Promise.all([early.stop(), late[0]!.stop()]);
  await advance(30 * MINUTE_MS);
  expect(timesOf(late[1]!).at(-1)).toBe("01-01T03:00");
  expect([await queue.cancel("s"), await queue.cancel("s")]).toEqual([true, false]);
  await advance(HOUR_MS);
  expect(timesOf(early, ...late)).toHaveLength(3);
  expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
});

test("cancelling one schedule leaves the others running", async () => {
  const { queue, advance } = await setUp();
  for (const key of ["a", "b"]) await queue.schedule(key, key, HOURLY);
  await queue.cancel("a");
  const worker = startWorker(queue);
  await advance(HOUR_MS);
  expect(worker.jobs()).toEqual(["b"]);
});

test("a worker that is never idle adds the jobs, also while its slots are full", async () => {
  const { queue, advance } = await setUp(undefined, { leaseMs: DAY_MS });
  await queue.schedule("s", "job", HOURLY);
  await queue.add("slow");
  const slow = gate();
  const worker = startWorker(queue, () => slow.opened);
  await advance(2 * HOUR_MS, HOUR_MS);
  slow.open();
  await advance(0);
  expect(timesOf(worker)).toEqual(["01-01T01:00", "01-01T02:00", "undefined"]);
});

test.each(["is created later", "was just seen by another worker"])(
  "a worker whose slots are full finds a schedule that %s",
  async (when) => {
    const { queue, advance } = await setUp(undefined, { leaseMs: DAY_MS });
    if (when !== "is created later") {
      await queue.schedule("s", "job", HOURLY);
      const other = startWorker(queue);
      await advance(0);
      await other.stop();
    }
    await queue.add("slow");
    startWorker(queue, () => gate().opened);
    await advance(0);
    await queue.schedule("s", "job", HOURLY);
    await advance(3 * HOUR_MS, 15 * MINUTE_MS);
    expect(await queue.count()).toBe(4);
  },
);

test("cancelling the last schedules together leaves nothing behind", async () => {
  const { db, queue } = await setUp();
  const keys = ["a", "b", "c"];
  for (const key of keys) await queue.schedule(key, key, HOURLY);
  await db.transaction((tx) => Promise.all(keys.map((key) => queue.in(tx).cancel(key))));
  expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
});

test.each([
  { ...HOURLY, missed: ["01-01T01:00"] },
  { cron: "0 */2 * * *", missed: ["01-01T02:00"] },
  { cron: "0 6 * * *", missed: [] },
])(
  "after downtime and a change to $cron, one job runs if that has missed an occurrence",
  async ({ missed, ...timing }) => {
    const { queue, advance, nextAt } = await setUp();
    await queue.schedule("s", "old", HOURLY);
    await advance(5 * HOUR_MS);
    await queue.schedule("s", "new", timing);
    const worker = startWorker(queue);
    await advance(0);
    expect([worker.jobs(), timesOf(worker), await nextAt()]).toEqual([
      missed.map(() => "new"),
      missed,
      "01-01T06:00",
    ]);
  },
);

test("a new expression replaces the old one, and an unchanged schedule writes nothing", async () => {
  const { db, queue, advance } = await setUp();
  await queue.schedule("s", 1, HOURLY);
  const worker = startWorker(queue);
  await advance(0);
  await queue.schedule("s", 2, { cron: "45 0 * * *" });
  await advance(MINUTE_MS);
  const stored = await all(db.entries());
  await queue.schedule("s", 2, { cron: "45 0 * * *" });
  expect(await all(db.entries())).toEqual(stored);
  await advance(2 * HOUR_MS, 15 * MINUTE_MS);
  expect([worker.jobs(), timesOf(worker)]).toEqual([[2], ["01-01T00:45"]]);
  const nextAt = new Date("2031-01-02T00:45Z");
  expect(await all(queue.schedules())).toEqual([
    { key: "s", job: 2, json: "2", cron: "45 0 * * *", timeZone: "UTC", nextAt },
  ]);
});

test("a failed job keeps its occurrence in retries and as a dead letter, and the series goes on", async () => {
  const { queue, advance } = await setUp(undefined, { backoffMs: [0] });
  await queue.schedule("s", "job", HOURLY);
  const worker = startWorker(queue, () => Promise.reject(new Error("failed")));
  await advance(HOUR_MS);
  await queue.retry((await all(queue.deadLetters()))[0]!.id);
  await advance(HOUR_MS);
  expect(timesOf(worker)).toEqual([
    ...range(4).map(() => "01-01T01:00"),
    "01-01T02:00",
    "01-01T02:00",
  ]);
});

test.each([
  ["30 2 * * *", "2031-03-29T12:00Z", 48, ["03-30T01:00", "03-31T00:30"]],
  ["30 2 * * *", "2031-10-25T12:00Z", 48, ["10-26T00:30", "10-27T01:30"]],
  ["30 2,14 * * *", "2031-10-25T20:00Z", 24, ["10-26T00:30", "10-26T13:30"]],
  ["0 * * * *", "2031-03-29T23:30Z", 3, ["03-30T00:00", "03-30T01:00", "03-30T02:00"]],
  ["0 * * * *", "2031-10-25T23:30Z", 3, ["10-26T00:00", "10-26T01:00", "10-26T02:00"]],
])("%s follows the clock change after %s", async (cron, start, hours, times) => {
  const { queue, advance } = await setUp(start);
  await queue.schedule("s", "job", { cron, timeZone: "Europe/Berlin" });
  const worker = startWorker(queue);
  await advance(hours * HOUR_MS, HOUR_MS);
  expect(timesOf(worker)).toEqual(times);
});

test.each([
  ["30 23 * * *", "2031-03-28T12:00Z", ["03-29T01:30", "03-30T01:00", "03-31T00:30"]],
  ["0,30 23 * * *", "2031-03-29T12:00Z", ["03-30T01:00", "03-31T00:00", "03-31T00:30"]],
  ["30 23 29 3 *", "2030-07-01T12:00Z", ["03-30T01:00", "03-30T00:30", "03-30T00:30"]],
])("%s occurs once in a gap that ends at midnight", async (cron, start, times) => {
  const nextAfter = await parseTiming({ cron, timeZone: "America/Nuuk" });
  let timeMs = Date.parse(start);
  const found = times.map(() => new Date((timeMs = nextAfter(timeMs))).toISOString().slice(5, 16));
  expect(found).toEqual(times);
});

test("the search through clock changes agrees with croner's own", async () => {
  const expressions = ["30 2 * * *", "0,30 1-3 * * *", "*/20 * * * *", "*/30 2 * * *", "0 0 * * 0"];
  for (const timeZone of ["Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"]) {
    for (const cron of expressions) {
      const nextAfter = await parseTiming({ cron, timeZone });
      const twin = new Cron(cron, { timezone: timeZone, fixedTimeRule: "no-wildcard" });
      for (const day of ["03-29", "04-05", "09-06", "10-04", "10-25"]) {
        let timeMs = Date.parse(`2031-${day}T12:00Z`);
        for (const endMs = timeMs + 18 * HOUR_MS; timeMs < endMs; timeMs += 50 * MINUTE_MS) {
          const place = `${cron} in ${timeZone} after ${new Date(timeMs).toISOString()}`;
          assert.equal(nextAfter(timeMs), twin.nextRun(new Date(timeMs))?.getTime(), place);
        }
      }
    }
  }
});

test.each([
  "0 0 12 ? * MON-FRI/2",
  "0 0 12 ? * FRI#3",
  "0 0 12 15 * ?",
  "0 0 12 * * 1-5",
  "0 0 */2 * +MON",
  "0 0 1-31/2 * MON",
  "0 0 */2 * *",
  " @Daily ",
])("%j is accepted", async (cron) => {
  const { queue, nextAt } = await setUp();
  await queue.schedule("s", "job", { cron, timeZone: "GMT" });
  expect(await nextAt()).toMatch(/^01-/);
});

test.each([
  [{ cron: "61 * * * *" }, 'not valid in its minute, "61"'],
  [{ cron: "0 0 * * x" }, 'its weekday, "x": it contains illegal'],
  [{ cron: "* * * *" }, "five or six fields"],
  [{ cron: "* * * * * * 2040" }, "leave out a year"],
  [{ cron: "2040-01-01T00:00:00" }, "five or six fields"],
  [{ cron: "0 0 * * 1, 3" }, "space in a list"],
  [{ cron: "@every 5m" }, "is none of"],
  [{ cron: "0 10 * * ? *" }, "EventBridge"],
  [{ cron: "30 3 ? * MON *" }, "EventBridge"],
  [{ cron: "0 10 * * * 2040" }, "EventBridge"],
  [{ cron: "? 10 * * *" }, 'write "*"'],
  [{ cron: "0 0 12 ? * 2-6" }, "Quartz"],
  [{ cron: "0 0 12 ? * 6#3" }, "Quartz"],
  [{ cron: "0 12 ? * 6L" }, "Quartz"],
  [{ cron: "0 0 */2 * MON" }, "crontab"],
  [{ cron: "0 0 1-7 * */7" }, "crontab"],
  [{ cron: "0 0 * * 1/2" }, 'write "1-6/2" or "1-7/2"'],
  [{ cron: "0 0 30 2 *" }, "never occurs"],
  [{ cron: "* * 2 * 3 0#L", timeZone: "Europe/Berlin" }, "never occurs"],
  [{ cron: `${"1,".repeat(500)}1 * * * *` }, "at most 1000"],
  ...["Europe/Berln", "", "BST", "EST", "ist", "CEST", "+02:00", "-0500"].map(
    (timeZone) => [{ ...HOURLY, timeZone }, "timeZone must be"] as [object, string],
  ),
  [{ ...HOURLY, timezone: "UTC" }, "timezone"],
  [undefined, "cron must be"],
])("a wrong timing is refused, and the old schedule stays (%#)", async (options, message) => {
  const { queue, advance } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  await advance(HOUR_MS);
  await expect(queue.schedule("s", "job", options as never)).rejects.toThrow(message);
  expect(await all(queue.schedules())).toMatchObject([HOURLY]);
});

test("schedule and cancel take effect in their order, even if they are not awaited", async () => {
  const { queue } = await setUp();
  const results = await Promise.all([queue.schedule("s", "job", HOURLY), queue.cancel("s")]);
  expect([results[1], await all(queue.schedules())]).toEqual([true, []]);
});

test("a key belongs to a job or to a schedule", async () => {
  const { queue } = await setUp();
  await queue.schedule("s", 1, HOURLY);
  await queue.add(1, { key: "j" });
  const code = "COLLECTION_DUPLICATE";
  await expect(queue.add(1, { key: "s", replace: true })).rejects.toMatchObject({ code, key: "s" });
  await expect(queue.schedule("j", 1, HOURLY)).rejects.toMatchObject({ code, key: "j" });
});

test.each([true, false])("a lost response adds no second job (applied: %s)", async (isApplied) => {
  const { db, queue, advance } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  let losses = 0;
  const lossy = intercepted(db, (method, call) =>
    method === "transaction" && losses-- > 0
      ? Promise.resolve(isApplied && call()).then(() => Promise.reject(lostResponse()))
      : call(),
  );
  const worker = startWorker(await openQueue(lossy, "q"));
  await advance(0);
  losses = 1;
  await advance(30 * MINUTE_MS);
  await advance(4_000, 2_000);
  expect([timesOf(worker), worker.errors.length]).toEqual([["01-01T01:00"], 1]);
});

test("a clock that goes back repeats no occurrence, even with a new expression", async () => {
  const { queue, advance, jump } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  const worker = startWorker(queue);
  await advance(30 * MINUTE_MS);
  jump(-DAY_MS);
  await queue.schedule("s", "job", { cron: "@hourly" });
  await advance(DAY_MS + HOUR_MS, HOUR_MS);
  const times = timesOf(worker);
  expect(times).toEqual([...new Set(times)]);
  expect(times.slice(0, 3)).toEqual(["01-01T00:00", "01-01T01:00", "01-01T02:00"]);
});

test.each([2 * HOUR_MS, 400 * DAY_MS])(
  "a series goes on when a worker that was %i ms ahead has ended",
  async (aheadMs) => {
    const { db, queue, advance } = await setUp();
    await queue.schedule("s", "job", HOURLY);
    const wrong = startWorker(await openQueue(skewed(db, aheadMs), "q"));
    await advance(0);
    await wrong.stop();
    const right = startWorker(queue);
    await advance(4 * HOUR_MS, 15 * MINUTE_MS);
    expect([hoursOf(wrong), hoursOf(right)]).toEqual([[1], [2, 3, 4]]);
  },
);

test("a series goes on when its worker's clock is corrected", async () => {
  const { queue, advance, jump } = await setUp("2031-01-01T00:00:30Z");
  await queue.schedule("s", "job", { cron: "* * * * *" });
  const worker = startWorker(queue);
  jump(2 * HOUR_MS);
  await advance(0);
  jump(-2 * HOUR_MS);
  await advance(4 * MINUTE_MS, 10_000);
  expect(timesOf(worker)).toEqual([1, 2, 3, 4].map((minute) => `01-01T00:0${minute}`));
});

test("a worker corrects a schedule that was created when the clock was ahead", async () => {
  const { db, queue, advance } = await setUp();
  await (await openQueue(skewed(db, 400 * DAY_MS), "q")).schedule("s", "job", HOURLY);
  const worker = startWorker(queue);
  await advance(3 * HOUR_MS, 10 * MINUTE_MS);
  expect(hoursOf(worker)).toEqual([1, 2, 3]);
});

test.each([-30 * DAY_MS, -8 * HOUR_MS, 30 * DAY_MS])(
  "a program whose clock is off by %i ms writes nothing for an unchanged schedule",
  async (offsetMs) => {
    const { db, queue, advance } = await setUp();
    await queue.schedule("s", "job", HOURLY);
    await advance(10 * HOUR_MS);
    const worker = startWorker(queue);
    await advance(0);
    const stored = await all(db.entries());
    await (await openQueue(skewed(db, offsetMs), "q")).schedule("s", "job", HOURLY);
    await advance(0);
    expect([await all(db.entries()), hoursOf(worker)]).toEqual([stored, [1]]);
  },
);

test.each([-30 * DAY_MS, -8 * HOUR_MS, 400 * DAY_MS])(
  "on a cluster, a program whose clock is off by %i ms changes and serves a schedule on time",
  async (offsetMs) => {
    const { db, queue, clock, advance } = await setUp();
    const wrong = await openQueue(
      skewed(db, offsetMs, async () => [clock.wallMs()]),
      "q",
    );
    await queue.schedule("s", "job", { cron: "30 2 * * *" });
    await wrong.schedule("s", "job", HOURLY);
    const workers = [startWorker(wrong), startWorker(queue)];
    await advance(3 * HOUR_MS + MINUTE_MS, 10 * MINUTE_MS);
    expect([hoursOf(...workers), workers[0]!.errors]).toEqual([[1, 2, 3], []]);
  },
);

test("a downtime has one job although the worker that ends it is a little ahead", async () => {
  const { db, queue, advance } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  await advance(10 * HOUR_MS + 29 * MINUTE_MS + 10_000);
  const ahead = startWorker(await openQueue(skewed(db, 40_000), "q"));
  await advance(0);
  await ahead.stop();
  const right = startWorker(queue);
  await advance(2 * MINUTE_MS, 5_000);
  expect([hoursOf(ahead), hoursOf(right)]).toEqual([[1], [11]]);
});

test("a corrected plan has no job for the time before its expression", async () => {
  const { queue, advance, jump } = await setUp();
  await queue.schedule("s", "job", { cron: "0 1 * * *" });
  const worker = startWorker(queue);
  await advance(5 * HOUR_MS, 30 * MINUTE_MS);
  await worker.stop();
  jump(10 * HOUR_MS);
  await queue.schedule("s", "job", HOURLY);
  jump(-10 * HOUR_MS);
  const later = startWorker(queue);
  await advance(2 * HOUR_MS, 10 * MINUTE_MS);
  expect(hoursOf(worker, later)).toEqual([1, 6, 7]);
});

test("after a clock that was ahead and then downtime, one job runs for the missed occurrences", async () => {
  const { db, queue, advance, nextAt } = await setUp();
  await queue.schedule("s", "job", { cron: "30 2 * * *" });
  const wrong = startWorker(await openQueue(skewed(db, 400 * DAY_MS), "q"));
  await advance(0);
  await wrong.stop();
  await advance(3 * DAY_MS + 12 * HOUR_MS);
  const right = startWorker(queue);
  await advance(MINUTE_MS, 10_000);
  expect([timesOf(wrong), timesOf(right), await nextAt()]).toEqual([
    ["01-01T02:30"],
    ["01-02T02:30"],
    "01-05T02:30",
  ]);
});

test("after downtime and then a clock that was ahead, the downtime gets no second job", async () => {
  const { db, queue, advance } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  await advance(10 * HOUR_MS);
  const right = startWorker(queue);
  await advance(0);
  await right.stop();
  const wrong = startWorker(await openQueue(skewed(db, DAY_MS + 25 * MINUTE_MS), "q"));
  await advance(0);
  await wrong.stop();
  const later = startWorker(queue);
  await advance(2 * HOUR_MS, 5 * MINUTE_MS);
  expect([hoursOf(right), hoursOf(wrong), hoursOf(later)]).toEqual([[1], [11], [12]]);
});

test("a series with many gaps stays small, and goes on after a clock was ahead", async () => {
  const { db, queue, advance, jump } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  const size = async () => String(await db.get("q~queue{q}#schedule#s")).length;
  const firstSize = await size();
  const worker = startWorker(queue);
  await advance(12 * DAY_MS, DAY_MS);
  jump(5 * HOUR_MS);
  await advance(HOUR_MS, 30 * MINUTE_MS);
  jump(-5 * HOUR_MS);
  await advance(3 * HOUR_MS, 15 * MINUTE_MS);
  const times = timesOf(worker);
  expect(times).toEqual([...new Set(times)]);
  expect(times).toEqual(expect.arrayContaining(["01-13T03:00", "01-13T04:00"]));
  expect(await size()).toBeLessThanOrEqual(firstSize);
});

test("after a wrong clock has had several jobs, the series goes on and leaves out only those", async () => {
  const { queue, advance, jump } = await setUp();
  await queue.schedule("s", "job", HOURLY);
  const worker = startWorker(queue);
  jump(4 * HOUR_MS);
  await advance(2 * HOUR_MS, HOUR_MS);
  jump(-4 * HOUR_MS);
  await advance(10_000);
  await advance(5 * HOUR_MS, 15 * MINUTE_MS);
  const hours = worker.runs.map(({ occurrence }) => occurrence?.getUTCHours());
  expect(hours).toEqual([1, 5, 6, 2, 3, 4, 7]);
});

test("a schedule that a worker cannot evaluate is reported, and blocks no other", async () => {
  const { db, queue, advance } = await setUp();
  for (const key of ["a", "b"]) await queue.schedule(key, key, HOURLY);
  const key = "q~queue{q}#schedule#a";
  await db.put(key, String(await db.get(key)).replace("UTC", "Mars/Tharsis"));
  const worker = startWorker(queue);
  await advance(HOUR_MS);
  expect([worker.jobs(), String(worker.errors)]).toEqual([["b"], expect.stringContaining("Mars")]);
});

test("keys and schedules are stored as documented", async () => {
  const { db, queue } = await setUp("1970-01-01T00:00:01Z");
  const id = await queue.add("job", { key: "k", delayMs: 1 });
  await queue.schedule("s", "job", HOURLY);
  const entries = await all(db.entries());
  const job = entries[3]!.key.slice("q~queue{q}#job#".length);
  expect(job).toMatch(new RegExp(`^0+1001#${id}#0000#\\w{8}$`));
  expect(id).toMatch(/^000000003e8\w{5}6b6579\w{10}$/);
  const header = `"definedAtMs":1000,"nextMs":3600000,"plannedAtMs":1000,"served":[]}${" ".repeat(240)}`;
  expect(entries.map(({ key, value }) => [key.slice("q~queue{q}#".length), value])).toEqual([
    ["format", '{"format":1}'],
    [`job!key#${job}`, "k"],
    ["job!schedules", ""],
    [`job#${job}`, '"job"'],
    ["key#k", job],
    ["plan#000000000001000#s", ""],
    ["schedule#s", `{"cron":"0 * * * *","timeZone":"UTC",${header}\n"job"`],
    ["timer#000000003600000#s", ""],
  ]);
});

test.each([
  [{ cron: "0/15 * * * *" }, "0-59/15 * * * *", "01-01T00:45"],
  [{ cron: "0 1,7/20 2/6 * * *" }, "0 1,7-59/20 2-23/6 * * *", "01-01T02:01"],
  [{ cron: "0 0 5/10 FEB/3 *" }, "0 0 5-31/10 FEB-12/3 *", "02-05T00:00"],
  [{ cron: "0 9 * * *", timeZone: "Japan" }, "0 9 * * *", "01-02T00:00"],
  [{ cron: "0 9 * * *", timeZone: "Singapore" }, "0 9 * * *", "01-01T01:00"],
])("%j has one meaning, and is stored as earlier releases read it", async (timing, cron, next) => {
  const { queue, nextAt } = await setUp();
  await queue.schedule("s", "job", timing);
  expect([await all(queue.schedules()), await nextAt()]).toMatchObject([[{ cron }], next]);
});

test.each([
  ["0 9 * * *", 1, ["01-01T08:00"], "01-02T09:00"],
  ["0 9 * * *", -1, ["01-01T10:00"], "01-02T09:00"],
  ["0 9,11 * * *", 1, ["01-01T08:00", "01-01T11:00"], "01-02T09:00"],
  [
    "0 * * * *",
    1,
    range(12).map((at) => `01-01T${`${at + 1}`.padStart(2, "0")}:00`),
    "01-01T13:00",
  ],
])(
  "%s repeats no time of day if its planner's zone was %i h off",
  async (cron, hours, times, next) => {
    const { queue, advance, nextAt } = await setUp();
    const otherRules = vi.spyOn(TimeZone.prototype, "offsetMs").mockReturnValue(hours * HOUR_MS);
    onTestFinished(() => otherRules.mockRestore());
    await queue.schedule("s", "job", { cron, timeZone: "Africa/Abidjan" });
    otherRules.mockRestore();
    const worker = startWorker(queue);
    await advance(12 * HOUR_MS, 30 * MINUTE_MS);
    expect([timesOf(worker), await nextAt()]).toEqual([times, next]);
  },
);
