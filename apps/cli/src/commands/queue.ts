/** `titan queue` shows the jobs, schedules and dead letters of a queue, and cancels or retries them. */

import { Buffer } from "node:buffer";
import type { JobState, Queue } from "@titan/collections/queue";
import { findOwners } from "@titan/kv-common/import";
import type { Command } from "commander";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { formatCount } from "../output/format.js";
import { printable } from "../output/printable.js";
import { PROGRESS_INTERVAL_MS } from "../output/progress.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import {
  type Access,
  keyReaderOf,
  type StoreFlags,
  withDatabase,
  withStoreOptions,
} from "./database.js";
import {
  printDeadLetters,
  printJob,
  printJobs,
  printSchedules,
  printStats,
} from "./queue-output.js";

interface QueueFlags extends StoreFlags {
  readonly state?: JobState;
  readonly limit?: number;
  readonly all?: boolean;
  readonly force?: boolean;
  readonly id?: string;
  readonly schedule?: boolean;
}

interface Request extends QueueFlags {
  /** The key or ID, or "" if the action takes none. */
  readonly target: string;
}

interface Action {
  readonly access: Access;
  /** What the argument after the queue's name is, and how to find it. */
  readonly target?: string;
  readonly flags?: readonly (keyof QueueFlags)[];
  readonly run: (context: CommandContext, queue: Queue, request: Request) => Ending;
}

const DEAD_LETTER = "the ID of a dead letter; 'queue dead' lists them";
const ACTIONS = {
  stats: { access: "read", run: printStats },
  jobs: { access: "read", flags: ["state", "limit"], run: printJobs },
  get: { access: "read", target: "the key of a job", run: getJob },
  cancel: {
    access: "write",
    target: "the key of a job or a schedule",
    flags: ["id", "schedule"],
    run: cancel,
  },
  remove: { access: "write", target: "the ID of a job; 'queue jobs' lists them", run: remove },
  schedules: { access: "read", flags: ["limit"], run: printSchedules },
  dead: { access: "read", flags: ["limit"], run: printDeadLetters },
  retry: { access: "write", target: DEAD_LETTER, flags: ["all", "force"], run: retry },
  discard: { access: "write", target: DEAD_LETTER, run: discard },
} satisfies Record<string, Action>;
type ActionName = keyof typeof ACTIONS | "list";

const STATES: readonly JobState[] = ["due", "delayed", "retrying", "blocked", "running"];

/** With this hidden option, `openQueue` writes nothing, and refuses a queue that does not exist. */
const EXISTING_QUEUE = { [Symbol.for("titan.existingQueue")]: true };

const QUEUE_HELP = `
Actions:
  list              print the name of each queue
  stats NAME        count the jobs and dead letters
  jobs NAME         print each job's ID, due time, state, attempts, key and contents
  get NAME KEY      print the job with this key
  cancel NAME KEY   cancel the job or the schedule with this key; a running attempt is the last
  remove NAME ID    delete a job that is not running
  schedules NAME    print each schedule's key, next time, expression, time zone and job
  dead NAME         print each dead letter's ID, time, attempts, error and job
  retry NAME ID     run a dead letter again, or all of them with --all
  discard NAME ID   delete a dead letter

A dead letter is outdated once its key has been used again or cancelled. Only --force retries it.
Fields are separated by tabs. Control characters are escaped as by 'titan scan'.

Examples:
  titan queue stats mails --json
  titan queue jobs mails --state retrying --limit 20
  titan queue cancel reminders trial:ada --store ./data
  titan queue dead '{shop}receipts'
  titan queue retry mails --all
`;

export function registerQueue(program: CliCommand): void {
  const command = program
    .define("queue", "<action> [name] [key|id]", "inspect and repair a job queue")
    .description(
      "Shows the jobs, schedules and dead letters of a queue, and cancels or retries them. " +
        "Exits with 3 if the queue, job or dead letter does not exist, or if the job to delete is running.",
    )
    .choiceArgument("<action>", "the action", ["list", ...Object.keys(ACTIONS)], "queue")
    .argument("[name]", "the name of the queue, including any {tag}")
    .argument("[key|id]", "get, cancel: a key; remove, retry, discard: an ID")
    .choiceOption("--state <state>", "jobs: only those in this state", STATES)
    .countOption("-n, --limit <count>", "jobs, schedules, dead: stop after this many")
    .option("--id <id>", "cancel: only this job, if it still has the key")
    .option("--schedule", "cancel: only a schedule")
    .option("--all", "retry: every dead letter that is not outdated")
    .option("--force", "retry: even if the dead letter is outdated");
  withStoreOptions(command).examples(QUEUE_HELP).plan(planQueue);
}

/** Whether a parsed `titan queue` reads or writes any number of keys. */
export function isBulkQueueAction(command: Command): boolean {
  const isListing = ["list", "stats", "jobs", "remove", "dead"].includes(command.args[0] ?? "");
  return isListing || command.getOptionValue("all") === true;
}

function planQueue(
  actionName: ActionName,
  name: string | undefined,
  target: string | undefined,
  flags: QueueFlags,
): Work {
  const action: Action | undefined = actionName === "list" ? undefined : ACTIONS[actionName];
  const refusal = (problem: string): UsageError => new UsageError(`queue ${actionName} ${problem}`);
  for (const flag of ["state", "limit", "all", "force", "id", "schedule"] as const) {
    if (flags[flag] !== undefined && !action?.flags?.includes(flag))
      throw refusal(`takes no --${flag}`);
  }
  if (flags.all && flags.force) throw refusal("takes --force only with the ID of a dead letter");
  if (flags.schedule && flags.id !== undefined) throw refusal("takes --id or --schedule, not both");
  if (action === undefined) {
    if (name !== undefined) throw refusal("takes no name; 'queue jobs' lists the jobs of a queue");
    return (context) => listQueues(context, flags);
  }
  if (name === undefined) throw refusal("needs the name of a queue; 'queue list' lists them");
  const wanted = flags.all === true ? undefined : action.target;
  if (wanted === undefined && target !== undefined) {
    throw refusal(flags.all === true ? "takes an ID or --all, not both" : "takes no ID or key");
  }
  if (wanted !== undefined && target === undefined) throw refusal(`needs ${wanted}`);
  return (context) => runAction(context, action, name, { ...flags, target: target ?? "" });
}

function runAction(
  context: CommandContext,
  action: Action,
  name: string,
  request: Request,
): Ending {
  return withDatabase(context, request, action.access, async (db) => {
    const { call, print } = context;
    // Other commands do not need to load this package.
    const { openQueue } = await import("@titan/collections/queue");
    let queue: Queue;
    try {
      queue = await openQueue(db, name, { ...call, ...EXISTING_QUEUE });
    } catch (error) {
      if (error instanceof TypeError) throw new UsageError(printable(Buffer.from(error.message)));
      if ((error as { code?: string }).code !== "COLLECTION_DEFINITION_CHANGED") throw error;
      const place = request.store === undefined ? "--keyspace" : "--store";
      const text = `Queue '${name}' not found; check its {tag} and ${place}`;
      await print.remark(text, { queue: name, found: false });
      return EXIT.notFound;
    }
    return action.run(context, queue, request);
  });
}

function listQueues(context: CommandContext, flags: StoreFlags): Ending {
  return withDatabase(context, flags, "read", async (db) => {
    const { owners } = await findOwners(keyReaderOf(db, context), {});
    const queues = owners.filter(({ kind }) => kind === "queue");
    for (const { name } of queues) await context.print.answer({ queue: name }, () => `${name}\n`);
    if (queues.length === 0) await context.print.hint("no queues");
  });
}

async function getJob(context: CommandContext, queue: Queue, { target: key }: Request): Ending {
  const job = await queue.get(key, context.call);
  if (job !== undefined) return printJob(context, job);
  return notFound(context, queue, `job with the key ${quoted(key)}`, { key, found: false });
}

async function cancel(context: CommandContext, queue: Queue, request: Request): Ending {
  const { target: key, id, schedule } = request;
  if (id === undefined && schedule !== true) return cancelKey(context, queue, key);
  const { call, print } = context;
  const cancelled = await (id === undefined
    ? queue.cancelSchedule(key, call)
    : queue.cancelJob(key, id, call));
  const subject = `${id === undefined ? "schedule" : `job ${quoted(id)}`} with the key ${quoted(key)}`;
  if (!cancelled) return notFound(context, queue, subject, { key, id, cancelled });
  const rest = id === undefined ? "" : "; no further attempt starts";
  await print.done(`Cancelled the ${subject}${rest}`, { queue: queue.name, key, id, cancelled });
}

async function cancelKey(context: CommandContext, queue: Queue, key: string): Ending {
  const { call, print } = context;
  const cancelled = await queue.cancel(key, call);
  // `cancel` does not report a running job. One that is found now may have been added since.
  const job = await queue.get(key, call);
  const running = job?.state === "running" && (await queue.cancelJob(key, job.id, call));
  const result = { key, cancelled, running };
  if (!cancelled && !running) {
    return notFound(context, queue, `job or schedule with the key ${quoted(key)}`, result);
  }
  const rest = running ? "; its running attempt continues, and is the last" : "";
  await print.done(`Cancelled ${quoted(key)}${rest}`, { queue: queue.name, ...result });
}

async function remove(context: CommandContext, queue: Queue, { target: id }: Request): Ending {
  const removed = await queue.remove(id, context.call);
  if (!removed) return notFound(context, queue, `waiting job ${quoted(id)}`, { id, removed });
  await context.print.done(`Removed the job ${id}`, { queue: queue.name, id, removed });
}

async function retry(context: CommandContext, queue: Queue, request: Request): Ending {
  const { target: id, all, force } = request;
  if (all === true) return retryAll(context, queue);
  const retried = await queue.retry(id, { ...context.call, force });
  if (!retried) return notFound(context, queue, `dead letter ${quoted(id)}`, { id, retried });
  await context.print.done(`Retried the dead letter ${id}`, { queue: queue.name, id, retried });
}

async function retryAll({ call, ports, print }: CommandContext, queue: Queue): Ending {
  const text = (count: number): string =>
    `Retried ${formatCount(count)} dead ${count === 1 ? "letter" : "letters"}`;
  let shownAtMs = ports.clock.monotonicMs();
  let outdated = 0;
  const onProgress = (count: number, left: number): void => {
    outdated = left;
    if (ports.clock.monotonicMs() - shownAtMs < PROGRESS_INTERVAL_MS) return;
    shownAtMs = ports.clock.monotonicMs();
    void print.status(text(count));
  };
  const count = await queue.retryAll({ ...call, onProgress }).finally(() => print.status(""));
  const rest = outdated === 0 ? "" : `, and left ${formatCount(outdated)} outdated`;
  await print.done(text(count) + rest, { queue: queue.name, count, outdated });
}

async function discard(context: CommandContext, queue: Queue, { target: id }: Request): Ending {
  const discarded = await queue.discard(id, context.call);
  if (!discarded) return notFound(context, queue, `dead letter ${quoted(id)}`, { id, discarded });
  await context.print.done(`Discarded the dead letter ${id}`, { queue: queue.name, id, discarded });
}

async function notFound(
  { print }: CommandContext,
  { name }: Queue,
  what: string,
  json: object,
): Ending {
  await print.remark(`Queue '${name}' has no ${what}`, { queue: name, ...json });
  return EXIT.notFound;
}

function quoted(text: string): string {
  return `'${printable(Buffer.from(text))}'`;
}
