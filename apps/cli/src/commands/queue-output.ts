/** Prints the figures, jobs, schedules and dead letters of a queue. */

import { Buffer } from "node:buffer";
import type { JobListOptions, ListOptions, Queue, QueuedJob } from "@titan/collections/queue";
import { hasNotes, parseJson, storedAsTagged, toTagged } from "@titan/kv-common";
import { escapeControls } from "@titan/platform";
import { formatCount, formatDuration, formatTime, table } from "../output/format.js";
import { jsonLine } from "../output/json.js";
import { printable } from "../output/printable.js";
import type { CommandContext, Ending } from "../parse/command.js";

interface WithJob {
  readonly job?: unknown;
  readonly json: string;
}

/** The characters that `--json` escapes in a pipe too. */
const ALWAYS_ESCAPED = /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

export async function printStats({ call, print }: CommandContext, queue: Queue): Ending {
  const stats = await queue.stats(call);
  const { due, delayedOrRunning, dead, oldestWaitMs } = stats;
  const head = ["DUE", "DELAYED OR RUNNING", "DEAD", "OLDEST WAIT"];
  const counts = [due, delayedOrRunning, dead].map((count) => formatCount(count));
  const row = [...counts, due === 0 ? "-" : formatDuration(oldestWaitMs)];
  await print.answer({ queue: queue.name, ...stats }, (colors) => table(head, [row], colors));
}

export function printJobs(
  context: CommandContext,
  queue: Queue,
  { state, limit }: JobListOptions,
): Ending {
  const jobs = queue.jobs({ ...context.call, state, limit });
  return printEach(context, jobs, "no jobs", (job) => printJob(context, job));
}

export function printJob(context: CommandContext, job: QueuedJob<unknown>): Promise<void> {
  const { id, dueAt, state, attempts, key = "", json } = job;
  const fields = [
    id,
    formatTime(dueAt.getTime()),
    state,
    String(attempts),
    key,
    storedAsTagged(json),
  ];
  return printLine(context, { ...job, cursor: undefined } as WithJob, fields);
}

export function printSchedules(
  context: CommandContext,
  queue: Queue,
  { limit }: ListOptions,
): Ending {
  const schedules = queue.schedules({ ...context.call, limit });
  return printEach(context, schedules, "no schedules", (schedule) => {
    const { key, nextAt, cron, timeZone, json } = schedule;
    return printLine(context, schedule, [
      key,
      formatTime(nextAt.getTime()),
      cron,
      timeZone,
      storedAsTagged(json),
    ]);
  });
}

export function printDeadLetters(
  context: CommandContext,
  queue: Queue,
  { limit }: ListOptions,
): Ending {
  const letters = queue.deadLetters({ ...context.call, limit });
  return printEach(context, letters, "no dead letters", (letter) => {
    const { id, failedAt, attempts, error, json } = letter;
    const fields = [
      id,
      formatTime(failedAt.getTime()),
      String(attempts),
      error,
      storedAsTagged(json),
    ];
    return printLine(context, letter, fields);
  });
}

async function printEach<Item>(
  { print }: CommandContext,
  items: AsyncIterable<Item>,
  hintIfEmpty: string,
  printOne: (item: Item) => Promise<void>,
): Promise<void> {
  let isEmpty = true;
  for await (const item of items) {
    isEmpty = false;
    await printOne(item);
  }
  if (isEmpty) await print.hint(hintIfEmpty);
}

function printLine(
  { print }: CommandContext,
  item: WithJob,
  fields: readonly string[],
): Promise<void> {
  if (print.isJson) return print.streams.write(jsonWithJob(item, print.streams.isTerminal));
  const [first = "", ...rest] = fields.map((text) => printable(Buffer.from(text)));
  return print.streams.write(print.render(({ cyan }) => `${cyan(first)}\t${rest.join("\t")}\n`));
}

/** A job that is nested too deeply to be written as JSON is left out. Its text is still in `json`. */
function jsonWithJob(item: WithJob, isTerminal: boolean): string {
  let line: string;
  try {
    // Without Temporal, the queue cannot read a job that has one of its values.
    const job = hasNotes(item.json) ? parseJson(item.json) : item.job;
    line = jsonLine({ ...item, job: toTagged(job) }, isTerminal);
  } catch {
    line = jsonLine({ ...item, job: undefined }, isTerminal);
  }
  return line.replace(ALWAYS_ESCAPED, (character) => escapeControls(character));
}
