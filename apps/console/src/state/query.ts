/** Data that a component loads from the node and keeps current. */
import { effect, signal, untracked } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { delay } from "./browser.js";
import { CallError } from "./http.js";

/** Grows with every change made in this tab, and reloads all queries. */
export const actionCount = signal(0);

const MIN_PAUSE_MS = 1000;
const MAX_PAUSE_MS = 15_000;

type Load<Data> = (signal: AbortSignal, previous: Data | undefined) => Promise<Data>;

/** Has at most one request in flight. After a failure, `data` keeps the last result. */
export class Query<Data> {
  readonly data = signal<Data | undefined>(undefined);
  readonly error = signal<Error | undefined>(undefined);
  readonly #load: Load<Data>;
  #run: AbortController | undefined;
  #isOutdated = false;

  constructor(load: Load<Data>) {
    this.#load = load;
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
    if (this.#run === undefined) this.reload();
    else this.#isOutdated = true;
  }

  close(): void {
    this.#run?.abort();
  }

  async #loadWhileOutdated(signal: AbortSignal): Promise<void> {
    do {
      this.#isOutdated = false;
      const startMs = performance.now();
      const [result] = await Promise.allSettled([this.#load(signal, this.data.peek())]);
      if (signal.aborted) return;
      this.error.value = result.status === "rejected" ? (result.reason as Error) : undefined;
      if (result.status === "fulfilled") this.data.value = result.value;
      await delay(Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS + 5 * (performance.now() - startMs)), signal);
      if (signal.aborted) return;
    } while (this.#isOutdated);
    this.#run = undefined;
  }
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
    return () => {
      unsubscribe();
      stop();
      query.close();
    };
  }, [query]);
  return query;
}
