/** `titan queue` shows the state and schedules of a job queue, and retries or discards its dead letters. */

import { Buffer } from "node:buffer";
import type { DeadLetter, Queue, Schedule } from "@titan/collections/queue";
import { escapeControls } from "@titan/platform";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { formatCount, formatDuration, formatTime, table } from "../output/format.js";
import { jsonLine } from "../output/json.js";
import { printable } from "../output/printable.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";

const ACTIONS = ["schedules", "stats", "dead", "retry", "discard"] as const;
type Action = (typeof ACTIONS)[number];

const PRINTERS = { schedules: printSchedules, stats: printStats, dead: printDeadLetters };

/** With this hidden option, `openQueue` writes nothing, and refuses a queue that does not exist. */
const EXISTING_QUEUE = { [Symbol.for("titan.existingQueue")]: true };

/** The characters that `dead --json` escapes in a pipe too, as it always has. */
const ALWAYS_ESCAPED = /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

const QUEUE_HELP = `
'dead' prints a line for each dead letter, with its ID, time, attempts, error and job separated by tabs.
'schedules' does so for each schedule, with its key, next time, expression, time zone and job.
Control characters are escaped as by 'titan scan'.

Examples:
  titan queue stats mails --json
  titan queue schedules reports
  titan queue dead '{shop}receipts'
  titan queue retry mails 1a2b3c4d5e6000007f3a9c01d24be856
`;

export function registerQueue(program: CliCommand): void {
  program
    .define("queue", "<action> <name> [id]", "inspect a job queue and its dead letters")
    .description(
      "Lists the schedules of a queue (schedules), counts its jobs (stats), lists its dead letters " +
        "(dead), or runs one again (retry) or deletes it (discard). Exits with 3 if the queue or the dead letter does not exist.",
    )
    .choiceArgument("<action>", "the action", ACTIONS, "queue")
    .argument("<name>", "the name of the queue, including any {tag}")
    .argument("[id]", "retry, discard: the ID of the dead letter")
    .examples(QUEUE_HELP)
    .plan(planQueue);
}

function planQueue(action: Action, name: string, id: string | undefined): Work {
  if (action !== "retry" && action !== "discard") {
    if (id !== undefined) throw new UsageError(`queue ${action} takes no ID`);
    return withQueue(name, PRINTERS[action]);
  }
  if (id === undefined) {
    throw new UsageError(`queue ${action} needs the ID of a dead letter; 'queue dead' lists them`);
  }
  return withQueue(name, async ({ call, print }, queue) => {
    const isFound = await queue[action](id, call);
    const [field, verb] = action === "retry" ? ["retried", "Retried"] : ["discarded", "Discarded"];
    const result = { queue: name, id, [field]: isFound };
    if (isFound) return print.done(`${verb} the dead letter ${id}`, result);
    await print.remark(
      `Queue '${name}' has no dead letter '${printable(Buffer.from(id))}'`,
      result,
    );
    return EXIT.notFound;
  });
}

function withQueue(name: string, use: (context: CommandContext, queue: Queue) => Ending): Work {
  return async (context) => {
    const { client, call, print } = context;
    // Other commands do not need to load this package.
    const { openQueue } = await import("@titan/collections/queue");
    let queue: Queue;
    try {
      queue = await openQueue(client, name, { ...call, ...EXISTING_QUEUE });
    } catch (error) {
      if (error instanceof TypeError) throw new UsageError(printable(Buffer.from(error.message)));
      if ((error as { code?: string }).code !== "COLLECTION_DEFINITION_CHANGED") throw error;
      const text = `Queue '${name}' not found; check its {tag} and --keyspace`;
      await print.remark(text, { queue: name, found: false });
      return EXIT.notFound;
    }
    return use(context, queue);
  };
}

async function printStats({ call, print }: CommandContext, queue: Queue): Ending {
  const stats = await queue.stats(call);
  const { due, delayedOrRunning, dead, oldestWaitMs } = stats;
  const head = ["DUE", "DELAYED OR RUNNING", "DEAD", "OLDEST WAIT"];
  const counts = [due, delayedOrRunning, dead].map((count) => formatCount(count));
  const row = [...counts, due === 0 ? "-" : formatDuration(oldestWaitMs)];
  await print.answer({ queue: queue.name, ...stats }, (colors) => table(head, [row], colors));
}

async function printSchedules({ call, print }: CommandContext, queue: Queue): Ending {
  let isEmpty = true;
  for await (const schedule of queue.schedules(call)) {
    isEmpty = false;
    const { key, nextAt, cron, timeZone, json } = schedule;
    const field = (text: string): string => printable(Buffer.from(text));
    const fields = [formatTime(nextAt.getTime()), ...[cron, timeZone, json].map(field)].join("\t");
    await print.streams.write(
      print.isJson
        ? jsonWithJob(schedule, print.streams.isTerminal)
        : print.render(({ cyan }) => `${cyan(field(key))}\t${fields}\n`),
    );
  }
  if (isEmpty) await print.hint("no schedules");
}

async function printDeadLetters({ call, print }: CommandContext, queue: Queue): Ending {
  let isEmpty = true;
  for await (const letter of queue.deadLetters(call)) {
    isEmpty = false;
    const { id, failedAt, attempts, error, json } = letter;
    const time = formatTime(failedAt.getTime());
    const texts = [error, json].map((text) => printable(Buffer.from(text)));
    const fields = [time, attempts, ...texts].join("\t");
    await print.streams.write(
      print.isJson
        ? jsonWithJob(letter, print.streams.isTerminal)
        : print.render(({ cyan }) => `${cyan(id)}\t${fields}\n`),
    );
  }
  if (isEmpty) await print.hint("no dead letters");
}

/** A job that is nested too deeply to be written as JSON is left out. Its text is still in `json`. */
function jsonWithJob(item: DeadLetter<unknown> | Schedule<unknown>, isTerminal: boolean): string {
  let line: string;
  try {
    line = jsonLine(item, isTerminal);
  } catch {
    line = jsonLine({ ...item, job: undefined }, isTerminal);
  }
  return line.replace(ALWAYS_ESCAPED, (character) => escapeControls(character));
}
