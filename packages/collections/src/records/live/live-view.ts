/** `live()`, and the iterator that it returns. See docs/guide/live-queries.md. */
import { checkPositive, classifyError } from "@titan/kv-common";
import { captureContext, isAbortSignal, onAbort } from "@titan/platform";
import type { LiveView, Page, RecordOptions } from "../../model/api.js";
import { timersOf } from "../context/origin.js";
import { waitFor } from "../context/scopes.js";
import { type AnyQuery, planQuery, type Querying, type QueryPlan } from "../plans/query-plan.js";
import { MAX_ROWS } from "../queries/query-fetch.js";
import type { Rows } from "../queries/query-rows.js";
import { isSamePage, toPage } from "./pages.js";
import { SharedQuery, type Viewer } from "./shared-query.js";

type Result = IteratorResult<Page<unknown>, undefined>;

const REFUSED = {
  cursor: "it follows the first page of a query; select a later one with gt or lt",
  filter:
    "each change could make it read the whole range; add the field to an index, or filter the items of each page",
  onError:
    "each change could make it read the whole range; replace or delete the records that verify() reports",
} as const;

export function liveMethod(querying: Querying): (query?: AnyQuery) => LiveView<unknown> {
  const running = new Map<string, SharedQuery>();
  const share = (plan: QueryPlan): SharedQuery => {
    const { prefix, from, to, reverse, limit, options } = plan;
    const key = JSON.stringify([prefix, from, to, reverse, limit, options.timeoutMs]);
    const query = running.get(key) ?? new SharedQuery(querying, plan, () => running.delete(key));
    running.set(key, query);
    return query;
  };
  return (query) => {
    const pages = new PageStream(querying, planLiveQuery(querying, query), share);
    const view: LiveView<unknown> = {
      next: () => pages.next(),
      return: () => pages.close().then(() => ({ done: true, value: undefined })),
      [Symbol.asyncIterator]: () => view,
      [Symbol.asyncDispose]: () => pages.close(),
    };
    return view;
  };
}

export function refuseLiveInTransaction(): never {
  throw new TypeError(
    "live() cannot be part of a transaction; use list(), or call live() without in(tx)",
  );
}

function planLiveQuery({ target }: Querying, query: AnyQuery | undefined): QueryPlan {
  for (const name of ["cursor", "filter", "onError"] as const) {
    if (!Array.isArray(query) && query?.[name] !== undefined)
      throw new TypeError(`live() takes no ${name}, because ${REFUSED[name]}`);
  }
  const plan = planQuery(target, query, "live()");
  if (plan.limit !== undefined && plan.limit > MAX_ROWS) {
    const advice = "to follow more records, use watch()";
    throw new RangeError(
      `the limit of live() is at most ${MAX_ROWS}, not ${plan.limit}; ${advice}`,
    );
  }
  const { timeoutMs, signal } = plan.options;
  checkPositive(timeoutMs, "timeoutMs");
  if (signal !== undefined && !isAbortSignal(signal))
    throw new TypeError("signal must be an AbortSignal");
  return plan;
}

/**
 * Yields the pages of one view. It is not a generator, because `close()` has to end a pending
 * `next()`.
 */
class PageStream implements Viewer {
  readonly inContext = captureContext();
  readonly #querying: Querying;
  readonly #plan: QueryPlan;
  readonly #share: (plan: QueryPlan) => SharedQuery;
  /** The query behind this view. It is set from the first `next()` until the view ends. */
  #query: SharedQuery | undefined;
  #shown: Rows | undefined;
  #lastCall: Promise<unknown> = Promise.resolve();
  #wake: ((result: Rows | undefined) => void) | undefined;
  #stopListening: (() => void) | undefined;
  #cancelDeadline: (() => void) | undefined;
  /** This is set when the view ends, and resolves when all its resources are released. */
  #ended: Promise<void> | undefined;
  /** Throws the error that ended the view. Only one `next()` reports it. */
  #raise: (() => Promise<void>) | undefined;

  constructor(querying: Querying, plan: QueryPlan, share: (plan: QueryPlan) => SharedQuery) {
    this.#querying = querying;
    this.#plan = plan;
    this.#share = share;
  }

  next(): Promise<Result> {
    const result = this.#lastCall.then(() => this.#pull());
    this.#lastCall = result.then(nothing, nothing);
    return result;
  }

  async close(): Promise<void> {
    this.#end(undefined);
    await this.#ended;
  }

  receive(result: Rows): void {
    this.#wake?.(result);
  }

  fail(error: unknown): void {
    this.#end(() => {
      throw error;
    });
  }

  async #pull(): Promise<Result> {
    if (this.#query === undefined && this.#ended === undefined) this.#start();
    while (this.#ended === undefined) {
      const result = await new Promise<Rows | undefined>((resolve) => {
        this.#wake = resolve;
        this.#query?.request(this);
      });
      if (result === undefined || this.#ended !== undefined) break;
      this.#cancelDeadline?.();
      this.#cancelDeadline = undefined;
      const before = this.#shown;
      this.#shown = result;
      try {
        if (before !== undefined && isSamePage(this.#querying.context, before, result)) continue;
        return { done: false, value: toPage(this.#querying, this.#plan, result) };
      } catch (error) {
        this.fail(error);
      }
    }
    const raise = this.#raise;
    this.#raise = undefined;
    await this.#ended;
    await raise?.();
    return { done: true, value: undefined };
  }

  #start(): void {
    const { timeoutMs, signal } = this.#plan.options;
    this.#stopListening =
      signal && onAbort(signal, () => this.#interrupt("was aborted", { signal }));
    if (this.#ended !== undefined) return;
    if (timeoutMs !== undefined) {
      const problem = `had no page within ${timeoutMs} ms`;
      const onTimeout = (): void => this.#interrupt(problem, { timeoutMs: 1 });
      this.#cancelDeadline = timersOf(this.#querying.context).schedule(timeoutMs, onTimeout);
    }
    this.#query = this.#share(this.#plan);
    this.#query.join(this);
  }

  /**
   * Ends the view with the store's own abort or timeout error. It gets that error by starting a
   * wait with an aborted signal or a 1 ms deadline, and then replaces the message.
   */
  #interrupt(problem: string, limits: RecordOptions): void {
    const { scope, target } = this.#querying;
    const message = `the live query of ${target.label} ${problem}`;
    const reword = (error: Error): never => {
      if (!["aborted", "timeout"].includes(classifyError(error).kind)) throw error;
      const stack = error.stack?.replace(error.message, message);
      throw Object.assign(error, { message, stack });
    };
    const options = { ...limits, independent: true };
    this.#end(() => waitFor(scope, new Promise(nothing), "a page", options).catch(reword));
  }

  #end(raise: (() => Promise<void>) | undefined): void {
    if (this.#ended !== undefined) return;
    this.#ended = this.#query?.leave(this) ?? Promise.resolve();
    this.#raise = raise;
    this.#query = undefined;
    this.#shown = undefined;
    this.#stopListening?.();
    this.#cancelDeadline?.();
    this.#wake?.(undefined);
  }
}

function nothing(): void {}
