/** Data that a component loads from the node and keeps current. */
import { batch, effect, signal, untracked } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { delay, elapsedSince, isVisible } from "./browser.js";
import { CallError } from "./http.js";

/** Grows with every change or search made in this tab, and reloads all queries. */
export const actionCount = signal(0);

const MIN_PAUSE_MS = 1000;
const MAX_PAUSE_MS = 5000;
/** A view that lacks a change for longer than this says so. */
const BEHIND_AFTER_MS = 3000;

const mounted = signal<readonly Pick<Query<unknown>, "isBehind">[]>([]);

/** Whether any data on the page is known to be out of date. */
export function isPageBehind(): boolean {
  return mounted.value.some(({ isBehind }) => isBehind);
}

type Load<Data> = (signal: AbortSignal, previous: Data | undefined) => Promise<Data>;

/**
 * Has at most one request in flight. After a failure, `data` keeps the last result, and the request
 * is repeated unless the node has refused it for good.
 */
export class Query<Data> {
  readonly data = signal<Data | undefined>(undefined);
  readonly error = signal<Error | undefined>(undefined);
  /** When the request that gave `data` began. */
  readonly readAtMs = signal(0);
  /** The time of the first change that `data` may lack. */
  readonly #behindSinceMs = signal<number | undefined>(undefined);
  /** The time of the first change since the latest request began. */
  #outdatedSinceMs: number | undefined;
  readonly #load: Load<Data>;
  #run: AbortController | undefined;

  constructor(load: Load<Data>) {
    this.#load = load;
  }

  get isBehind(): boolean {
    if (this.error.value !== undefined) return isTransient(this.error.value);
    const sinceMs = this.#behindSinceMs.value;
    return sinceMs !== undefined && elapsedSince(sinceMs) > BEHIND_AFTER_MS;
  }

  /** Loads now, cancelling any request in flight. */
  readonly reload = (): void => {
    this.close();
    const run = new AbortController();
    this.#run = run;
    void untracked(() => this.#loadWhileOutdated(run.signal));
  };

  /** Loads soon. Expensive queries pause longer, so that live views do not slow the server. */
  invalidate(): void {
    // Repeating a denied call would fill the audit log.
    const error = this.error.peek();
    if (error instanceof CallError && error.code === "PERMISSION_DENIED") return;
    this.#outdatedSinceMs ??= Date.now();
    this.#behindSinceMs.value = this.#behindSinceMs.peek() ?? this.#outdatedSinceMs;
    if (this.#run === undefined) this.reload();
  }

  close(): void {
    this.#run?.abort();
  }

  async #loadWhileOutdated(signal: AbortSignal): Promise<void> {
    do {
      this.#outdatedSinceMs = undefined;
      const startMs = Date.now();
      const [result] = await Promise.allSettled([this.#load(signal, this.data.peek())]);
      if (signal.aborted) return;
      batch(() => {
        this.error.value = result.status === "rejected" ? (result.reason as Error) : undefined;
        if (result.status === "rejected") return;
        this.data.value = result.value;
        this.readAtMs.value = startMs;
        this.#behindSinceMs.value = this.#outdatedSinceMs;
      });
      const pauseMs = Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS + 5 * (Date.now() - startMs));
      do await delay(pauseMs, signal);
      while (!isVisible.peek() && !signal.aborted);
      if (signal.aborted) return;
    } while (this.#outdatedSinceMs !== undefined || isTransient(this.error.peek()));
    this.#run = undefined;
  }
}

function isTransient(error: Error | undefined): boolean {
  return error instanceof CallError && error.isTransient;
}

/**
 * Loads data for a component. New `inputs` start a new query, so a late response for old inputs is
 * never shown.
 * @param version reads signals; the query is invalidated when it returns a new, defined value
 */
export function useQuery<Data>(
  load: Load<Data>,
  inputs: readonly unknown[],
  version: () => unknown = () => undefined,
): Query<Data> {
  const query = useMemo(() => new Query(load), inputs);
  useEffect(() => {
    let seen = version();
    const unsubscribe = actionCount.subscribe(query.reload);
    const stop = effect(() => {
      const current = version() ?? seen;
      if (current !== seen) query.invalidate();
      seen = current;
    });
    mounted.value = [...mounted.peek(), query];
    return () => {
      mounted.value = mounted.peek().filter((one) => one !== query);
      unsubscribe();
      stop();
      query.close();
    };
  }, [query]);
  return query;
}
