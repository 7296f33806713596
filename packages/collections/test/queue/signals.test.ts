/** What becomes of a job whose handler returns after its signal has fired. */
import { expect, onTestFinished, test } from "vitest";
import { type JobContext, type JobHandler, openQueue } from "../../src/queue/index.js";
import {
  all,
  drain,
  gate,
  intercepted,
  lostResponse,
  manualStore,
  startWorker,
} from "./support.js";

/** A handler that calls `work` to wait for the end of the job. */
type Handler = (context: JobContext, work: () => Promise<void>) => unknown;

interface Outage {
  /** Whether another worker takes the job meanwhile. */
  readonly hasRival: boolean;
  /** Whether the work ends when the outage begins, and so before the signal fires. */
  readonly endsEarly?: boolean;
  readonly backoffMs?: number[];
}

/** Runs a job on a worker that is cut off for longer than its lease. */
async function runThroughOutage(handler: Handler, { hasRival, endsEarly, backoffMs = [] }: Outage) {
  const { db, advance, settle } = await manualStore();
  let isDown = false;
  const remote = intercepted(db, (_, call) => {
    if (isDown) throw lostResponse();
    return call();
  });
  const options = { leaseMs: 900, backoffMs };
  const queue = await openQueue(db, "q", options);
  await queue.add("job");

  // `startWorker` would copy the context.
  const { open, opened } = gate();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const handle: JobHandler<unknown> = (_, context) => handler(context, () => opened);
  const cutOff = await openQueue(remote, "q", options);
  const working = cutOff.work(handle, { signal: stop.signal, onError: () => {} });
  await settle();

  isDown = true;
  if (endsEarly === true) open();
  if (hasRival) startWorker(queue, () => Promise.reject(new Error("rival")));
  await advance(1500, 100);
  isDown = false;
  await advance(1000, 100);
  stop.abort();
  open();
  await working;
  const errors = (await all(queue.deadLetters())).map(({ error }) => error);
  return { queue, errors };
}

const returnsIfAborted: Handler = async ({ signal }, work) => {
  await work();
  if (signal.aborted) return;
  throw new Error("the signal has not fired");
};

const HANDLERS: Record<string, Handler> = {
  "ignores its context": (_, work) => work(),
  "destructures other fields": ({ id, attempt }, work) => work().then(() => [id, attempt]),
  "passes its context on": (context, work) => work().then(() => context),
  "lists the names in its context": (context, work) => work().then(() => Object.keys(context)),
  "destructures its signal": returnsIfAborted,
  "passes its context to a function that takes the signal": async (context, work) => {
    await work();
    return returnsIfAborted(context, work);
  },
  "spreads its context": (context, work) => {
    const copy = { ...context };
    return work().then(() => copy);
  },
  "inherits from its context": (context, work) => returnsIfAborted(Object.create(context), work),
  "combines its signal with another": ({ signal }) =>
    new Promise((resolve) => AbortSignal.any([signal]).addEventListener("abort", resolve)),
};

test.each(Object.entries(HANDLERS))(
  "the dead letter stays if a handler %s, and returns after the signal has fired",
  async (_, handler) => {
    const { errors } = await runThroughOutage(handler, { hasRival: true });
    expect(errors).toEqual([expect.stringContaining("did not finish")]);
  },
);

test("a handler that returns because of its signal leaves the dead letter of later attempts", async () => {
  const { errors } = await runThroughOutage(returnsIfAborted, { hasRival: true, backoffMs: [0] });
  expect(errors).toEqual(["Error: rival"]);
});

test("a handler that returns before its signal fires deletes its dead letter", async () => {
  const handler: Handler = ({ signal }, work) => work().then(() => signal.throwIfAborted());
  const { errors } = await runThroughOutage(handler, { hasRival: true, endsEarly: true });
  expect(errors).toEqual([]);
});

test("a handler that returns succeeds if no worker has taken its job, even after its signal has fired", async () => {
  const { queue, errors } = await runThroughOutage(returnsIfAborted, { hasRival: false });
  expect([errors, await queue.count()]).toEqual([[], 0]);
});

test("a context can be copied, and its signal replaced, like a plain object", async () => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q");
  const id = await queue.add("job");
  const other = new AbortController().signal;
  const copies: JobContext[] = [];
  await drain(queue, (_, context) => {
    copies.push({ ...context });
    copies.push({ ...Object.assign(context, { signal: other }) });
  });
  const expected = { id, attempt: 1, signal: expect.any(AbortSignal) };
  expect(copies).toStrictEqual([expected, expected]);
  expect(copies.map(({ signal }) => signal === other)).toEqual([false, true]);
});
