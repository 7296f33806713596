/** A job queue with delays, retries and dead letters. Each job is run at least once. */
import { randomUUID } from "node:crypto";
import type { TitanClient } from "@titan/client";

/** A job that fails, or whose worker dies, is run again after `holdMs`, `tries` times in all. */
export function jobQueue<Job>(client: TitanClient, name: string, holdMs = 30_000, tries = 3) {
  const jobs = client.view<Job>({ values: "json" });
  // Keys are sorted, like a sorted set: first the jobs without a delay, then the others by time.
  const prefix = `{${name}}:jobs:`;
  const due = (inMs: number) => `${prefix}${inMs > 0 ? "later" : "asap"}:${Date.now() + inMs}`;
  return {
    add: (job: Job, delayMs = 0) => jobs.put(`${due(delayMs)}:${randomUUID()}`, job),
    deadLetters: () => jobs.values({ prefix: `dead:${prefix}` }),
    /** Waits up to `waitMs` for a job and runs it; rejects when the job does. Call it in a loop. */
    async runNext(run: (job: Job) => unknown, waitMs = 1_000): Promise<void> {
      // Like BLPOP, but the job comes back unless it is deleted within `holdMs`.
      // `lt` (less than) leaves out the keys of jobs that are not due yet.
      for (const { key, value } of await jobs.take({ prefix, lt: due(1), holdMs, waitMs })) {
        const tried = await jobs.increment(`tries:${key}`);
        if (tried.value > tries) await jobs.put(`dead:${key}`, value);
        else await run(value);
        // Like MULTI with two DELs. It is not reached when the job throws.
        await jobs.batch([key, `tries:${key}`].map((key) => ({ type: "delete", key })));
      }
    },
  };
}
