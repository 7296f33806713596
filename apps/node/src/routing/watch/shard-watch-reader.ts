/**
 * Follows the changes of one shard for one watch, and buffers them until the watch takes them.
 *
 * The shard's *feed* is a reader that all up-to-date watches on this node share (`history-feed.ts`).
 * This class reads the shard's history by itself until it has caught up with the feed, and again
 * whenever the watch is too slow for the feed. Its buffer is bounded: further changes stay in the
 * shard's history until they are read or compacted away.
 *
 * A node has one of these for each watch and shard, and nearly all are idle members of a feed. Such a
 * member must stay small: it has no suspended function, no closure and no reservation of its own.
 */

import type { Reservation } from "../../model/memory-budget.js";
import {
  type ShardChange,
  type ShardHistory,
  type ShardRange,
  untilGone,
} from "../../shard/shard-replica.js";
import {
  bytesOf,
  type HistoryFeed,
  type HistoryFeedMember,
  type HistoryFeedNews,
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
  /** Called when the shard reader has buffered something, or when `hasBegun` becomes true. */
  readonly onNews: (shardReader: ShardWatchReader) => void;
  /** Receives errors other than the shard's failures. The shard reader has then stopped. */
  readonly onFailure: (error: unknown) => void;
}

/** When its buffer has reached either limit, the shard reader leaves the feed. */
const MAX_BUFFERED = { changes: 1_024, bytes: 256 * 1024 } as const;
/** The first wait for a replica that has not yet applied the revision at which a watch began. */
const LAG_WAIT_MS = 20;

export class ShardWatchReader implements HistoryFeedMember {
  readonly shard: number;
  /** Whether the reader starts at the shard's current revision, because none was given. */
  readonly beginsNow: boolean;
  /** The revision after which reading starts. With `beginsNow`, it is undefined until fetched. */
  start: number | undefined;
  /** The last revision at which the shard held any of the watched keys. */
  ownUntil: number;
  /** The next shard reader in its watch's queue of those that have something to take. */
  nextReady: ShardWatchReader | undefined;
  readonly #deps: ShardWatchReaderDeps;
  /** The revision up to which the watch has taken all changes. It is undefined while `start` is. */
  #at: number | undefined;
  #buffered: ShardHistory | undefined;
  #bufferedBytes = 0;
  /** Exists only during a read, and while something is buffered. */
  #held: Reservation | undefined;
  #hasBegun = false;
  #feed: HistoryFeed | undefined;
  /** The signal of `run`. */
  #signal: AbortSignal | undefined;
  #onTaken: (() => void) | undefined;

  /** @param from undefined means from now on */
  constructor(shard: number, from: number | undefined, deps: ShardWatchReaderDeps) {
    this.shard = shard;
    this.beginsNow = from === undefined;
    this.start = from;
    // With an initializer in its declaration, V8 would allocate a number for each shard reader.
    this.ownUntil = Infinity;
    this.#at = from;
    this.#deps = deps;
  }

  /**
   * Whether the shard holds none of the watched keys from here on. Such a shard is followed only so
   * that progress events report a current revision for it.
   */
  get isBystander(): boolean {
    return this.ownUntil <= (this.progress ?? Number.MAX_SAFE_INTEGER);
  }

  /** Whether every change after `progress` will be reported, or else reported as gone. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /**
   * The revision up to which the watch has taken all changes, or undefined while `start` is unknown.
   */
  get progress(): number | undefined {
    if (this.#feed === undefined || this.#buffered !== undefined) return this.#at;
    return Math.max(this.at, this.#feed.at);
  }

  get at(): number {
    return this.#at ?? 0;
  }

  get memory(): Reservation | undefined {
    return this.#deps.memory;
  }

  get buffered(): ShardHistory | undefined {
    return this.#buffered;
  }

  /** Empties the buffer once the watch has taken its changes, so that reading continues after them. */
  release(): void {
    if (this.#buffered?.type !== "changes") return;
    this.#at = this.#buffered.progress;
    this.#buffered = undefined;
    this.#hold(0);
    this.#wake();
  }

  /**
   * Follows the shard until `signal` fires or the history is gone. It resolves earlier, once the reader
   * has first joined the feed, and never rejects.
   */
  run(signal: AbortSignal): Promise<void> {
    const { reader, onFailure } = this.#deps;
    this.#signal = signal;
    return reader
      .now(this.shard, signal)
      .then((now) => (now === undefined ? undefined : this.#startAt(now, signal)))
      .catch(onFailure);
  }

  /** @param now the shard's current revision */
  #startAt(now: number, signal: AbortSignal): Promise<void> | undefined {
    this.start ??= now;
    if (this.isBystander) this.#at = now;
    this.#at ??= now;
    if (this.#at > now) {
      // The position is from another history, such as that of a recreated cluster.
      this.#buffer({ type: "compacted", oldest: now }, 0);
      return undefined;
    }
    if (this.#at === now) this.#begin();
    return signal.aborted || this.#joinFeed(now) ? undefined : this.#catchUp(now, signal);
  }

  /** Reads at least one page directly, and more until the reader has joined the feed. */
  async #catchUp(now: number, signal: AbortSignal): Promise<void> {
    let waitMs: number | undefined = 0;
    do waitMs = await this.#readPage(waitMs, this.at < now, signal);
    while (waitMs !== undefined && !signal.aborted && !this.#joinFeed(now));
  }

  /** @returns false if the reader has not reached revision `now`, or the feed is ahead of it */
  #joinFeed(now: number): boolean {
    // Stay out of the feed until revision `now` is reached. The feed wakes only for changes, so it
    // would take seconds to report a revision that changed no key, and a client that is catching up
    // waits for its progress to reach `now`.
    if (!this.#hasBegun || this.at < now) return false;
    this.#feed = this.#deps.feeds.join(this);
    return this.#feed !== undefined;
  }

  /**
   * Reads a page and waits until the watch has taken it. This is a separate method so that the page can
   * be garbage-collected afterwards. A variable in `#catchUp` would keep it alive during the next wait,
   * outside the memory budget.
   * @returns how long the next read may wait for changes, or undefined if reading must stop
   */
  async #readPage(
    waitMs: number,
    isBehind: boolean,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const memory = (this.#held ??= this.#deps.memory?.part());
    const read = await this.#deps.reader.read(this.shard, this.at, waitMs, signal, { memory });
    if (read === undefined) return undefined;
    const answer = untilGone(read, (change) => this.#needsValue(change));
    if (answer.type === "compacted" && this.isBystander) {
      this.#at = answer.oldest;
      this.#hold(0);
      return waitMs;
    }
    if (answer.type === "compacted") {
      this.#buffer(answer, 0);
      return undefined;
    }
    const idleMs = isBehind ? Math.min(POLL_MS, 2 * waitMs + LAG_WAIT_MS) : POLL_MS;
    const nextWaitMs = answer.progress > this.at ? 0 : idleMs;
    const changes = answer.changes.filter((change) => this.#deps.isMeant(change));
    if (changes.length === 0) this.#at = answer.progress;
    else this.#buffer({ ...answer, changes }, bytesOf(changes));
    // Account for the whole page, since the kept changes may be views of its buffer.
    this.#hold(changes.length === 0 ? 0 : bytesOf(answer.changes));
    this.#begin();
    await this.#taken(signal);
    return nextWaitMs;
  }

  take(news: HistoryFeedNews): boolean {
    const { changes, progress } = news;
    const buffered = this.#buffered;
    // If a needed value is gone, leave the feed. A direct read then finds how much history is left.
    if (news.isValueGone && !this.#deps.keysOnly) return false;
    const bytes = (buffered === undefined ? 0 : this.#bufferedBytes) + news.bytes;
    if (this.#deps.memory?.hasRoom(bytes) === false) return false;
    if (buffered === undefined) {
      this.#at = this.progress;
      this.#hold(bytes);
      this.#buffer(news, bytes);
      return true;
    }
    const isFull = buffered.type !== "changes" || buffered.changes.length >= MAX_BUFFERED.changes;
    if (isFull || this.#bufferedBytes >= MAX_BUFFERED.bytes) return false;
    this.#buffered = { type: "changes", changes: [...buffered.changes, ...changes], progress };
    this.#bufferedBytes = bytes;
    this.#hold(bytes);
    return true;
  }

  leave(failure?: { readonly error: unknown }): void {
    if (this.#buffered === undefined) this.#at = this.progress;
    this.#feed = undefined;
    const signal = this.#signal;
    if (signal?.aborted === false) this.#resume(failure, signal).catch(this.#deps.onFailure);
  }

  /** Continues without the feed, once the watch has taken what the feed delivered. */
  async #resume(
    failure: { readonly error: unknown } | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#taken(signal);
    if (failure !== undefined) throw failure.error;
    // Read a page directly: a new feed would stop at the same revision.
    if (!signal.aborted) await this.#catchUp(this.at, signal);
  }

  async #taken(signal: AbortSignal): Promise<void> {
    if (this.#buffered === undefined || signal.aborted) return;
    await new Promise<void>((resolve) => {
      this.#onTaken = resolve;
    });
  }

  /** Ends all waiting. It must be called once the signal of `run` has aborted. */
  stop(): void {
    this.#buffered = undefined;
    this.#wake();
  }

  #needsValue(change: ShardChange): boolean {
    return !this.#deps.keysOnly && this.#deps.isMeant(change);
  }

  #wake(): void {
    this.#onTaken?.();
    this.#onTaken = undefined;
  }

  /** Charges `bytes` to the watch, in place of what was charged before. */
  #hold(bytes: number): void {
    const held = this.#held ?? this.#deps.memory?.part();
    this.#held = bytes === 0 ? undefined : held;
    held?.resize(bytes);
  }

  #begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#deps.onNews(this);
  }

  #buffer(answer: ShardHistory, bytes: number): void {
    this.#buffered = answer;
    this.#bufferedBytes = bytes;
    this.#deps.onNews(this);
  }
}
