/**
 * One reader for each shard's history, however many watches there are: those that have read as far as it does become its
 * members, and are told only of changes of their keys. A change that concerns nobody costs the same whether one watch waits or a
 * thousand.
 */
import type { ShardChange, ShardHistory } from "../../shard/shard-replica.js";
import type { KeySpan } from "../scan-range.js";
import type { HistoryReader } from "./history-reader.js";
import { SpanIndex } from "./span-index.js";

/** What one watch reads of one shard. */
export interface FeedMember {
  readonly shard: number;
  /** It has read everything up to here. */
  readonly at: number;
  /**
   * Takes changes of its keys, behind `feed.at`.
   * @returns false when it cannot, as too many wait to be taken from it: it leaves the feed without these
   */
  take(changes: readonly ShardChange[], progress: number): boolean;
  /** The feed is over for it, in good order or with a failure that is none of the shard's. */
  leave(failure?: { readonly error: unknown }): void;
}

/** The keys of a watch, and its members by shard. */
export interface FeedSubscription {
  readonly keyspace: number;
  /** `undefined`: none. */
  readonly span: KeySpan | undefined;
  readonly members: readonly FeedMember[];
}

/** How long a replica may let a question wait for a change. */
export const POLL_MS = 5_000;

/** The feeds of a node. */
export class HistoryFeeds {
  readonly #reader: HistoryReader;
  /** Those with members, by shard. */
  readonly #feeds = new Map<number, HistoryFeed>();
  /** By keyspace. */
  readonly #subscriptions = new Map<number, SpanIndex<readonly FeedMember[]>>();

  constructor(reader: HistoryReader) {
    this.#reader = reader;
  }

  /** To be called before a member joins. */
  subscribe({ keyspace, span, members }: FeedSubscription): void {
    if (span === undefined) return;
    const index = this.#subscriptions.get(keyspace) ?? new SpanIndex();
    this.#subscriptions.set(keyspace, index);
    index.add(span, members);
  }

  /** Its members leave, too. */
  unsubscribe({ keyspace, span, members }: FeedSubscription): void {
    const index = this.#subscriptions.get(keyspace);
    if (span !== undefined) index?.delete(span, members);
    if (index?.isEmpty === true) this.#subscriptions.delete(keyspace);
    for (const member of members) this.#feeds.get(member.shard)?.dismiss(member);
  }

  /** @returns undefined when the shard's feed is further than `member`, which has to read on by itself */
  join(member: FeedMember): HistoryFeed | undefined {
    const { shard } = member;
    const known = this.#feeds.get(shard);
    if (known !== undefined) return known.admit(member) ? known : undefined;
    const feed = new HistoryFeed(shard, member.at, {
      reader: this.#reader,
      membersAt: ({ keyspace, key }) => this.#membersAt(shard, keyspace, key),
      onEnd: () => this.#feeds.delete(shard),
    });
    this.#feeds.set(shard, feed);
    feed.admit(member);
    return feed;
  }

  #membersAt(shard: number, keyspace: number, key: Uint8Array): readonly FeedMember[] {
    const found = this.#subscriptions.get(keyspace)?.find(key) ?? [];
    return found.flatMap((members) => members[shard] ?? []);
  }
}

interface HistoryFeedDeps {
  readonly reader: HistoryReader;
  /** Everyone whose keys a change is of, members or not. */
  readonly membersAt: (change: ShardChange) => readonly FeedMember[];
  readonly onEnd: () => void;
}

/** Reads on as long as it has members. */
export class HistoryFeed {
  readonly #shard: number;
  readonly #deps: HistoryFeedDeps;
  readonly #members = new Set<FeedMember>();
  readonly #end = new AbortController();
  #at: number;

  constructor(shard: number, at: number, deps: HistoryFeedDeps) {
    this.#shard = shard;
    this.#at = at;
    this.#deps = deps;
    this.#run().catch((error: unknown) => this.#close({ error }));
  }

  /** Its members have been told of everything up to here. */
  get at(): number {
    return this.#at;
  }

  /** @returns false when the feed is further than the member */
  admit(member: FeedMember): boolean {
    if (member.at < this.#at) return false;
    this.#members.add(member);
    return true;
  }

  dismiss(member: FeedMember): void {
    if (!this.#members.delete(member)) return;
    member.leave();
    if (this.#members.size === 0) this.#close();
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      const answer = await this.#deps.reader.read(this.#shard, this.#at, POLL_MS, signal);
      if (answer === undefined || signal.aborted) return;
      // Each member finds out for itself what is left for it.
      if (answer.type === "compacted") this.#close();
      else this.#tell(answer);
    }
  }

  #tell({ changes, progress }: Extract<ShardHistory, { readonly type: "changes" }>): void {
    const news = new Map<FeedMember, ShardChange[]>();
    for (const change of changes) {
      for (const member of this.#deps.membersAt(change)) {
        if (!this.#members.has(member) || change.revision <= member.at) continue;
        const own = news.get(member);
        if (own === undefined) news.set(member, [change]);
        else own.push(change);
      }
    }
    // Whoever leaves goes on from where the feed was.
    for (const [member, own] of news) if (!member.take(own, progress)) this.dismiss(member);
    this.#at = progress;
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
