/** The console's calls on jobs, schedules and dead letters. */

import type { Queue, QueuedJob } from "@titan/collections/queue";
import { z } from "zod";
import { withClient } from "./gateway-client.js";
import { count, OF_OWNER, PAGE_ROWS, type Route, type Routes, route } from "./route.js";
import type { JobRow, JobText, OfOwner, Page, QueueApi } from "./stored-api.js";

/** With this option, opening writes nothing and needs an existing queue. */
const EXISTING_QUEUE = { [Symbol.for("titan.existingQueue")]: true };
const MAX_JOB_LENGTH = 16_384;
const RETRY_BATCH = 100;

const id = z.string();
const cursor = z.string().optional();
const state = z.enum(["due", "delayed", "retrying", "blocked", "running"]).optional();

function onQueue<Shape extends z.ZodRawShape, Response>(
  shape: Shape,
  serve: (queue: Queue, request: z.output<z.ZodObject<Shape>>) => Promise<Response>,
): Route<Response> {
  return route({ ...shape, ...OF_OWNER }, (request, gateway) => {
    const { keyspace, name } = request as OfOwner;
    return withClient(gateway, keyspace, async (client) => {
      const { openQueue } = await import("@titan/collections/queue");
      return serve(await openQueue(client, name, EXISTING_QUEUE), request as never);
    });
  });
}

export const QUEUE_ROUTES: Pick<Routes, keyof QueueApi> = {
  listJobs: onQueue({ cursor, state, key: z.string().optional() }, async (queue, request) => {
    if (request.key !== undefined) {
      const job = await queue.get(request.key);
      return { rows: job === undefined ? [] : [toJobRow(job)] };
    }
    const only = request.state && { state: request.state };
    const jobs = queue.jobs({ ...rangeAfter(request.cursor), ...only });
    return toPage(jobs, (job) => job.cursor, toJobRow);
  }),
  listSchedules: onQueue({ cursor }, (queue, request) =>
    toPage(
      queue.schedules(rangeAfter(request.cursor)),
      ({ key }) => key,
      ({ key, cron, timeZone, nextAt, json }) => ({
        key,
        cron,
        timeZone,
        nextAtMs: nextAt.getTime(),
        ...toText(json),
      }),
    ),
  ),
  listDeadLetters: onQueue({ cursor }, (queue, request) =>
    toPage(
      queue.deadLetters(rangeAfter(request.cursor)),
      ({ id }) => id,
      ({ id, error, attempts, failedAt, json }) => ({
        id,
        error,
        attempts,
        failedAtMs: failedAt.getTime(),
        ...toText(json),
      }),
    ),
  ),
  countJobs: onQueue({}, (queue) => queue.stats()),
  removeJob: onQueue({ id, dueAtMs: count }, async (queue, { id, dueAtMs }) => ({
    isDone: await queue.remove(id, { dueAt: new Date(dueAtMs) }),
  })),
  cancelKey: onQueue({ key: z.string() }, async (queue, { key }) => ({
    isDone: await queue.cancel(key),
  })),
  retryDeadLetter: onQueue({ id }, async (queue, { id }) => ({ isDone: await queue.retry(id) })),
  discardDeadLetter: onQueue({ id }, async (queue, { id }) => ({
    isDone: await queue.discard(id),
  })),
  // `retryAll` has no cursor, and one request must end within the browser's timeout.
  retryDeadLetters: onQueue({ cursor }, async (queue, request) => {
    const ids: string[] = [];
    const range = { ...rangeAfter(request.cursor), limit: RETRY_BATCH };
    for await (const letter of queue.deadLetters(range)) ids.push(letter.id);
    const results = await Promise.all(ids.map((one) => queue.retry(one)));
    const retried = results.filter(Boolean).length;
    return { retried, cursor: ids.length === RETRY_BATCH ? ids.at(-1) : undefined };
  }),
};

/** One more item than a page has tells whether there is another page. */
function rangeAfter(after: string | undefined): { limit: number; after?: string } {
  return { limit: PAGE_ROWS + 1, ...(after !== undefined && { after }) };
}

async function toPage<Item, Row>(
  items: AsyncIterable<Item>,
  cursorOf: (item: Item) => string,
  toRow: (item: Item) => Row,
): Promise<Page<Row>> {
  const rows: Row[] = [];
  let last: string | undefined;
  for await (const item of items) {
    if (rows.length === PAGE_ROWS) return { rows, cursor: last };
    rows.push(toRow(item));
    last = cursorOf(item);
  }
  return { rows };
}

function toJobRow({ id, key, state, dueAt, attempts, json }: QueuedJob<unknown>): JobRow {
  return { id, key, state, dueAtMs: dueAt.getTime(), attempts, ...toText(json) };
}

function toText(json: string): JobText {
  return { json: json.slice(0, MAX_JOB_LENGTH), isCut: json.length > MAX_JOB_LENGTH };
}
