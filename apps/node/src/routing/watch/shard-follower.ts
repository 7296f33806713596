/**
 * What one watch reads of one shard's history. It reads by itself until it has come as far as the shard's feed, which then
 * tells it of changes of its keys. Whoever is too slow for the feed goes on by itself, from where it was.
 *
 * What has been read and not been taken is bounded: the history that comes next waits in the shard, as long as that remembers it.
 */

import type { ShardChange, ShardHistory } from "../../shard/shard-replica.js";
import { type FeedMember, type HistoryFeed, type HistoryFeeds, POLL_MS } from "./history-feed.js";
import { type HistoryReader, untilGone } from "./history-reader.js";

interface ShardFollowerDeps {
  readonly reader: HistoryReader;
  readonly feeds: HistoryFeeds;
  /** Whether the watch is of a change's key. */
  readonly isMeant: (change: ShardChange) => boolean;
  readonly keysOnly: boolean;
  /** There is something to take, or the follower has begun. */
  readonly onNews: (follower: ShardFollower) => void;
}

/** What waits to be taken may grow to this, while the feed goes on. */
const HELD = { changes: 1_024, bytes: 256 * 1024 } as const;
/** The first wait for a replica that has not yet applied the revision at which a watch began. */
const LAG_WAIT_MS = 20;

export class ShardFollower implements FeedMember {
  readonly shard: number;
  readonly #deps: ShardFollowerDeps;
  /** Everything up to here has been read, and taken where it was meant; undefined: not known yet, it begins now. */
  #at: number | undefined;
  #held: ShardHistory | undefined;
  #heldBytes = 0;
  #hasBegun = false;
  #feed: HistoryFeed | undefined;
  #wake: () => void = () => undefined;
  #failure: { readonly error: unknown } | undefined;

  /** @param from undefined: from now on */
  constructor(shard: number, from: number | undefined, deps: ShardFollowerDeps) {
    this.shard = shard;
    this.#at = from;
    this.#deps = deps;
  }

  /** Whatever comes behind {@link ShardFollower.progress} will be told, or that it is gone. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Everything up to here has been taken; undefined: it is not known yet where to begin. */
  get progress(): number | undefined {
    if (this.#feed === undefined || this.#held !== undefined) return this.#at;
    return Math.max(this.at, this.#feed.at);
  }

  get at(): number {
    return this.#at ?? 0;
  }

  /** What waits to be taken. */
  get held(): ShardHistory | undefined {
    return this.#held;
  }

  /** Takes what waits; the shard is read on from there. */
  release(): void {
    if (this.#held?.type !== "changes") return;
    this.#at = this.#held.progress;
    this.#held = undefined;
    this.#wake();
  }

  /** Reads until `signal` fires, or the history is gone. @throws what is no failure of the shard */
  async run(signal: AbortSignal): Promise<void> {
    const { reader } = this.#deps;
    const now = await reader.now(this.shard, signal);
    if (now === undefined) return;
    this.#at ??= now;
    if (this.#at > now) {
      // A position of another history, such as that of a cluster that was made anew.
      this.#hold({ type: "compacted", oldest: now });
      return;
    }
    let waitMs = 0;
    if (this.#at === now) this.#begin();
    while (!signal.aborted) {
      // The feed wakes only for changes, so it would report a revision without any seconds late.
      // Clients that catch up wait for progress to reach `now`.
      const isBehind = this.at < now;
      if (this.#hasBegun && !isBehind && (await this.#followFeed())) {
        waitMs = 0;
        continue;
      }
      const read = await reader.read(this.shard, this.at, waitMs, signal);
      if (read === undefined) return;
      const answer = untilGone(read, (change) => this.#needsValue(change));
      if (answer.type === "compacted") {
        this.#hold(answer);
        return;
      }
      const idleMs = isBehind ? Math.min(POLL_MS, 2 * waitMs + LAG_WAIT_MS) : POLL_MS;
      waitMs = answer.progress > this.at ? 0 : idleMs;
      const changes = answer.changes.filter((change) => this.#deps.isMeant(change));
      if (changes.length === 0) this.#at = answer.progress;
      else this.#hold({ ...answer, changes });
      this.#begin();
      await this.#taken(signal);
    }
  }

  take(changes: readonly ShardChange[], progress: number): boolean {
    const held = this.#held;
    // Reading by itself it finds out what is left.
    if (changes.some((change) => change.isValueGone && this.#needsValue(change))) return false;
    if (held === undefined) {
      this.#at = this.progress;
      this.#hold({ type: "changes", changes, progress });
      return true;
    }
    const isFull = held.type !== "changes" || held.changes.length >= HELD.changes;
    if (isFull || this.#heldBytes >= HELD.bytes) return false;
    this.#held = { type: "changes", changes: [...held.changes, ...changes], progress };
    this.#heldBytes += bytesOf(changes);
    return true;
  }

  leave(failure?: { readonly error: unknown }): void {
    if (this.#held === undefined) this.#at = this.progress;
    this.#feed = undefined;
    this.#failure = failure;
    this.#wake();
  }

  /** @returns false when the feed is further; otherwise when the feed is over, and what it had told is taken */
  async #followFeed(): Promise<boolean> {
    this.#feed = this.#deps.feeds.join(this);
    if (this.#feed === undefined) return false;
    while (this.#feed !== undefined || this.#held !== undefined) await this.#woken();
    if (this.#failure !== undefined) throw this.#failure.error;
    return true;
  }

  async #taken(signal: AbortSignal): Promise<void> {
    while (this.#held !== undefined && !signal.aborted) await this.#woken();
  }

  /** Ends all waiting: to be called when the signal of `run` has fired. */
  stop(): void {
    this.#held = undefined;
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

  #hold(answer: ShardHistory): void {
    this.#held = answer;
    this.#heldBytes = answer.type === "changes" ? bytesOf(answer.changes) : 0;
    this.#deps.onNews(this);
  }
}

function bytesOf(changes: readonly ShardChange[]): number {
  return changes.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
