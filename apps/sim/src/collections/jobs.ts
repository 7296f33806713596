/**
 * Clients add jobs to one queue, and work on it. A transaction stores a *receipt* with each job, on
 * any shard. The receipts show which jobs were committed, even where no caller knows the outcome.
 * Other receipts show which keyed jobs were cancelled or replaced.
 */
import type { CallOptions, TitanClient } from "@titan/client";
import type { DeadLetter, JobContext, Queue } from "@titan/collections/queue";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { scanAll } from "../workloads/workload.js";
import { Refusal } from "./actions.js";
import { BackgroundTask, waitUntil } from "./background-task.js";
import { CANCELLED, KeyCalls, Overlaps } from "./job-keys.js";
import { SERIES, Series } from "./series.js";

/**
 * The queue stores only a job's name. This record holds its handler's behaviour and its progress.
 */
interface Job {
  readonly name: string;
  readonly key: string | undefined;
  /** The handler throws in the attempts up to this number. */
  readonly failures: number;
  readonly durationMs: number;
  readonly hasReceipt: boolean;
  readonly attempts: Set<number>;
  /** The outcome of the call that added it. */
  outcome: "ok" | "not-applied" | "unknown";
  hasSucceeded: boolean;
}

const RECEIPTS = "receipt/";
const KEYS = ["ada", "ada", "grace"];
/** Transactions conflict on this key, so that some callbacks run again. */
const LATEST_JOB = "latest job";
/** Many faults outlast this lease. */
const SETTINGS = { leaseMs: 1_500, backoffMs: [200] };
/** A job of this length renews its lease. */
const LONG_JOB_MS = 700;
/** The hidden property of a client through which a queue reads the time. */
const ORIGIN = Symbol.for("titan.origin");
const WORKERS = 2;
const MAX_CALLS_IN_ATTEMPTS = 6;
const CLOCK_JUMPS_MS = [-3_600_000, -5_000, 5_000, 3_600_000];
/** No fault sets a clock this far ahead. */
const AFTER_ALL_CLOCKS_MS = 11 * 365 * 86_400_000;

export class Jobs {
  readonly series: Series = new Series((sdk, options) => this.#open(sdk, options));
  readonly #cluster: SimCluster;
  readonly #jobs = new Map<string, Job>();
  readonly #queues = new Map<TitanClient, Queue<string>>();
  readonly #workers: BackgroundTask<Queue<string>>[];
  readonly #overlaps: Overlaps;
  #callsInAttempts = 0;
  /** The client whose queue follows its own clock, which is set far ahead to empty the queue. */
  #hurried: SimClient | undefined;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#overlaps = new Overlaps(cluster);
    this.#workers = cluster.clients.slice(0, WORKERS).map((client) => this.#startWorker(client));
  }

  async add(client: SimClient): Promise<void> {
    const { random } = client;
    const kind = random.pick(["directly", "and commit", "and commit", "and commit", "and throw"]);
    const delayMs = random.pick([0, 0, 0, 1_000]);
    let job: Job | undefined;
    const result = await client.call(`add a job ${kind}`, async (sdk, options) => {
      const queue = await this.#open(sdk, options);
      if (kind === "directly") {
        job = this.#newJob(client, false);
        await queue.add(job.name, { ...options, delayMs });
        return;
      }
      try {
        await sdk.transaction(async (tx) => {
          // Only the last run of a callback may commit.
          if (job) job.outcome = "not-applied";
          job = this.#newJob(client, true);
          const { name } = job;
          await queue.in(tx).add(name, { delayMs });
          tx.put(RECEIPTS + name, (await tx.get(LATEST_JOB)) ?? "");
          tx.put(LATEST_JOB, name);
          if (kind === "and throw") throw new Refusal();
        }, options);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
      }
    });
    if (job) job.outcome = kind === "and throw" ? "not-applied" : result.outcome;
  }

  /** Adds, replaces or cancels the job with a key, often at about the time of an attempt. */
  async useKey(client: SimClient): Promise<void> {
    const { random } = client;
    const key = random.pick(KEYS);
    const kind = random.pick(["add", "add", "replace", "replace", "cancel"]);
    const delayMs = random.pick([0, 0, 100, 1_000, 3_000]);
    await this.#changeKey(client, key, kind, delayMs);
  }

  async #changeKey(client: SimClient, key: string, kind: string, delayMs: number): Promise<void> {
    let job: Job | undefined;
    const result = await client.call(`${kind} the job of ${key}`, async (sdk, options) => {
      const opened = await this.#open(sdk, options);
      await sdk.transaction(async (tx) => {
        if (job) job.outcome = "not-applied";
        job = undefined;
        const calls = new KeyCalls(tx, opened, key);
        if (kind === "cancel") return calls.cancel();
        const added = this.#newJob(client, true, key);
        added.outcome = "not-applied";
        if (!(await calls.add(added.name, delayMs, kind === "replace"))) return;
        tx.put(RECEIPTS + added.name, "");
        added.outcome = "unknown";
        job = added;
      }, options);
    });
    if (job) job.outcome = result.outcome;
  }

  /** A queue must withstand a wrong clock of its client, which the general faults rarely set. */
  jumpClock({ name, random, process }: SimClient): void {
    const offsetMs = random.pick(CLOCK_JUMPS_MS);
    this.#cluster.world.note(name, `has its clock set to an offset of ${offsetMs} ms`);
    this.#cluster.time.setWallClock(process.machine, offsetMs);
    this.#cluster.count("collections: jumps of a client's clock");
  }

  async check(checker: SimClient): Promise<void> {
    await this.#drain(checker);
    const receipts = new Map(
      await checker.retryUntilOk("read receipts", (sdk) => scanAll(sdk, RECEIPTS)),
    );
    const letters = await checker.retryUntilOk("list dead letters", async (sdk) => {
      const found: DeadLetter<string>[] = [];
      for await (const letter of (await this.#open(sdk)).deadLetters()) found.push(letter);
      return found;
    });
    for (const job of this.#jobs.values()) {
      const letter = letters.find((one) => one.job === job.name);
      const begun = receipts.get(CANCELLED + job.name);
      if (begun !== undefined) this.#checkCancelled(job, Number(begun), letter);
      else this.#checkJob(job, receipts.has(RECEIPTS + job.name), letter);
    }
    const prefix = `${this.#cluster.scenario.collections?.[0]}~queue`;
    const entries = await checker.retryUntilOk("read the queue", (sdk) => scanAll(sdk, prefix));
    const ids = new Set(letters.map(({ id }) => id));
    const isOfLetter = (key: string, value: string): boolean =>
      ids.has(key.includes("#dead!last#") ? value : (key.split("#dead!key#")[1] ?? ""));
    const left = entries.find(
      ([key, value]) => !/#(format|dead#.*)$/.test(key) && !isOfLetter(key, value),
    );
    if (left !== undefined) checker.fail("nothing is left behind", `${left[0]} remains`);
  }

  /** @param begun how many attempts the job had begun when it was cancelled */
  #checkCancelled(
    { name, attempts }: Job,
    begun: number,
    letter: DeadLetter<string> | undefined,
  ): void {
    this.#cluster.count("collections: jobs that were cancelled");
    if (begun > 0) this.#cluster.count("collections: jobs that were cancelled after their start");
    if (Math.max(0, ...attempts) <= begun && letter === undefined) return;
    const problem = `the job ${name} went on after ${begun} attempts`;
    this.#cluster.world.fail("no cancelled job starts", problem);
  }

  #checkJob(job: Job, isReceiptStored: boolean, letter: DeadLetter<string> | undefined): void {
    const cluster = this.#cluster;
    const fail = (rule: string, problem: string): void =>
      cluster.world.fail(rule, `the job ${job.name} (outcome: ${job.outcome}) ${problem}`);
    const wasTaken = job.attempts.size > 0 || letter !== undefined;
    if (job.outcome === "not-applied" || (job.hasReceipt && !isReceiptStored)) {
      if (wasTaken) fail("only committed jobs run", "reached a worker without being committed");
      cluster.count("collections: jobs that were not applied");
    }
    const isCommitted = job.outcome === "ok" || isReceiptStored || wasTaken;
    if (isCommitted && !job.hasSucceeded && letter === undefined)
      fail("no job is lost", "has neither succeeded nor become a dead letter");
    if (job.hasSucceeded) cluster.count("collections: jobs that succeeded");
    if (job.outcome === "unknown") cluster.count("collections: jobs with an unknown outcome");
    if (letter === undefined) return;

    const { attempts, error } = letter;
    const hasCause = error === `Error: ${job.name} has failed` || error.includes("did not finish");
    if (!hasCause || attempts <= SETTINGS.backoffMs.length)
      fail("true attempts", `became a dead letter after ${attempts} attempts, with "${error}"`);
    cluster.count("collections: dead letters");
  }

  /**
   * Waits for the queue to empty. An extra worker starts only if the existing ones cannot empty it.
   */
  async #drain(checker: SimClient): Promise<void> {
    const areClocksSound = this.#areClocksSound();
    const hasTimelyWorker = areClocksSound && this.#workers.some(({ isRunning }) => isRunning);
    await this.series.end(checker, hasTimelyWorker);
    if (!areClocksSound) {
      this.#hurried = checker;
      checker.process.machine.wallOffsetMs = AFTER_ALL_CLOCKS_MS;
    }
    if (!hasTimelyWorker) this.#workers.push(this.#startWorker(checker));
    const count = (): Promise<number> =>
      checker.retryUntilOk("count jobs", async (sdk) => (await this.#open(sdk)).count());
    if (!(await waitUntil(checker, async () => (await count()) === 0, LONG_JOB_MS)))
      checker.fail("no job is lost", `${await count()} jobs stay in the queue`);
    await Promise.all(this.#workers.map((worker) => worker.stop(checker)));
    checker.process.machine.wallOffsetMs = 0;
  }

  /** A queue withstands wrong clocks of clients, if the nodes tell their time and have it right. */
  #areClocksSound(): boolean {
    const { clients, nodes, scenario, time } = this.#cluster;
    if (!clients.some(({ process }) => time.wasSet(process.machine))) return true;
    return !scenario.isUpgrade && !nodes.some(({ machine }) => time.wasSet(machine));
  }

  #newJob(client: SimClient, hasReceipt: boolean, key?: string): Job {
    const job: Job = {
      name: client.unique(),
      key,
      failures: client.random.pick([0, 0, key === undefined ? 0 : 1, 1, Infinity]),
      durationMs: client.random.pick([0, key === undefined ? 0 : LONG_JOB_MS, LONG_JOB_MS]),
      hasReceipt,
      attempts: new Set(),
      outcome: "unknown",
      hasSucceeded: false,
    };
    this.#jobs.set(job.name, job);
    this.#cluster.world.note(client.name, `adds the job ${job.name}`);
    return job;
  }

  #startWorker(client: SimClient): BackgroundTask<Queue<string>> {
    return new BackgroundTask(client, "the worker", {
      open: (sdk, options) =>
        this.#open(client === this.#hurried ? withOwnClock(sdk) : sdk, options),
      run: (queue, signal) =>
        queue.work((name, context) => this.#handle(client, name, context), {
          concurrency: client.random.pick([1, 3, 3]),
          signal,
          onError: (error) => this.#cluster.world.note(client.name, "the worker reports", error),
        }),
    });
  }

  async #handle(client: SimClient, name: string, context: JobContext): Promise<void> {
    if (name === SERIES) return this.series.handle(client, context);
    const { attempt, signal } = context;
    const job = this.#jobs.get(name);
    if (job === undefined) return client.fail("only committed jobs run", `nobody added ${name}`);
    const text = `attempt ${attempt} of the job ${name}`;
    this.#cluster.world.note(client.name, `runs ${text}`);
    if (job.attempts.has(attempt)) client.fail("true attempts", `${text} runs twice`);
    job.attempts.add(attempt);
    const { key } = job;
    const end = key && this.#overlaps.start(key, name, this.#areClocksSound());
    // Few calls of the other clients happen to fall into an attempt.
    if (key !== undefined && this.#callsInAttempts++ < MAX_CALLS_IN_ATTEMPTS) {
      await this.#changeKey(client, key, client.random.pick(["add", "replace", "cancel"]), 0);
    }
    await client.sleep(job.durationMs);
    if (end) end();
    if (signal.aborted) this.#cluster.count("collections: jobs that lost their lease");
    // Some handlers ignore their signal, and succeed late.
    if (attempt <= job.failures || (signal.aborted && client.random.chance(0.7)))
      throw new Error(`${name} has failed`);
    job.hasSucceeded = true;
  }

  async #open(sdk: TitanClient, options: CallOptions = {}): Promise<Queue<string>> {
    const { libraries, scenario } = this.#cluster;
    // The queue takes a collection's name, so that it shares the collection's hash tag, if any.
    const name = scenario.collections?.[0] as string;
    const queue =
      this.#queues.get(sdk) ??
      (await libraries.openQueue<string>(sdk, name, { ...SETTINGS, ...options }));
    this.#queues.set(sdk, queue);
    return queue;
  }
}

/** Returns a client on which a queue cannot read the cluster's time. */
function withOwnClock(sdk: TitanClient): TitanClient {
  const view = (options: object): object => {
    const viewed = sdk.view(options);
    const origin = { ...Reflect.get(viewed, ORIGIN), readClocks: undefined };
    return Object.create(viewed, { [ORIGIN]: { value: origin } });
  };
  return Object.create(sdk, { view: { value: view } });
}
