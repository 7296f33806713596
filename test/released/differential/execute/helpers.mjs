/** The functions that generated programs use besides Titan's. */

/** Every duration in a program is a multiple of this, so that rounding removes the run's own time. */
export const DAY_MS = 86_400_000;

const range = (length, make) => Array.from({ length }, (_, n) => make(n));

/** Waits for calls that were started together, and returns the result or error of each. */
const together = (calls) =>
  Promise.all(calls.map((call) => Promise.resolve(call).catch((error) => error)));

/** The items of a scan, or the initial events of a watch. */
export async function collect(items) {
  const all = [];
  for await (const item of items) {
    if (item?.type === "progress") break;
    all.push(item);
  }
  return all;
}

/** The initial events of a watch by key, since shards deliver theirs in any order. */
async function initialEvents(watch) {
  const events = await collect(watch);
  return events.sort((one, other) => (String(one.key) < String(other.key) ? -1 : 1));
}

/** The event that a write causes in a watch. */
async function eventOf(watch, write) {
  let hasWritten = false;
  for await (const event of watch) {
    if (event.type !== "progress") return event;
    if (!hasWritten) await write();
    hasWritten = true;
  }
}

/** The first pages of a query. */
async function pages(index, query) {
  const all = [await index.list(query)];
  while (all.length < 4 && all.at(-1).cursor !== undefined) {
    all.push(await index.list({ ...query, cursor: all.at(-1).cursor }));
  }
  return all;
}

async function awaitSweeps(...indexes) {
  for (const index of indexes) await index?.count().catch(() => {});
}

async function* stream(items) {
  yield* items;
}

/** @param {(ms: number) => Promise<void>} sleep waits by the backend's clock */
export function createHelpers(sleep, hasDueJobs) {
  /** What a live query shows before and after a write. It may skip the states in between. */
  async function pagesAround(view, write) {
    let latest;
    const reading = (async () => {
      for await (const page of view) latest = page;
    })().catch((error) => {
      latest = error;
    });
    await sleep(200);
    const first = latest;
    const [written] = await together([write()]);
    await sleep(200);
    await view.return();
    await reading;
    return [first, written, latest];
  }

  /** Runs a worker until no job is due or running, and returns its attempts and errors. */
  async function drain(queue, handler, options) {
    const stop = new AbortController();
    const [runs, order] = [{}, []];
    /** @type {string[]} */
    const errors = [];
    function handle(job, { id, attempt }) {
      (runs[job.id] ??= []).push({ job, id, attempt });
      if (attempt === 1) order.push(job.id);
      return handler(job, attempt);
    }
    const onError = (error, job) =>
      errors.push(`${error.code ?? error.name} in attempt ${job?.attempt}`);
    async function stopWhenIdle() {
      while (!stop.signal.aborted && (await hasDueJobs())) await sleep(5);
      stop.abort();
    }
    const working = queue.work(handle, { ...options, onError, signal: stop.signal });
    await Promise.all([working.finally(() => stop.abort()), stopWhenIdle()]);
    return { runs, errors: errors.sort(), order: options.concurrency > 1 ? "any" : order };
  }

  return {
    DAY_MS,
    range,
    together,
    collect,
    initialEvents,
    eventOf,
    pages,
    awaitSweeps,
    stream,
    pagesAround,
    drain,
  };
}
