/** On a cluster, no single wrong clock affects a queue. */
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { all, gate, manualStore, range, skewed, startWorker } from "./support.js";

const HOUR_MS = 3_600_000;

/** Opens a queue twice: with the right clock, and as a program on a cluster with these errors. */
async function setUp(errors: { program?: number; node?: number; cluster?: number }) {
  const store = await manualStore();
  const { db, clock } = store;
  const readings = { count: 0, areFailing: false };
  const readClocks = async () => {
    readings.count += 1;
    if (readings.areFailing) throw new Error("no node answers");
    return [errors.cluster, errors.node].map((errorMs = 0) => clock.wallMs() + errorMs);
  };
  const client = skewed(db, () => errors.program ?? 0, readClocks);
  const right = await openQueue(db, "q");
  const queue = await openQueue(client, "q");
  /** In whole seconds. */
  const delays = async () =>
    (await all(right.jobs())).map(({ dueAt }) => Math.round((+dueAt - clock.wallMs()) / 1_000));
  return { ...store, client, right, queue, readings, delays };
}

test.each(
  ["program", "node", "cluster"].flatMap((who) => [{ [who]: HOUR_MS }, { [who]: -HOUR_MS }]),
)("with the error %j, no job is early, late or taken from its worker", async (errors) => {
  const { right, queue, advance } = await setUp(errors);
  await right.add("running");
  startWorker(right, () => gate().opened);
  await right.add("delayed", { delayMs: 60_000 });
  await advance(0);
  await queue.add("prompt");
  const worker = startWorker(queue);
  await advance(59_000, 1_000);
  expect(worker.jobs()).toEqual(["prompt"]);
  expect(await queue.stats()).toMatchObject({ due: 0, delayedOrRunning: 2 });
  await advance(2_000, 1_000);
  expect(worker.jobs()).toEqual(["prompt", "delayed"]);
});

test("a jump of the program's clock has no effect, and costs one reading", async () => {
  const errors = { program: 0 };
  const { queue, readings, delays } = await setUp(errors);
  errors.program = HOUR_MS;
  await Promise.all(range(3).map((job) => queue.add(job, { delayMs: 5_000 })));
  expect([await delays(), readings.count]).toEqual([[5, 5, 5], 2]);
});

test("after a sleep that the monotonic clock has missed, each way of adding uses the new time", async () => {
  const errors = { program: 0, node: 0, cluster: 0 };
  const { client, queue, delays } = await setUp(errors);
  const adds = [
    () => queue.add(1),
    () => queue.add(2, { key: "a" }),
    () => client.transaction((tx) => queue.in(tx).add(3)),
    () => client.transaction((tx) => queue.in(tx).add(4, { key: "b" })),
  ];
  for (const add of adds) {
    for (const who of ["program", "node", "cluster"] as const) errors[who] += HOUR_MS;
    await add();
  }
  expect(await delays()).toEqual([3_600, 7_200, 10_800, 14_400]);
});

test("a failed reading fails a call only if the clock has jumped", async () => {
  const errors = { program: HOUR_MS };
  const { queue, readings, delays, advance } = await setUp(errors);
  readings.areFailing = true;
  await advance(61_000);
  await queue.add("job", { delayMs: 5_000 });
  expect([await delays(), readings.count]).toEqual([[5], 2]);
  errors.program = 0;
  await expect(queue.add("job")).rejects.toThrow("no node answers");
  expect(await delays()).toEqual([5]);
});
