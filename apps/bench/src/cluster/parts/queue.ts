/**
 * The rate and CPU time of jobs in a long backlog, and the delay until an idle worker starts a new
 * job: embedded, on one node, and in pg-boss on one PostgreSQL.
 */

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValueStore } from "@titan/client";
import { importFrom } from "../../checkout.js";
import { fixed, median, type Row, table } from "../../figures.js";
import { repeat } from "../../load.js";
import { type Rate, warmUp } from "../../warm-up.js";
import { loadClient } from "../servers/npm-clients.js";
import { hasPostgres, startPostgres } from "../servers/postgresql.js";
import { cpuMicros, cpuMicrosWithChildren } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Figures, Part, Stage } from "../stage.js";

const ENTRY = "packages/collections/dist/queue/index.js";
const PEER = "pg-boss";
const NAME = "mails";
const IDLE_NAME = "alerts";
/** The pause before each job lets the worker finish the previous one, and wait again. */
const DELAY = { jobs: 20, pauseMs: 50, timeoutMs: 60_000 };
const WORKERS = 8;
const BACKLOG = 100_000;
const JOBS_PER_SECOND = 2_000;
const BATCH = Array.from({ length: 1_000 }, (_, order) => ({ to: "ada@example.com", order }));
/**
 * Each row has its title, then the entry of `ways` to use for Titan and for pg-boss. In the first
 * two rows, both stores complete jobs one by one.
 */
const ROWS = [
  ["`concurrency: 8`; eight workers of pg-boss", "together", "separate"],
  ["Eight calls of `work`; eight workers of pg-boss", "separate", "separate"],
  ["`concurrency: 8`; batches of eight in pg-boss", "together", "together"],
] as const;

interface IdleWorker {
  addJob(): Promise<unknown>;
  stop(): Promise<unknown>;
}

interface Subject {
  readonly name: string;
  addBatch(): Promise<unknown>;
  /**
   * The ways to process jobs, by name. Each runs at least `jobs` jobs, and returns how many it ran.
   */
  readonly ways: Readonly<Record<string, (jobs: number) => Promise<number>>>;
  /** Starts a worker on a second queue, which is empty. */
  startIdleWorker(onJob: () => void): Promise<IdleWorker>;
  afterFill?(): Promise<unknown>;
  serverMicros(): number;
}

interface Boss {
  on(event: "error", listener: (error: unknown) => void): unknown;
  start(): Promise<unknown>;
  stop(options: object): Promise<unknown>;
  createQueue(name: string, options?: object): Promise<unknown>;
  send(name: string, job: object): Promise<unknown>;
  work(name: string, handler: () => Promise<void>): Promise<unknown>;
  offWork(name: string): Promise<unknown>;
  insert(name: string, jobs: object[]): Promise<unknown>;
  fetch(name: string, options: object): Promise<{ id: string }[]>;
  complete(name: string, ids: string[]): Promise<unknown>;
}

async function titanSubject(
  stage: Stage,
  name: string,
  db: KeyValueStore<Uint8Array>,
  pids: readonly number[],
): Promise<Subject> {
  const { openQueue } = await importFrom(stage.settings.checkout, ENTRY);
  const queue = await openQueue(db, NAME);
  const work = async (jobs: number, concurrency: number): Promise<number> => {
    const stop = new AbortController();
    let done = 0;
    const handler = (): void => {
      if (++done === jobs) stop.abort();
    };
    const start = (): Promise<void> => queue.work(handler, { concurrency, signal: stop.signal });
    await Promise.all(Array.from({ length: WORKERS / concurrency }, start));
    return done;
  };
  return {
    name,
    addBatch: () =>
      db.transaction((tx) => Promise.all(BATCH.map((job) => queue.in(tx).add(job))), {
        timeoutMs: 120_000,
      }),
    ways: { separate: (jobs) => work(jobs, 1), together: (jobs) => work(jobs, WORKERS) },
    async startIdleWorker(onJob) {
      const idle = await openQueue(db, IDLE_NAME);
      const stop = new AbortController();
      const working = idle.work(onJob, { signal: stop.signal });
      return {
        addJob: () => idle.add({}),
        stop() {
          stop.abort();
          return working;
        },
      };
    },
    serverMicros: () => cpuMicros(pids),
  };
}

/**
 * Starts pg-boss. Its own workers pause between polls, so the benchmark fetches and completes jobs
 * in its own loops.
 */
async function startPeer(stage: Stage): Promise<Subject[]> {
  if (!hasPostgres()) return [];
  const { pool, target, pids } = await startPostgres(stage, 1, []);
  const { PgBoss } = loadClient(PEER) as { PgBoss: new (options: object) => Boss };
  const boss = new PgBoss({
    ...target,
    schedule: false,
    supervise: false,
    idleTimeoutMillis: 0,
    useListenNotify: true,
  });
  boss.on("error", console.error);
  await boss.start();
  stage.use({ close: () => boss.stop({ graceful: false }) });
  await boss.createQueue(NAME);
  await boss.createQueue(IDLE_NAME, { notify: true });
  const work = async (jobs: number, batchSize: number): Promise<number> => {
    const calls = Math.ceil(jobs / batchSize);
    const runBatch = async (): Promise<void> => {
      const ids = (await boss.fetch(NAME, { batchSize })).map(({ id }) => id);
      assert.equal(ids.length, batchSize);
      await boss.complete(NAME, ids);
    };
    await repeat(runBatch, WORKERS / batchSize, calls);
    return calls * batchSize;
  };
  const batch = BATCH.map((data) => ({ data }));
  return [
    {
      name: PEER,
      addBatch: () => boss.insert(NAME, batch),
      afterFill: () => pool.query("VACUUM ANALYZE"),
      ways: { separate: (jobs) => work(jobs, 1), together: (jobs) => work(jobs, WORKERS) },
      async startIdleWorker(onJob) {
        await boss.work(IDLE_NAME, async () => onJob());
        return { addJob: () => boss.send(IDLE_NAME, {}), stop: () => boss.offWork(IDLE_NAME) };
      },
      serverMicros: () => cpuMicrosWithChildren(pids),
    },
  ];
}

async function measureBacklog(
  subject: Subject,
  work: () => Promise<number>,
): Promise<Figures & Rate> {
  const [serverBefore, ownBefore] = [subject.serverMicros(), process.cpuUsage()];
  const startedAt = performance.now();
  const jobs = await work();
  const opsPerSecond = (1_000 * jobs) / (performance.now() - startedAt);
  const { user, system } = process.cpuUsage(ownBefore);
  return {
    opsPerSecond,
    cpuMicros: (user + system + subject.serverMicros() - serverBefore) / jobs,
  };
}

/** The median time from the call that adds a job until the start of its handler. */
async function measureDelay(subject: Subject): Promise<Figures> {
  const starts = new EventEmitter();
  const worker = await subject.startIdleWorker(() => void starts.emit("job", performance.now()));
  const delays: number[] = [];
  while (delays.length < DELAY.jobs) {
    await sleep(DELAY.pauseMs);
    const started = once(starts, "job", { signal: AbortSignal.timeout(DELAY.timeoutMs) });
    const addedAt = performance.now();
    const [[startedAt]] = await Promise.all([started, worker.addJob()]);
    delays.push(startedAt - addedAt);
  }
  await worker.stop();
  return { ms: median(delays) };
}

/**
 * Builds the result tables. "Titan's lead" is above 1 if Titan is better, so for times it is the
 * peer's figure divided by Titan's.
 */
function tablesOf(stage: Stage, names: readonly string[]): string {
  const rowOf = (field: string, [title, way, peerWay]: readonly [string, string, string]): Row => {
    const labels = names.map((name) => `${name}, ${way}`);
    const peer = `${PEER}, ${peerWay}`;
    const figures = [...labels, peer].map((label) => stage.median(label, field));
    const leads = labels.map((label) =>
      field === "opsPerSecond" ? stage.ratio(label, peer) : stage.ratio(peer, label, field),
    );
    return [title, ...figures.map((figure) => fixed(figure, field === "ms" ? 1 : 0)), ...leads];
  };
  const columns = [...names, PEER, ...names.map((name) => `Titan's lead, ${name.toLowerCase()}`)];
  const rates = ROWS.map((row) => rowOf("opsPerSecond", row));
  const costs = ROWS.map((row) => rowOf("cpuMicros", row));
  const delay = rowOf("ms", ["One idle worker; pg-boss with `LISTEN`", "idle", "idle"]);
  return [
    table(["Jobs per second", ...columns], rates),
    table(["CPU µs a job, program and server", ...columns], costs),
    table(["Median ms from adding a job until it starts", ...columns], [delay]),
  ].join("\n\n");
}

export const queue: Part = async (stage) => {
  const { checkout, checkouts, directory, ms, rounds, wantsPeers } = stage.settings;
  if (!checkouts.every((one) => existsSync(join(one, ENTRY)))) {
    console.error("skipping the queue, which one checkout lacks");
    return "";
  }
  const { Bitcask } = await importFrom(checkout, "packages/bitcask/dist/index.js");
  const store = stage.use(await Bitcask.open(join(directory, "store"), { values: "bytes" }));
  const node = await Titan.start(stage, [], 1);
  const own = [
    await titanSubject(stage, "Embedded", store, []),
    await titanSubject(stage, "One node", await node.connect(), node.pids),
  ];
  const jobs = Math.ceil((JOBS_PER_SECOND * ms) / 1_000);
  const cells: Cell[] = [];
  for (const subject of [...own, ...(wantsPeers ? await startPeer(stage) : [])]) {
    const ways = Object.entries(subject.ways);
    const add = (count: number) =>
      repeat(() => subject.addBatch(), 1, Math.ceil(count / BATCH.length));
    // The whole backlog remains after the warm-up and all rounds.
    await add(BACKLOG + rounds * ways.length * (jobs + WORKERS));
    await subject.afterFill?.();
    for (const [way, work] of ways) {
      const sample = () => measureBacklog(subject, () => work(jobs));
      await warmUp(() => add(jobs).then(sample));
      cells.push([`${subject.name}, ${way}`, sample]);
    }
    await subject.afterFill?.();
    cells.push([`${subject.name}, idle`, () => measureDelay(subject)]);
  }
  await stage.interleave(cells);
  const names = own.map(({ name }) => name);
  return tablesOf(stage, names);
};
