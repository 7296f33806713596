/** The console's calls on jobs, schedules and dead letters. */

import type { Queue, QueuedJob } from "@titan/collections/queue";
import { storedAsTagged } from "@titan/kv-common";
import { z } from "zod";
import { withClient } from "./gateway-client.js";
import { count, OF_OWNER, PAGE_ROWS, type Route, type Routes, route } from "./route.js";
import type { JobRow, JobText, OfOwner, Page, QueueApi } from "./stored-api.js";

/** With this option, opening writes nothing and needs an existing queue. */
const EXISTING_QUEUE = { [Symbol.for("titan.existingQueue")]: true };
const MAX_JOB_LENGTH = 16_384;
const RETRY_BATCH = 100;
/** A page with a filter by state ends once it has skipped this many jobs. */
const MAX_SKIPPED_JOBS = 500;

const id = z.string();
const key = z.string();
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
  listJobs: onQueue({ cursor, state, key: key.optional() }, async (queue, request) => {
    if (request.key !== undefined) {
      const job = await queue.get(request.key);
      return { rows: job === undefined ? [] : [toJobRow(job)] };
    }
    let unfinished: Omit<Page<JobRow>, "rows"> | undefined;
    const jobs = queue.jobs({
      ...rangeAfter(request.cursor),
      state: request.state,
      onSkip: ({ skipped, cursor, dueAt }) => {
        if (skipped >= MAX_SKIPPED_JOBS) unfinished = { cursor, searchedToMs: dueAt.getTime() };
        return unfinished === undefined;
      },
    });
    const page = await toPage(jobs, (job) => job.cursor, toJobRow);
    return { ...page, ...unfinished };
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
      ({ id, key, isOutdated = false, error, attempts, failedAt, json }) => ({
        id,
        key,
        isOutdated,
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
  cancelJob: onQueue({ key, id }, async (queue, { key, id }) => ({
    isDone: await queue.cancelJob(key, id),
  })),
  cancelSchedule: onQueue({ key }, async (queue, { key }) => ({
    isDone: await queue.cancelSchedule(key),
  })),
  retryDeadLetter: onQueue({ id, force: z.boolean().optional() }, async (queue, { id, force }) => ({
    isDone: await queue.retry(id, { force }),
  })),
  discardDeadLetter: onQueue({ id }, async (queue, { id }) => ({
    isDone: await queue.discard(id),
  })),
  // `retryAll` has no cursor, and one request must end within the browser's timeout.
  retryDeadLetters: onQueue({ cursor }, async (queue, request) => {
    const ids: string[] = [];
    const range = { ...rangeAfter(request.cursor), limit: RETRY_BATCH };
    for await (const letter of queue.deadLetters(range)) ids.push(letter.id);
    const results = await Promise.all(ids.map((one) => queue.retry(one).catch(asOutdated)));
    return {
      retried: results.filter((result) => result === true).length,
      outdated: results.filter((result) => result === "outdated").length,
      cursor: ids.length === RETRY_BATCH ? ids.at(-1) : undefined,
    };
  }),
};

function asOutdated(error: unknown): "outdated" {
  if ((error as { code?: string }).code === "COLLECTION_DUPLICATE") return "outdated";
  throw error;
}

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

function toText(stored: string): JobText {
  const json = storedAsTagged(stored);
  return { json: json.slice(0, MAX_JOB_LENGTH), isCut: json.length > MAX_JOB_LENGTH };
}
