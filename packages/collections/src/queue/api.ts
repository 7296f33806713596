/**
 * The public types of queues. They use only what the main entry point exports, so that its declarations
 * stay in one file.
 */

import type {
  AnyTransaction,
  CallOptions,
  RecordOptions,
  StandardSchema,
  Written,
} from "../index.js";

/** `timeoutMs` and `signal` apply only to the opening. */
export interface QueueOptions<T = unknown, W = T> extends CallOptions {
  /** Checks each job when it is added, and again before it runs. @default any JSON value */
  readonly schema?: StandardSchema<W, T> | undefined;
  /**
   * How long a job stays with a worker that has stopped responding, from 100 ms to one day. A worker
   * renews its leases, so this does not limit how long a job runs. @default 30_000
   */
  readonly leaseMs?: number | undefined;
  /**
   * The pause before each retry. A job that fails after the last pause becomes a dead letter, so `[]`
   * allows one attempt. @default [1_000, 10_000, 60_000]
   */
  readonly backoffMs?: readonly number[] | undefined;
  /**
   * With false, a job that throws is retried as if no earlier attempt had been interrupted by a crash
   * or a lost lease. It can then run up to seven more times than `backoffMs` allows. @default true
   */
  readonly countInterruptions?: boolean | undefined;
}

export interface AddOptions extends RecordOptions {
  /** The time from this call until the job is due, up to ten years. Less than 0 means 0. @default 0 */
  readonly delayMs?: number | undefined;
  /**
   * Names the job until it succeeds or becomes a dead letter. While a job with this key waits, for
   * its start or a retry, `add` adds nothing and returns the ID of that job. During an attempt, it
   * adds one successor, which waits until that job has ended.
   */
  readonly key?: string | undefined;
  /** Cancels the jobs with this `key`, if any, and adds this one with a new ID. @default false */
  readonly replace?: boolean | undefined;
}

export interface ScheduleOptions extends RecordOptions {
  /** Minute, hour, day, month and weekday, as in `"30 2 * * *"`. A field of seconds may precede them. */
  readonly cron: string;
  /** An IANA name, such as `"Europe/Berlin"`. @default "UTC" */
  readonly timeZone?: string | undefined;
}

export interface Schedule<T> {
  readonly key: string;
  /** It is `undefined` if the job does not fit this program's schema. */
  readonly job: T | undefined;
  /** The job as it is stored. */
  readonly json: string;
  readonly cron: string;
  readonly timeZone: string;
  /** The next occurrence to get a job. It is in the past if no worker has run since then. */
  readonly nextAt: Date;
}

export interface JobContext {
  /** The ID that `add` returned. It is the same in every attempt, so it can be an idempotency key. */
  readonly id: string;
  /**
   * The number of this attempt, from 1. It can exceed what `backoffMs` allows if the last attempt
   * was interrupted while other jobs ran in its process, or with `countInterruptions: false`.
   */
  readonly attempt: number;
  /** The time for which a schedule has added the job. After downtime, it is the first missed one. */
  readonly occurrence?: Date | undefined;
  /**
   * Fires when the lease is lost, so that another worker may run the job. A stop does not fire it.
   * A handler that ends early because of it must throw, as `signal.throwIfAborted()` does.
   */
  readonly signal: AbortSignal;
}

/** The attempt fails if the handler throws or rejects. Its result is ignored. */
export type JobHandler<T> = (job: T, context: JobContext) => unknown;

export interface WorkOptions {
  /** The most jobs that run at once, up to 1,000. @default 1 */
  readonly concurrency?: number | undefined;
  /** Stops the worker, which first finishes the jobs that it has claimed. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Receives each error that the worker survives. `job` is given for a failed attempt or a lost lease,
   * and not for a failed call of the store. @default a warning for the first error of each kind
   */
  readonly onError?: ((error: unknown, job?: Omit<JobContext, "signal">) => unknown) | undefined;
}

/**
 * - `due`: it waits for a worker, for its first attempt or a later one.
 * - `delayed`: it waits for the time of its first attempt.
 * - `retrying`: it waits for the end of the pause after a failed attempt.
 * - `blocked`: it waits for the end of the earlier job of its key.
 * - `running`: a worker has a lease on it.
 */
export type JobState = "due" | "delayed" | "retrying" | "blocked" | "running";

/** A job that has neither succeeded nor become a dead letter. */
export interface QueuedJob<T> {
  readonly id: string;
  readonly key: string | undefined;
  readonly state: JobState;
  /** From when a worker may take the job. For a running job, that is the end of its lease. */
  readonly dueAt: Date;
  /** How many attempts have begun. */
  readonly attempts: number;
  /** It is `undefined` if the job does not fit this program's schema. */
  readonly job: T | undefined;
  /** The job as it is stored. */
  readonly json: string;
  /** Pass it as `after` to list the jobs that follow. */
  readonly cursor: string;
}

export interface ListOptions extends CallOptions {
  /** The most items to read, at least 1. @default all */
  readonly limit?: number | undefined;
  /** Continues after a job's `cursor`, a dead letter's `id` or a schedule's `key`. */
  readonly after?: string | undefined;
}

export interface JobListOptions extends ListOptions {
  /** Lists only these jobs. Any state but `due` is searched for among the keys of all later jobs. */
  readonly state?: JobState | undefined;
  /**
   * Is called while that search skips other jobs, with their number so far and the position that it
   * has reached. Returning false ends the listing, and `cursor` then continues it.
   */
  readonly onSkip?:
    | ((search: { skipped: number; cursor: string; dueAt: Date }) => unknown)
    | undefined;
}

export interface RemoveOptions extends RecordOptions {
  /** The job's due time, as it was listed. It saves the search for a job that has not moved since. */
  readonly dueAt?: Date | undefined;
}

export interface RetryOptions extends RecordOptions {
  /**
   * Retries an outdated dead letter too, as the next job of its key. That is still refused while a
   * waiting job or a schedule has the key. @default false
   */
  readonly force?: boolean | undefined;
}

/** `timeoutMs` applies to each step. */
export interface RetryAllOptions extends RecordOptions {
  /** Is called after each step, with the numbers of dead letters retried and left so far. */
  readonly onProgress?: ((retried: number, outdated: number) => void) | undefined;
}

/** A job that has failed all its attempts. */
export interface DeadLetter<T> {
  readonly id: string;
  /** The key that its job had, if any. A retry takes it again. */
  readonly key?: string;
  /** Whether that key has been used again or cancelled, so that a retry could undo newer work. */
  readonly isOutdated?: boolean;
  /** It is `undefined` if the job does not fit this program's schema. */
  readonly job: T | undefined;
  /** The job as it is stored. */
  readonly json: string;
  /** What the last attempt threw, in at most 1,000 characters. */
  readonly error: string;
  /** How often the job was claimed, without the extra attempts that replace interrupted ones. */
  readonly attempts: number;
  readonly failedAt: Date;
}

/** The figures are read separately, so a job that moves meanwhile may be counted twice or not at all. */
export interface QueueStats {
  /** The jobs that wait for a worker, including those whose lease has expired. */
  readonly due: number;
  /** The jobs that are delayed, wait for a retry, or are running. */
  readonly delayedOrRunning: number;
  /** The number of dead letters. */
  readonly dead: number;
  /** How long the oldest due job has been due, or 0 if there is none. */
  readonly oldestWaitMs: number;
}

/**
 * Jobs that each run at least once. See docs/guide/queue.md.
 * @typeParam T a job as a handler receives it
 * @typeParam W a job as it may be added, such as a schema's input
 */
export interface Queue<T = unknown, W = T> {
  readonly name: string;

  /**
   * Stores a job and returns its ID. Within a transaction, use `in(tx).add` instead.
   * @throws TypeError if the job does not fit the schema, or would not read back
   */
  add(job: Written<W, T>, options?: AddOptions): Promise<string>;

  /** Adds and cancels jobs if and only if the transaction commits. Await each call that has a key. */
  in(tx: AnyTransaction): {
    add(
      job: Written<W, T>,
      options?: Pick<AddOptions, "delayMs" | "key" | "replace">,
    ): Promise<string>;
    cancel(key: string): Promise<boolean>;
  };

  /**
   * Runs jobs as they become due, and resolves once `signal` has fired and the running jobs have ended.
   * It waits through outages. It rejects if waiting cannot help, as when the store has been closed.
   */
  work(handler: JobHandler<T>, options?: WorkOptions): Promise<void>;

  /** Counts the jobs that are due, delayed or running. It leaves out dead letters. */
  count(options?: CallOptions): Promise<number>;

  /** Finds the job with this key. Of a job and its successor, it returns the successor. */
  get(key: string, options?: CallOptions): Promise<QueuedJob<T> | undefined>;

  /**
   * Lists the jobs, in the order of their due times. One that moves meanwhile, as when it starts, may
   * be listed twice or not at all.
   */
  jobs(options?: JobListOptions): AsyncIterableIterator<QueuedJob<T>>;

  /**
   * Deletes a job that waits. Returns false if none has this ID, or if it is running. It searches
   * the keys of the jobs, so give a `key` to a job that your program may have to cancel.
   */
  remove(id: string, options?: RemoveOptions): Promise<boolean>;

  /** Lists the dead letters, in the order in which their jobs were added. */
  deadLetters(options?: ListOptions): AsyncIterableIterator<DeadLetter<T>>;

  /**
   * Makes a dead letter due now, with its key and all its attempts. Returns false if none has this ID.
   * @throws CollectionError `COLLECTION_DUPLICATE` if the dead letter is outdated
   */
  retry(id: string, options?: RetryOptions): Promise<boolean>;

  /**
   * Retries each dead letter that is not outdated once, in several steps, and returns their number.
   * @throws CollectionError `COLLECTION_PARTLY_WRITTEN` if it fails after some were retried
   */
  retryAll(options?: RetryAllOptions): Promise<number>;

  /** Shows whether the workers keep up. It reads no values, and its time grows with the number of jobs. */
  stats(options?: CallOptions): Promise<QueueStats>;

  /** Deletes a dead letter. Returns false if none has this ID. */
  discard(id: string, options?: RecordOptions): Promise<boolean>;

  /**
   * Deletes the waiting job or the schedule that has this key, and returns whether there was one. A
   * running job finishes its attempt, and gets no further one. Jobs that a schedule has added remain.
   */
  cancel(key: string, options?: RecordOptions): Promise<boolean>;

  /**
   * Cancels only the job with this ID, and returns whether it still had the key. If it waits, it is
   * deleted. If it is running, it finishes its attempt and gets no further one.
   */
  cancelJob(key: string, id: string, options?: RecordOptions): Promise<boolean>;

  /** Cancels only the schedule with this key, and returns whether there was one. */
  cancelSchedule(key: string, options?: RecordOptions): Promise<boolean>;

  /**
   * Makes the workers add `job` at each occurrence of `cron`. It replaces the schedule with this key,
   * and keeps a missed occurrence, so a program can call it at each start.
   * @throws RangeError for a wrong expression or zone, or an expression that never occurs
   * @throws CollectionError `COLLECTION_DUPLICATE` if a waiting job has the key
   */
  schedule(key: string, job: Written<W, T>, options: ScheduleOptions): Promise<void>;

  /** Lists the schedules, in the order of their keys. */
  schedules(options?: ListOptions): AsyncIterableIterator<Schedule<T>>;
}
