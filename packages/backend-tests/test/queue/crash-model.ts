/**
 * Producers store a record and its job in one transaction, while workers are killed, responses are lost
 * and the backend crashes. Some jobs have a key, and replace another, are cancelled or get a successor. A
 * schedule runs throughout. In the end, the records tell which jobs must have run. The seed decides the jobs and the
 * faults, but not how real timers and sockets interleave them.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "@titan/bitcask/testing";
import type { JobContext, openQueue, Queue } from "@titan/collections/queue";
import { onTestFinished } from "vitest";
import {
  all,
  type Db,
  intercepted,
  lostResponse,
  range,
  until,
} from "../../../collections/test/queue/support.js";
import type { Site } from "./crash-sites.js";

const JOBS = 72;
const KINDS = [
  "plain",
  "rolled back",
  "kills",
  "fails once",
  "fails",
  "slow",
  "cancelled",
  "replaces",
  "cancels itself",
  "adds a successor",
] as const;
const KEYED_KINDS = ["cancelled", "replaces", "cancels itself", "adds a successor"];
const SCHEDULED: Job = { number: -1, kind: "plain" };
const REPLACED: Job = { number: -2, kind: "plain" };
const CANCELLED = "cancelled";
/** The record of a job that was cancelled during an attempt. If that fails, the job just ends. */
const CANCELLED_LATE = "cancelled late";
const OPTIONS = { leaseMs: 300, backoffMs: [5, 20, 0] };
const KILLED = Object.assign(new Error("the worker was killed"), { code: "CLIENT_CLOSED" });

interface Job {
  readonly number: number;
  readonly kind: (typeof KINDS)[number];
  /** The number of the job that has added this one with its own key. */
  readonly follows?: number;
}

export class CrashModel {
  readonly #open: typeof openQueue;
  readonly #site: Site;
  readonly #random: SeededRandom;
  readonly #stop = new AbortController();
  readonly #attempts: (Job & { attempt: number })[] = [];
  readonly #succeeded = new Set<number>();
  /** The occurrence of each scheduled job, by its ID. */
  readonly #occurrences = new Map<string, number>();
  readonly #startedIds = new Set<unknown>();
  readonly #acknowledged = new Set<number>();
  /** How many attempts each job had begun when it was cancelled during one. */
  readonly #lastAttempts = new Map<number, number>();
  /** For each running attempt that has added a successor, whether a successor has started since. */
  readonly #predecessors = new Set<{ readonly number: number; isOvertaken: boolean }>();
  /** The attempts beside which a successor started, and which never learned of a lost lease. */
  readonly #overtaken: { number: number; attempt: number }[] = [];
  #db: Db;
  #recovery: Promise<void> | undefined;
  #kills = 0;

  constructor(open: typeof openQueue, site: Site, seed: number) {
    this.#open = open;
    this.#site = site;
    this.#db = site.db;
    this.#random = new SeededRandom(seed);
    onTestFinished(() => this.#stop.abort());
  }

  async run(): Promise<void> {
    const kindOf = (number: number) => KINDS[number] ?? KINDS[this.#random.nextInt(KINDS.length)]!;
    const jobs = range(JOBS).map((number) => ({ number, kind: kindOf(number) }));
    const crashAt = JOBS / 3 + this.#random.nextInt(JOBS / 3);
    const first = await this.#open<Job>(this.#db, "q", OPTIONS);
    await first.schedule("series", SCHEDULED, { cron: "* * * * * *" });
    const workers = Promise.all(range(3).map(() => this.#keepWorking()));
    const unsent = jobs.values();
    const produce = async () => {
      for (const job of unsent) {
        if (job.number === crashAt) this.#recovery = this.#crash();
        await this.#add(job).catch(() => this.#recovery);
        await sleep(this.#random.nextInt(20));
      }
    };
    await Promise.all(range(4).map(produce));
    await this.#recovery;
    const queue = await this.#open<Job>(this.#db, "q", OPTIONS);
    // A commit with an unknown outcome may still be in progress. This read waits for it.
    const keys = jobs.map(({ number }) => `record/${number}`);
    const records = await this.#db.getMany(keys, { consistent: true });
    await until(() => this.#occurrences.size > 0);
    assert.ok(await queue.cancel("series"), "the schedule survives");
    await until(() => sleep(100).then(async () => (await queue.count()) === 0));
    this.#stop.abort();
    await workers;
    await this.#check(queue, records);
  }

  async #crash(): Promise<void> {
    this.#db = (await this.#site.crash("q~queue{q}#format")) ?? this.#db;
  }

  async #add(job: Job): Promise<void> {
    const db = this.#db;
    const queue = await this.#open<Job>(db, "q", OPTIONS);
    const record = `record/${job.number}`;
    const replace = job.kind === "replaces";
    const key = KEYED_KINDS.includes(job.kind) || job.number % 2 === 0 ? record : undefined;
    if (replace) await queue.add(REPLACED, { key, delayMs: 200 });
    await db.transaction(async (tx) => {
      // This finds the job above, or adds another if that has started.
      tx.put(record, replace ? await queue.in(tx).add(REPLACED, { key }) : "stored");
      // One job waits long enough to be cancelled on a slow machine too.
      const isHeld = job.kind === "cancelled" && job.number < KINDS.length;
      await queue
        .in(tx)
        .add(job, { key, replace, delayMs: isHeld ? 1_000 : this.#random.nextInt(3) * 20 });
      if (job.kind === "rolled back") throw new Error("rollback");
    });
    this.#acknowledged.add(job.number);
    if (job.kind !== "cancelled") return;
    await db.transaction(async (tx) => {
      const started = await tx.view({ values: "bytes" }).get(`q~queue{q}#run#${record}`);
      if (await queue.in(tx).cancel(record)) tx.put(record, CANCELLED);
      else if (started !== undefined) tx.put(record, CANCELLED_LATE);
    });
  }

  /** Replaces each worker that is killed. No call of a killed worker reaches the store. */
  async #keepWorking(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const life = { isOver: false };
      const db = intercepted(this.#db, (method, call) => {
        life.isOver ||= this.#random.nextInt(60) === 0;
        if (life.isOver) throw KILLED;
        const isLost =
          ["txn", "take", "transaction"].includes(method) && this.#random.nextInt(12) === 0;
        return isLost ? Promise.resolve(call()).then(() => Promise.reject(lostResponse())) : call();
      });
      try {
        const queue = await this.#open<Job>(db, "q", OPTIONS);
        const options = { concurrency: 3, signal, onError: () => {} };
        await queue.work((job, context) => this.#handle(job, context, life), options);
      } catch (error) {
        if (error === KILLED) this.#kills += 1;
        await sleep(5);
      }
    }
  }

  async #handle(job: Job, context: JobContext, life: { isOver: boolean }): Promise<void> {
    const { id, attempt, occurrence } = context;
    if (occurrence !== undefined) return void this.#occurrences.set(id, occurrence.getTime());
    this.#startedIds.add(id);
    this.#attempts.push({ ...job, attempt });
    for (const earlier of this.#predecessors)
      earlier.isOvertaken ||= earlier.number === job.follows;
    if (job.kind === "cancels itself") await this.#cancelAndFail(job.number);
    if (job.kind === "adds a successor") await this.#runBeforeSuccessor(job.number, context, life);
    await sleep(job.kind === "slow" ? OPTIONS.leaseMs / 2 : this.#random.nextInt(5));
    life.isOver ||= job.kind === "kills" && attempt === 1;
    const fails = job.kind === "fails" || (job.kind === "fails once" && attempt === 1);
    if (life.isOver || fails) throw new Error("failed");
    this.#succeeded.add(job.number);
  }

  async #cancelAndFail(number: number): Promise<never> {
    const queue = await this.#open<Job>(this.#db, "q", OPTIONS);
    const key = `record/${number}`;
    // Even if the call fails, the job may have been cancelled.
    if (!this.#lastAttempts.has(number)) this.#lastAttempts.set(number, Infinity);
    await queue.cancel(key);
    const begun = (await queue.get(key))?.attempts ?? Infinity;
    this.#lastAttempts.set(number, Math.min(begun, this.#lastAttempts.get(number) ?? begun));
    throw new Error("failed");
  }

  async #runBeforeSuccessor(number: number, context: JobContext, life: { isOver: boolean }) {
    const queue = await this.#open<Job>(this.#db, "q", OPTIONS);
    const run = { number, isOvertaken: false };
    this.#predecessors.add(run);
    try {
      await queue.add({ number: -3, kind: "plain", follows: number }, { key: `record/${number}` });
      await sleep(OPTIONS.leaseMs / 2);
    } finally {
      this.#predecessors.delete(run);
    }
    if (run.isOvertaken && !life.isOver && !context.signal.aborted) {
      this.#overtaken.push({ number, attempt: context.attempt });
    }
  }

  async #check(queue: Queue<Job>, records: readonly unknown[]): Promise<void> {
    const letters = await all(queue.deadLetters());
    for (const [number, record] of records.entries()) {
      const attempts = this.#attempts.flatMap((run) => (run.number === number ? run.attempt : []));
      const dead = letters.filter(({ job }) => job?.number === number);
      if (record === CANCELLED) {
        assert.ok(attempts.length + dead.length === 0, `no cancelled job starts: ${number}`);
      } else if (this.#lastAttempts.has(number)) {
        const isStopped = Math.max(...attempts) <= (this.#lastAttempts.get(number) as number);
        assert.ok(isStopped, `no cancelled job is retried: ${number}`);
      } else if (record === undefined && !this.#acknowledged.has(number)) {
        assert.ok(attempts.length + dead.length === 0, `no job runs after a rollback: ${number}`);
      } else if (record !== CANCELLED_LATE) {
        assert.ok(this.#succeeded.has(number) || dead.length > 0, `no job is lost: ${number}`);
      }
      assert.ok(!this.#startedIds.has(record), `no replaced job starts: ${number}`);
      // A later attempt or a dead letter shows that the lease was lost after all.
      const last = dead.length > 0 ? Infinity : Math.max(...attempts);
      const isOvertaken = this.#overtaken.some(
        (run) => run.number === number && run.attempt === last,
      );
      assert.ok(!isOvertaken, `one job of a key runs at a time: ${number}`);
      const isSingle = new Set(attempts).size === attempts.length && dead.length <= 1;
      assert.ok(isSingle, `no job is duplicated: ${number}`);
    }
    const times = [...this.#occurrences.values()];
    assert.equal(new Set(times).size, times.length, "no occurrence is added twice");
    for (const { attempts } of letters) assert.equal(attempts, OPTIONS.backoffMs.length + 1);
    assert.ok(this.#kills > 0 && this.#succeeded.size > 0, "the run has had kills and successes");
    assert.ok(Math.max(...this.#acknowledged) > (2 * JOBS) / 3, "jobs were added after the crash");
  }
}
