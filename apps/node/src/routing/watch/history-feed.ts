/**
 * Shares one reader of each shard's change history among all watches on this node. That reader is the
 * shard's *feed*. A watch that has caught up joins the feed as a *member*, and receives only the
 * changes of the keys that it watches.
 */

import { SpanTree, type TextSpan } from "@titan/kv-common";
import { addTo } from "../../model/collections.js";
import type { Reservation } from "../../model/memory-budget.js";
import type { ShardChange, ShardHistory } from "../../shard/shard-replica.js";
import { lockName } from "../../shard/state/lock-index.js";
import { isBulk } from "./history-pages.js";
import type { HistoryReader } from "./history-reader.js";

/** The changes of one read in one key range. All members that watch this range share the object. */
export interface HistoryFeedNews {
  readonly type: "changes";
  readonly changes: readonly ShardChange[];
  readonly progress: number;
  /** The size of the keys and values. */
  readonly bytes: number;
  /** Whether the value of any change is gone. */
  readonly isValueGone: boolean;
}

/** The part of a watch that follows one shard. */
export interface HistoryFeedMember {
  readonly shard: number;
  /** The revision up to which the member has read all changes. */
  readonly at: number;
  /** The memory of its watch, from which the feed may borrow for a larger read. */
  readonly memory?: Reservation | undefined;
  /**
   * Receives changes of the watched keys.
   * @returns false if the member cannot accept them, in which case it leaves the feed
   */
  take(news: HistoryFeedNews): boolean;
  /** Called when the membership ends. `failure` is set if the feed threw an unexpected error. */
  leave(failure?: { readonly error: unknown }): void;
}

/** The keys of a watch, and its members by shard. */
export interface HistoryFeedSubscription {
  /** The watched range of store keys, or undefined if the range is empty. */
  readonly span: TextSpan | undefined;
  readonly members: readonly HistoryFeedMember[];
}

/** The watches of one key range. Each is given as its members, by shard. */
type Audience = ReadonlySet<readonly HistoryFeedMember[]>;

/** How long a replica may hold a poll while it waits for a change. */
export const POLL_MS = 5_000;

export class HistoryFeeds {
  readonly #reader: HistoryReader;
  /** The feeds that have members, by shard. */
  readonly #feeds = new Map<number, HistoryFeed>();
  readonly #subscriptions = new SpanTree<readonly HistoryFeedMember[]>();
  #lastProgress: ReadonlyMap<number, number> = new Map();

  constructor(reader: HistoryReader) {
    this.#reader = reader;
  }

  /** Registers the key range of a watch. Call this before any of the watch's members joins a feed. */
  subscribe({ span, members }: HistoryFeedSubscription): void {
    if (span !== undefined) this.#subscriptions.add(span, members);
  }

  unsubscribe({ span, members }: HistoryFeedSubscription): void {
    if (span !== undefined) this.#subscriptions.delete(span, members);
    for (const member of members) this.#feeds.get(member.shard)?.dismiss(member);
  }

  /**
   * Returns the previous result if it equals `progress`. Watches that follow the feeds report the same
   * revisions, which can then be kept and encoded once.
   */
  shareProgress(progress: ReadonlyMap<number, number>): ReadonlyMap<number, number> {
    const last = this.#lastProgress;
    let isEqual = last.size === progress.size;
    progress.forEach((revision, shard) => (isEqual &&= last.get(shard) === revision));
    if (!isEqual) this.#lastProgress = progress;
    return this.#lastProgress;
  }

  /** @returns undefined if the feed is ahead of `member`, which must then catch up by itself */
  join(member: HistoryFeedMember): HistoryFeed | undefined {
    const { shard } = member;
    const known = this.#feeds.get(shard);
    if (known !== undefined) return known.admit(member) ? known : undefined;
    const feed = new HistoryFeed(shard, member.at, {
      reader: this.#reader,
      audiencesOf: ({ keyspace, key }) => this.#subscriptions.find(lockName(keyspace, key)),
      onEnd: () => this.#feeds.delete(shard),
    });
    this.#feeds.set(shard, feed);
    feed.admit(member);
    return feed;
  }
}

interface HistoryFeedDeps {
  readonly reader: HistoryReader;
  /** Returns all watches on a change's key, whether or not they have joined the feed. */
  readonly audiencesOf: (change: ShardChange) => readonly Audience[];
  readonly onEnd: () => void;
}

/** The feed of one shard. It polls the shard's history for as long as it has members. */
export class HistoryFeed {
  readonly #shard: number;
  readonly #deps: HistoryFeedDeps;
  readonly #members = new Set<HistoryFeedMember>();
  readonly #end = new AbortController();
  #at: number;

  constructor(shard: number, at: number, deps: HistoryFeedDeps) {
    this.#shard = shard;
    this.#at = at;
    this.#deps = deps;
    this.#run().catch((error: unknown) => this.#close({ error }));
  }

  /** The revision up to which all changes have been delivered to its members. */
  get at(): number {
    return this.#at;
  }

  /** @returns false if the feed has already passed the member's revision */
  admit(member: HistoryFeedMember): boolean {
    if (member.at < this.#at) return false;
    this.#members.add(member);
    return true;
  }

  dismiss(member: HistoryFeedMember): void {
    if (!this.#members.delete(member)) return;
    member.leave();
    if (this.#members.size === 0) this.#close();
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    const { reader } = this.#deps;
    for (let waitMs = POLL_MS; !signal.aborted;) {
      const [lender] = this.#members;
      const spare = lender?.memory;
      const answer = await reader.read(this.#shard, this.#at, waitMs, signal, { spare });
      if (answer === undefined || signal.aborted) return;
      // Only a read that does not wait can have several pages.
      waitMs = isBulk(answer) ? 0 : POLL_MS;
      // Each member then checks for itself how much history remains.
      if (answer.type === "compacted") this.#close();
      else this.#tell(answer);
    }
  }

  #tell({ changes, progress }: Extract<ShardHistory, { readonly type: "changes" }>): void {
    const byAudience = new Map<Audience, ShardChange[]>();
    for (const change of changes) {
      for (const audience of this.#deps.audiencesOf(change)) addTo(byAudience, audience, change);
    }
    for (const [audience, own] of byAudience) this.#tellAudience(audience, toNews(own, progress));
    // Advance last, because a member that leaves continues from the feed's previous position.
    this.#at = progress;
  }

  #tellAudience(audience: Audience, news: HistoryFeedNews): void {
    const { revision: first } = news.changes[0] as ShardChange;
    for (const members of audience) {
      const member = members[this.#shard];
      if (member === undefined || !this.#members.has(member)) continue;
      // A member that joined ahead of the feed has read some of the changes already.
      const own = member.at < first ? news : newsAfter(news, member.at);
      if (own.changes.length > 0 && !member.take(own)) this.dismiss(member);
    }
  }

  #close(failure?: { readonly error: unknown }): void {
    if (this.#end.signal.aborted) return;
    this.#end.abort();
    this.#deps.onEnd();
    const members = [...this.#members];
    this.#members.clear();
    for (const member of members) member.leave(failure);
  }
}

function toNews(changes: readonly ShardChange[], progress: number): HistoryFeedNews {
  const isValueGone = changes.some((change) => change.isValueGone === true);
  return { type: "changes", changes, progress, bytes: bytesOf(changes), isValueGone };
}

function newsAfter({ changes, progress }: HistoryFeedNews, at: number): HistoryFeedNews {
  const later = changes.filter(({ revision }) => revision > at);
  return toNews(later, progress);
}

/** The size of the keys and values of `changes`. */
export function bytesOf(changes: readonly ShardChange[]): number {
  return changes.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
