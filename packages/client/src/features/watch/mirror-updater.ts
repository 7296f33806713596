/**
 * Keeps a *mirror*, a local map of a range of keys, up to date with a watch, and tracks whether it is
 * current.
 *
 * The watch alone cannot prove that, since it may still be catching up or be served by a partitioned
 * node. So the updater also runs *checks*. A check asks the shards for their latest revisions, and
 * passes when the mirror has reached them. One runs after a broken stream, for each `sync()`, and at
 * regular intervals. Concurrent requests share a check.
 */

import { onAbort } from "@titan/platform";
import type { Change, ShardRevision } from "@titan/proto";
import { HistoryPlaces } from "../../call/history-places.js";
import type { WatchBounds, WatchSpec } from "../../call/watcher.js";
import { isClientError } from "../../model/errors.js";
import type { Shared } from "../view/view.js";
import { CATCH_UP_PROGRESS_MS, initialChanges, ownRevisions } from "./initial-changes.js";
import type { MirrorContents, MirrorNotice } from "./mirror-contents.js";
import { WatchedShards } from "./watched-shards.js";

export interface MirrorUpdaterDeps<V> extends Shared {
  readonly request: WatchSpec;
  readonly bounds: WatchBounds;
  readonly contents: MirrorContents<V>;
  readonly notify: (notices: readonly MirrorNotice<V>[]) => void;
  /** Called whenever a load has read more entries than any earlier load. */
  readonly onLoading: () => void;
}

const CHECK_INTERVAL_MS = 10_000;

export class MirrorUpdater<V> {
  readonly #deps: MirrorUpdaterDeps<V>;
  /** Checks are numbered from 1. This is the latest that was asked for. */
  #requested = 1;
  #passed = 0;
  /** The check that has to pass for the contents to be current. */
  #required = 1;
  /** The position of the contents. The stream's own is ahead while a group is being handed over. */
  #applied = new HistoryPlaces([], "");
  /** The revisions that the running check waits for. */
  #target: readonly ShardRevision[] | undefined;
  readonly #shards: WatchedShards;
  #stream = new AbortController();
  #mostLoaded = 0;
  readonly #waiters = new Set<() => void>();

  constructor(deps: MirrorUpdaterDeps<V>) {
    this.#deps = deps;
    this.#shards = new WatchedShards(deps.request);
  }

  get isCurrent(): boolean {
    return this.#passed >= this.#required;
  }

  /** Resolves when a check that began after the call has passed, or when `signal` fires. */
  sync(signal: AbortSignal): Promise<void> {
    const check = this.#requestCheck();
    return this.#until(() => this.#passed >= check && this.isCurrent, signal);
  }

  /** Loads and follows, and loads again when the history is gone. Ends only by throwing. */
  async run(signal: AbortSignal): Promise<never> {
    for (let failures = 1; ; failures += 1) {
      try {
        await this.#load(signal);
        failures = 1;
        await this.#followAndCheck(signal);
      } catch (error) {
        this.#markStale();
        if (signal.aborted || !isClientError(error)) throw error;
        if (error.code !== "CLIENT_COMPACTED") {
          const isOfOneNode = error.code === "CLIENT_INTERNAL" || error.code === "CLIENT_DATA_LOSS";
          if (this.#passed === 0 || !isOfOneNode) throw error;
          this.#deps.notify([error]);
        }
      }
      await this.#deps.watcher.backOff(failures, signal);
    }
  }

  async #load(signal: AbortSignal): Promise<void> {
    const check = this.#requested;
    const places = new HistoryPlaces([], "");
    const notices = await this.#deps.contents.reload(this.#entries(places, signal));
    this.#applied = places;
    this.#pass(check);
    this.#deps.notify(notices);
  }

  async *#entries(
    places: HistoryPlaces,
    signal: AbortSignal,
  ): AsyncGenerator<readonly Change[], void> {
    const { request, bounds, onLoading } = this.#deps;
    let loaded = 0;
    const parts = initialChanges(this.#deps, request, places, { ...bounds, signal }, this.#shards);
    for await (const { changes } of parts) {
      loaded += changes.length;
      if (loaded > this.#mostLoaded) onLoading();
      this.#mostLoaded = Math.max(this.#mostLoaded, loaded);
      yield changes;
    }
  }

  async #followAndCheck(signal: AbortSignal): Promise<void> {
    const end = new AbortController();
    const forget = onAbort(signal, () => end.abort(signal.reason));
    const tasks = [this.#follow(end.signal), this.#check(end.signal)];
    try {
      await Promise.race(tasks);
    } finally {
      forget();
      end.abort();
      await Promise.allSettled(tasks);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const stream = new AbortController();
      this.#stream = stream;
      const forget = onAbort(signal, () => stream.abort());
      try {
        await this.#readStream(stream.signal);
      } catch (error) {
        const isAborted = isClientError(error) && error.code === "CLIENT_ABORTED";
        if (!isAborted || !stream.signal.aborted) throw error;
      } finally {
        forget();
      }
    }
  }

  /**
   * Applies the changes of one stream. A stream opened to catch up reports progress often, and ends
   * when that is no longer needed.
   */
  async #readStream(signal: AbortSignal): Promise<void> {
    const { watcher, request, contents, notify } = this.#deps;
    const isUrgent = this.#target !== undefined;
    const asked = isUrgent ? { ...request, progressIntervalMs: CATCH_UP_PROGRESS_MS } : request;
    const places = this.#applied.copy();
    for await (const { changes } of watcher.groups(asked, places, this.#boundsWith(signal))) {
      const notices = contents.apply(changes);
      this.#applied = places.copy();
      notify(notices);
      this.#wake();
      if (isUrgent && this.#target === undefined && changes.length === 0) return;
    }
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { caller, request } = this.#deps;
    while (!signal.aborted) {
      const cancel = caller.context.clock.schedule(CHECK_INTERVAL_MS, () => this.#requestCheck());
      await this.#until(() => this.#requested > this.#passed, signal);
      cancel();
      if (signal.aborted) return;
      const check = this.#requested;
      const probe = { ...request, keysOnly: true };
      const bounds = this.#boundsWith(signal);
      const target = await ownRevisions(this.#deps, probe, this.#applied, bounds, this.#shards);
      if (!this.#applied.includes(target)) await this.#catchUp(target, signal);
      if (!signal.aborted) this.#pass(check);
    }
  }

  async #catchUp(target: readonly ShardRevision[], signal: AbortSignal): Promise<void> {
    const { caller, bounds } = this.#deps;
    this.#target = target;
    // Writes to other keys appear only in progress reports, so restart the stream, which sends one
    // at once.
    this.#stream.abort();
    let isLate = false;
    const cancel = caller.context.clock.schedule(bounds.silenceMs, () => {
      // The next check finds out whether the node is still in touch with the others.
      isLate = true;
      this.#markStale();
    });
    await this.#until(() => isLate || this.#applied.includes(target), signal);
    cancel();
    this.#target = undefined;
  }

  #boundsWith(signal: AbortSignal): WatchBounds {
    return { ...this.#deps.bounds, signal, onBreak: () => this.#markStale() };
  }

  #markStale(): void {
    this.#required = this.#requested + 1;
    this.#requestCheck();
  }

  #requestCheck(): number {
    this.#requested += 1;
    this.#wake();
    return this.#requested;
  }

  #pass(check: number): void {
    this.#passed = check;
    this.#wake();
  }

  #wake(): void {
    for (const waiter of this.#waiters) waiter();
  }

  /** Resolves when `isDone` holds or `signal` fires. */
  async #until(isDone: () => boolean, signal: AbortSignal): Promise<void> {
    if (signal.aborted || isDone()) return;
    await new Promise<void>((resolve) => {
      const waiter = (): void => {
        if (!signal.aborted && !isDone()) return;
        this.#waiters.delete(waiter);
        forget();
        resolve();
      };
      const forget = onAbort(signal, waiter);
      this.#waiters.add(waiter);
    });
  }
}
