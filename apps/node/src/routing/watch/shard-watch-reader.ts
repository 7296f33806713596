/**
 * Follows one shard for one watch. It reads by itself until it has caught up with the shard's feed,
 * and again whenever it is too slow for the feed. What it holds is bounded: the rest waits in the
 * shard's history, for as long as that remembers it.
 */

import type { Reservation } from "../../model/memory-budget.js";
import {
  type ShardChange,
  type ShardHistory,
  type ShardRange,
  untilGone,
} from "../../shard/shard-replica.js";
import {
  type HistoryFeed,
  type HistoryFeedMember,
  type HistoryFeeds,
  POLL_MS,
} from "./history-feed.js";
import type { HistoryReader } from "./history-reader.js";

export interface ShardWatchReaderDeps {
  readonly reader: HistoryReader;
  readonly feeds: HistoryFeeds;
  readonly range: ShardRange;
  /** Whether a change is of a key that the watch covers. */
  readonly isMeant: (change: ShardChange) => boolean;
  readonly keysOnly: boolean;
  readonly memory?: Reservation | undefined;
  /** Called when there is something to take, or the shard reader has begun. */
  readonly onNews: (shardReader: ShardWatchReader) => void;
}

/** What waits to be taken may grow to this size before the shard reader leaves the feed. */
const MAX_BUFFERED = { changes: 1_024, bytes: 256 * 1024 } as const;
/** The first wait for a replica that has not yet applied the revision at which a watch began. */
const LAG_WAIT_MS = 20;

export class ShardWatchReader implements HistoryFeedMember {
  readonly shard: number;
  /** Whether the watch's position has no revision for the shard. */
  readonly beginsNow: boolean;
  /** The revision after which it begins; undefined until "now" is known. */
  start: number | undefined;
  /** Up to this revision the shard has held some of the watch's keys. */
  ownUntil = Infinity;
  readonly #deps: ShardWatchReaderDeps;
  /** The revision up to which all is read and taken; undefined until "now" is known. */
  #at: number | undefined;
  #buffered: ShardHistory | undefined;
  #bufferedBytes = 0;
  readonly #memory: Reservation | undefined;
  #hasBegun = false;
  #feed: HistoryFeed | undefined;
  #wake: () => void = () => undefined;
  #failure: { readonly error: unknown } | undefined;

  /** @param from undefined means from now on */
  constructor(shard: number, from: number | undefined, deps: ShardWatchReaderDeps) {
    this.shard = shard;
    this.beginsNow = from === undefined;
    this.start = from;
    this.#at = from;
    this.#deps = deps;
    this.#memory = deps.memory?.part();
  }

  /** The shard has no more changes for the watch, and is followed only to keep its position current. */
  get isBystander(): boolean {
    return this.ownUntil <= (this.progress ?? Number.MAX_SAFE_INTEGER);
  }

  /** Whether every change after `progress` will be reported, or else reported as gone. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Everything up to here has been taken; undefined: it is not known yet where to begin. */
  get progress(): number | undefined {
    if (this.#feed === undefined || this.#buffered !== undefined) return this.#at;
    return Math.max(this.at, this.#feed.at);
  }

  get at(): number {
    return this.#at ?? 0;
  }

  get buffered(): ShardHistory | undefined {
    return this.#buffered;
  }

  /** Takes what waits; the shard is read on from there. */
  release(): void {
    if (this.#buffered?.type !== "changes") return;
    this.#at = this.#buffered.progress;
    this.#buffered = undefined;
    this.#memory?.resize(0);
    // A member of a feed has nothing to do until it leaves.
    if (this.#feed === undefined) this.#wake();
  }

  /**
   * Reads until `signal` fires, or the history is gone.
   * @throws errors other than the shard's failures
   */
  async run(signal: AbortSignal): Promise<void> {
    const { reader } = this.#deps;
    const now = await reader.now(this.shard, this.#deps.range, signal);
    if (now === undefined) return;
    this.start ??= now;
    if (this.isBystander) this.#at = now;
    this.#at ??= now;
    if (this.#at > now) {
      // The position is from another history, such as that of a recreated cluster.
      this.#buffer({ type: "compacted", oldest: now });
      return;
    }
    let waitMs = 0;
    if (this.#at === now) this.#begin();
    while (!signal.aborted) {
      // The feed wakes only for changes, so it would report a revision without any seconds late,
      // and clients that catch up wait for progress to reach `now`.
      const isBehind = this.at < now;
      // After leaving a feed it reads alone, because a new feed would stop at the same revision.
      if (this.#hasBegun && !isBehind && (await this.#followFeed())) waitMs = 0;
      if (signal.aborted) return;
      const nextWaitMs = await this.#readPage(waitMs, isBehind, signal);
      if (nextWaitMs === undefined) return;
      waitMs = nextWaitMs;
    }
  }

  /**
   * Reads a page and waits until it is taken. As a part of `run`, it would leave the page in that
   * function's variables, uncounted, during the next wait.
   * @returns how long the next read may wait; undefined if there is none
   */
  async #readPage(
    waitMs: number,
    isBehind: boolean,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const read = await this.#deps.reader.read(this.shard, this.at, waitMs, signal, this.#memory);
    if (read === undefined) return undefined;
    const answer = untilGone(read, (change) => this.#needsValue(change));
    if (answer.type === "compacted" && this.isBystander) {
      this.#at = answer.oldest;
      this.#memory?.resize(0);
      return waitMs;
    }
    if (answer.type === "compacted") {
      this.#buffer(answer);
      return undefined;
    }
    const idleMs = isBehind ? Math.min(POLL_MS, 2 * waitMs + LAG_WAIT_MS) : POLL_MS;
    const nextWaitMs = answer.progress > this.at ? 0 : idleMs;
    const changes = answer.changes.filter((change) => this.#deps.isMeant(change));
    if (changes.length === 0) this.#at = answer.progress;
    else this.#buffer({ ...answer, changes });
    // The changes may be views of the whole page.
    this.#memory?.resize(changes.length === 0 ? 0 : bytesOf(answer.changes));
    this.#begin();
    await this.#taken(signal);
    return nextWaitMs;
  }

  take(changes: readonly ShardChange[], progress: number): boolean {
    const buffered = this.#buffered;
    // Outside the feed, it finds out by itself how much of the history is left.
    if (changes.some((change) => change.isValueGone && this.#needsValue(change))) return false;
    const bytes = (buffered === undefined ? 0 : this.#bufferedBytes) + bytesOf(changes);
    if (this.#memory?.hasRoom(bytes) === false) return false;
    if (buffered === undefined) {
      this.#at = this.progress;
      this.#memory?.resize(bytes);
      this.#buffer({ type: "changes", changes, progress });
      return true;
    }
    const isFull = buffered.type !== "changes" || buffered.changes.length >= MAX_BUFFERED.changes;
    if (isFull || this.#bufferedBytes >= MAX_BUFFERED.bytes) return false;
    this.#buffered = { type: "changes", changes: [...buffered.changes, ...changes], progress };
    this.#bufferedBytes = bytes;
    this.#memory?.resize(bytes);
    return true;
  }

  leave(failure?: { readonly error: unknown }): void {
    if (this.#buffered === undefined) this.#at = this.progress;
    this.#feed = undefined;
    this.#failure = failure;
    this.#wake();
  }

  /** Stays in the feed until that ends and all is taken. @returns false if the feed is ahead */
  async #followFeed(): Promise<boolean> {
    this.#feed = this.#deps.feeds.join(this);
    if (this.#feed === undefined) return false;
    while (this.#feed !== undefined || this.#buffered !== undefined) await this.#woken();
    if (this.#failure !== undefined) throw this.#failure.error;
    return true;
  }

  async #taken(signal: AbortSignal): Promise<void> {
    while (this.#buffered !== undefined && !signal.aborted) await this.#woken();
  }

  /** Ends all waiting. It must be called once the signal of `run` has aborted. */
  stop(): void {
    this.#buffered = undefined;
    this.#wake();
  }

  #needsValue(change: ShardChange): boolean {
    return !this.#deps.keysOnly && this.#deps.isMeant(change);
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#deps.onNews(this);
  }

  #buffer(answer: ShardHistory): void {
    this.#buffered = answer;
    this.#bufferedBytes = answer.type === "changes" ? bytesOf(answer.changes) : 0;
    this.#deps.onNews(this);
  }
}

function bytesOf(changes: readonly ShardChange[]): number {
  return changes.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
