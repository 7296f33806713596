/** Workers and writers of release 0.8.0 on a queue with keys and schedules. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { openQueue } from "@titan/collections/queue";
import { beforeAll, describe, expect, test } from "vitest";
import { buildRelease, canBuildRelease } from "../../../../test/released/build-release.mjs";
import {
  all,
  drain,
  intercepted,
  manualStore,
  range,
  startWorker,
} from "../../../collections/test/queue/support.js";

const RELEASE = "9f12b701c";
const MINUTE_MS = 60_000;

describe.runIf(canBuildRelease(RELEASE))("beside release 0.8.0", () => {
  let openOld: typeof openQueue;
  beforeAll(async () => {
    const file = join(buildRelease(RELEASE).folder, "packages/collections/dist/queue/index.js");
    ({ openQueue: openOld } = await import(pathToFileURL(file).href));
  }, 600_000);

  async function setUp() {
    const store = await manualStore();
    return { ...store, old: await openOld(store.db, "q"), queue: await openQueue(store.db, "q") };
  }

  test("an old worker does not run a job that is cancelled after its take", async () => {
    const { db, queue, advance } = await setUp();
    await queue.add("cancelled", { key: "k" });
    let cancelled: Promise<boolean> | undefined;
    const slow = intercepted(db, (method, call) =>
      method === "take"
        ? Promise.resolve(call()).then((jobs) => (cancelled ??= queue.cancel("k")).then(() => jobs))
        : call(),
    );
    const worker = startWorker(await openOld(slow, "q"));
    await advance(0);
    expect([await cancelled, worker.runs]).toEqual([true, []]);
  });

  test("each release replaces and cancels the keyed jobs of the other, and runs the rest", async () => {
    const { db, old, queue } = await setUp();
    for (const [first, second] of [
      [old, queue],
      [queue, old],
    ] as const) {
      const ids = await Promise.all(range(20).map((job) => first.add(job, { key: `k${job}` })));
      expect(await second.add("ignored", { key: "k0" })).toBe(ids[0]);
      await second.add("replaced", { key: "k1", replace: true });
      expect(await second.cancel("k2")).toBe(true);
      const jobs = (await drain(second)).jobs();
      expect(jobs).toHaveLength(19);
      expect(new Set(jobs)).toEqual(new Set([0, "replaced", ...range(20).slice(3)]));
      expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
    }
  });

  test("each occurrence of a schedule runs once, whichever releases work", async () => {
    const { old, queue, advance } = await setUp();
    await queue.schedule("s", "job", { cron: "* * * * *" });
    for (const queues of [[old, queue], [old], [queue]]) {
      const workers = queues.map((one) => startWorker(one));
      await advance(3 * MINUTE_MS, MINUTE_MS);
      await Promise.all(workers.map((worker) => worker.stop()));
      expect(workers.flatMap((worker) => worker.jobs())).toEqual(["job", "job", "job"]);
      expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
    }
    expect(await old.cancel("s")).toBe(true);
  });
});
