/**
 * A job queue with delays, retries and dead letters. Jobs start in the order of their due times,
 * and each runs at least once. Keys are tuples after a hash tag, so a worker polls only one shard:
 *
 *   ["asap", due, ...id]   a job that is due     ["running", ...id]   its worker's lock
 *   ["later", due, ...id]  a delayed job         ["tries", ...id]     how often it started
 *   ["dead", ...id]        a dead letter
 */
import { randomUUID } from "node:crypto";
import type { Entry, KeyPart, Lock, TitanClient, WriteResult } from "@titan/client";
import { decodeKey, encodeKey, keyPrefix } from "@titan/client";

/** `signal` fires when the worker has lost the job or `maxRunMs` is over. Stop working then. */
type Run<Job> = (job: Job, context: { signal: AbortSignal; attempt: number }) => unknown;

interface Settings {
  /** The delay before a retry, and the lifetime of a hold that is no longer extended. */
  readonly holdMs: number;
  /** How often a job starts before it becomes a dead letter. */
  readonly tries: number;
  /** A job that runs for longer has failed. */
  readonly maxRunMs: number;
}

const DAY_MS = 86_400_000;
const MIN_LOCK_MS = 1_000;
/** How often a waiting worker checks for newly delayed jobs. */
const CHECK_MS = 1_000;

/** Orders the jobs that this process adds within one millisecond. */
let sequence = 0;

export function jobQueue<Job>(
  client: TitanClient,
  name: string,
  holdMs = 30_000,
  tries = 3,
  maxRunMs = 3_600_000,
): JobQueue<Job> {
  if (name === "") throw new RangeError("a queue needs a name");
  checkRange("holdMs", holdMs, 1, DAY_MS);
  checkRange("tries", tries, 1, Infinity);
  checkRange("maxRunMs", maxRunMs, 1, 24 * DAY_MS);
  return new JobQueue(client, name, { holdMs: Math.ceil(holdMs), tries, maxRunMs });
}

class JobQueue<Job> {
  readonly #json: TitanClient<Job>;
  /** Jobs are moved as bytes, so one that does not decode fails like any other. */
  readonly #bytes: TitanClient<Uint8Array>;
  readonly #tag: string;
  readonly #settings: Settings;
  #lastAddedMs = 0;

  constructor(client: TitanClient, name: string, settings: Settings) {
    this.#json = client.view<Job>({ values: "json" });
    this.#bytes = client.view({ values: "bytes" });
    this.#tag = `{${encodeKey(["jobs", name])}}`;
    this.#settings = settings;
  }

  /** A delay of zero or less means now. */
  async add(job: Job, delayMs = 0): Promise<WriteResult> {
    checkRange("delayMs", delayMs, -Infinity, 36_500 * DAY_MS);
    // A clock that is set back must not let a job overtake earlier ones.
    this.#lastAddedMs = Math.max(this.#lastAddedMs, Date.now());
    const now = this.#lastAddedMs;
    const id = [now, sequence++, randomUUID()];
    const key = delayMs > 0 ? this.#laterKey(id, delayMs) : this.#key("asap", now, ...id);
    return this.#json.put(key, job);
  }

  deadLetters(): AsyncIterableIterator<Job> {
    return this.#json.values({ prefix: this.#tag + keyPrefix(["dead"]) });
  }

  /** Waits up to `waitMs` for a job and runs it; rejects when the job does. Call it in a loop. */
  async runNext(run: Run<Job>, waitMs = 1_000): Promise<void> {
    checkRange("waitMs", waitMs, 0, Infinity);
    const endMs = performance.now() + waitMs;
    const { holdMs } = this.#settings;
    const ttlMs = Math.max(holdMs, MIN_LOCK_MS);
    const prefix = this.#tag + keyPrefix(["asap"]);
    for (;;) {
      const leftMs = Math.max(0, endMs - performance.now());
      const pauseMs = Math.ceil(Math.min(await this.#promote(), leftMs, CHECK_MS));
      let [entry] = await this.#bytes.take({ prefix, holdMs: ttlMs, waitMs: pauseMs });
      while (entry !== undefined) {
        // The lock renews itself, which extends the hold for as long as the job runs.
        const running = this.#key("running", ...this.#parse(entry).id);
        const lock = await this.#bytes.tryLock(running, { ttlMs });
        try {
          if (lock !== undefined && (await this.#attempt(entry, lock, run))) return;
        } finally {
          // A lock that cannot be released expires. The job's outcome stands.
          await lock?.release().catch(() => {});
        }
        [entry] = await this.#bytes.take({ prefix, gt: entry.key, holdMs: ttlMs });
      }
      if (leftMs === 0) return;
    }
  }

  /** Makes the earliest delayed job available if it is due. @returns milliseconds until it is */
  async #promote(): Promise<number> {
    const prefix = this.#tag + keyPrefix(["later"]);
    for await (const entry of this.#bytes.entries({ prefix, pageSize: 4 })) {
      const { due, id } = this.#parse(entry);
      const dueInMs = due - Date.now();
      if (dueInMs > 0) return dueInMs;
      if (await this.#move(entry, this.#key("asap", due, ...id))) return 0;
    }
    return Infinity;
  }

  /** @returns false if another worker finished the job between the take and the lock */
  async #attempt(entry: Entry<Uint8Array>, lock: Lock, run: Run<Job>): Promise<boolean> {
    if (!(await this.#bytes.has(entry.key))) return false;
    const { holdMs, tries, maxRunMs } = this.#settings;
    const { id } = this.#parse(entry);
    const [counter, dead] = [this.#key("tries", ...id), this.#key("dead", ...id)];
    // Counted in advance, so that a job that crashes its workers also runs out of tries.
    const { value: attempt } = await this.#bytes.increment(counter);
    if (attempt > tries) return this.#move(entry, dead, counter);
    try {
      const job = JSON.parse(Buffer.from(entry.value).toString("utf8")) as Job;
      await withDeadline(maxRunMs, lock.signal, (signal) => run(job, { signal, attempt }));
    } catch (error) {
      if (lock.signal.aborted) throw error; // The job may be another worker's by now.
      if (attempt < tries) await this.#move(entry, this.#laterKey(id, holdMs));
      else await this.#move(entry, dead, counter);
      throw error;
    }
    // If this worker was paused, another may have declared the job dead.
    await this.#bytes.batch([entry.key, counter, dead].map((key) => ({ type: "delete", key })));
    return true;
  }

  /** @returns false if another worker has moved or finished the job */
  async #move(entry: Entry<Uint8Array>, to: string, ...alsoDelete: string[]): Promise<boolean> {
    const deletes = [entry.key, ...alsoDelete].map((key) => ({ type: "delete" as const, key }));
    const { succeeded } = await this.#bytes.txn({
      if: [{ key: entry.key, exists: true }],
      then: [...deletes, { type: "put", key: to, value: entry.value }],
    });
    return succeeded;
  }

  #laterKey(id: KeyPart[], delayMs: number): string {
    return this.#key("later", Math.ceil(Date.now() + delayMs), ...id);
  }

  #key(...parts: KeyPart[]): string {
    return this.#tag + encodeKey(parts);
  }

  #parse({ key }: Entry<Uint8Array>): { due: number; id: KeyPart[] } {
    const [, due, ...id] = decodeKey(key.slice(this.#tag.length));
    return { due: Number(due), id };
  }
}

/** Rejects after `ms` even if `work` ignores its signal. */
async function withDeadline(
  ms: number,
  lost: AbortSignal,
  work: (signal: AbortSignal) => unknown,
): Promise<void> {
  const timeout = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const expired = new Promise((_, reject) => {
    timer = setTimeout(() => {
      const error = new Error(`the job ran for more than ${ms} ms`);
      reject(error);
      timeout.abort(error);
    }, ms).unref();
  });
  try {
    await Promise.race([expired, work(AbortSignal.any([lost, timeout.signal]))]);
  } finally {
    clearTimeout(timer);
  }
}

function checkRange(name: string, value: number, min: number, max: number): void {
  if (typeof value === "number" && value >= min && value <= max) return;
  throw new RangeError(`${name} must be a number from ${min} to ${max}, not ${value}`);
}
