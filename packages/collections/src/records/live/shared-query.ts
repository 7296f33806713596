/**
 * Runs one live query on behalf of all views with the same parameters. It reads only when its
 * result is outdated and a view is waiting for a page. Reads never overlap, so a result is never
 * older than the previous one.
 */

import { ON_THROTTLED } from "@titan/kv-common";
import type { InContext } from "@titan/platform";
import { compareKeys } from "../../format/key-values.js";
import { isCollectionError } from "../../model/errors.js";
import type { Querying, QueryPlan } from "../plans/query-plan.js";
import { DEFAULT_LIMIT, pageReader } from "../queries/page-reads.js";
import type { Rows } from "../queries/query-rows.js";
import { type CollectionFeed, feedOf, type Subscriber } from "./collection-feed.js";
import { isTemporary, warnOfWait } from "./retries.js";

export interface Viewer {
  readonly inContext: InContext;
  /** Answers a call of `request`. */
  receive(result: Rows): void;
  /** Reports a fatal error. The viewer must then call `leave`. */
  fail(error: unknown): void;
}

export class SharedQuery implements Subscriber {
  readonly indexName: string | undefined;
  readonly plan: QueryPlan;
  hasNewViewer = false;
  readonly #querying: Querying;
  readonly #feed: CollectionFeed;
  readonly #onEnd: () => void;
  readonly #end = new AbortController();
  /** For each viewer, the number of the last read that it has received or that began before it joined. */
  readonly #viewers = new Map<Viewer, number>();
  readonly #waiting = new Set<Viewer>();
  #readNumber = 0;
  /** The result of the last read, unless that is still running or has failed. */
  #result: Rows | undefined;
  #isOutdated = true;
  #isReading = false;

  constructor(querying: Querying, plan: QueryPlan, onEnd: () => void) {
    const { timeoutMs } = plan.options;
    this.indexName = querying.target.index?.name;
    const options = {
      timeoutMs,
      signal: this.#end.signal,
      independent: true,
      [ON_THROTTLED]: () => this.#feed.onThrottled(),
    };
    this.plan = { ...plan, options };
    this.#querying = querying;
    this.#onEnd = onEnd;
    this.#feed = feedOf(querying.context);
    this.#feed.add(this);
  }

  /**
   * Adds a viewer. Its first page needs a fresh read, since the events of earlier writes may not
   * have arrived yet.
   */
  join(viewer: Viewer): void {
    this.#viewers.set(viewer, this.#readNumber);
    this.hasNewViewer = true;
    this.invalidate();
  }

  async leave(viewer: Viewer): Promise<void> {
    this.#viewers.delete(viewer);
    this.#waiting.delete(viewer);
    if (this.#viewers.size > 0) return;
    this.#onEnd();
    this.#end.abort();
    await this.#feed.delete(this);
  }

  /** Asks for one result that the viewer has not had. */
  request(viewer: Viewer): void {
    this.#waiting.add(viewer);
    if (this.#isOutdated) this.#enqueue();
    else this.#offer(viewer);
  }

  invalidate(): void {
    if (this.#isOutdated) return;
    this.#isOutdated = true;
    this.#enqueue();
  }

  onRangeChange(position: string, isPut: boolean): void {
    const last = this.#result?.last;
    const direction = this.plan.reverse ? -1 : 1;
    const isAfterPage = last !== undefined && compareKeys(position, last) * direction > 0;
    // A put after the page does not change it. A deletion there can make it the last page, which
    // has no cursor.
    if (!isAfterPage || !isPut) this.invalidate();
  }

  onMarker(reason: string): void {
    if (this.#isOutdated || this.indexName === undefined) return;
    const { version } = this.#querying.context.codec;
    if (reason === `${version}` || reason.startsWith(`${this.indexName}.`)) this.invalidate();
  }

  fail(error: unknown): void {
    for (const viewer of this.#viewers.keys()) viewer.fail(error);
  }

  async refresh(): Promise<boolean> {
    const [first] = this.#waiting;
    if (first === undefined) return false;
    this.hasNewViewer = false;
    this.#isReading = true;
    this.#isOutdated = false;
    this.#result = undefined;
    this.#readNumber += 1;
    try {
      this.#result = await first.inContext(() => this.#read());
      this.#feed.readRetries.reset();
      // Deliver the result even if it is already outdated. Otherwise steady writes would starve the
      // views.
      for (const viewer of this.#waiting) this.#offer(viewer);
    } catch (error) {
      await this.#recover(error);
    }
    this.#isReading = false;
    this.#enqueue();
    return this.#result !== undefined;
  }

  async #read(): Promise<Rows> {
    const { context, scope, target } = this.#querying;
    const { limit = DEFAULT_LIMIT } = this.plan;
    const read = pageReader(context, scope, target);
    let ids: string[] = [];
    this.#feed.readSets.beginRead(this);
    try {
      const result = await read(this.plan, { after: undefined, limit, kind: "page" });
      ids = result.rows.map(({ id }) => id);
      return result;
    } finally {
      this.#feed.readSets.endRead(this, ids);
    }
  }

  async #recover(error: unknown): Promise<void> {
    const { context } = this.#querying;
    if (!isTemporary(error)) return this.fail(error);
    if (isCollectionError(error, "COLLECTION_INDEX_NOT_READY")) {
      const indexes = context.definitions.last?.stored.indexes ?? [];
      const isDropped = !indexes.some(({ name }) => name === this.indexName);
      if (isDropped) return this.fail(error);
      warnOfWait(context, error);
      // The watch tells when the index is ready, unless the read itself has to store its defaults.
      if (context.indexed.unstored.length === 0) return;
    }
    this.#isOutdated = true;
    await this.#feed.readRetries.pauseAfter(error, this.#end.signal);
  }

  #enqueue(): void {
    if (this.#isOutdated && !this.#isReading && this.#waiting.size > 0) this.#feed.enqueue(this);
  }

  #offer(viewer: Viewer): void {
    if (this.#result === undefined || this.#viewers.get(viewer) === this.#readNumber) return;
    this.#viewers.set(viewer, this.#readNumber);
    this.#waiting.delete(viewer);
    viewer.receive(this.#result);
  }
}
