/** The functions of generated programs that wait by the backend's clock. */
import { together } from "./helpers.mjs";
import { TICK_MS } from "./simulation.mjs";

export function createTimedHelpers({ sleep, passDays, nowMs }, hasDueJobs) {
  const startMs = nowMs();
  const elapsedMs = () => Math.floor((nowMs() - startMs) / TICK_MS) * TICK_MS;
  let notes = [];

  /** Returns a callback that notes its arguments. */
  function note(label) {
    return (...args) => void notes.push([label, ...args]);
  }

  function takeNotes() {
    const taken = notes;
    notes = [];
    return taken;
  }

  /** Starts a call that later steps do not wait for, and notes when and how it settles. */
  function start(label, promise) {
    const end = (outcome) => note(label)(elapsedMs(), outcome);
    promise.then(end, end);
  }

  /** @returns {AbortSignal} a signal that fires after a time */
  function abortAfter(ms) {
    const controller = new AbortController();
    void sleep(ms).then(() => controller.abort());
    return controller.signal;
  }

  /** Notes each item of an endless source, with its time. */
  function follow(label, items) {
    const read = async () => {
      for await (const item of items) note(label)(elapsedMs(), item);
    };
    start(label, read());
  }

  /** Wraps the handler of a queue, to note each attempt. */
  function noted(handler) {
    return async (job, context) => {
      note("attempt")(elapsedMs(), job, context.id, context.attempt);
      return handler(job, context);
    };
  }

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
      return handler(job, { attempt });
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
    sleep,
    passDays,
    nowMs,
    note,
    takeNotes,
    start,
    abortAfter,
    follow,
    noted,
    pagesAround,
    drain,
  };
}
