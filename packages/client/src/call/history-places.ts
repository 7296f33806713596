/**
 * Tracks a watch's position in each shard's history, down to the individual change.
 *
 * One revision can hold many changes, for example those of a batch. A watch that stops in the
 * middle of a revision records how many of them it has delivered. Servers can resume only at whole
 * revisions, so they resend the unfinished one, and {@link Repeats} drops the changes that were
 * already delivered.
 */
import type { Change, ShardRevision } from "@titan/proto";

/**
 * How far a watch has come in each shard's history. It is plain data: keep all of it, for example
 * as JSON, and a later watch in any process can resume there.
 */
export type WatchPosition = readonly {
  readonly shard: number;
  /** Every change up to this revision has been delivered. */
  readonly revision: number;
  /** How many changes of the next revision were delivered before the watch stopped. */
  readonly changes?: number | undefined;
  /** A fingerprint of the watched keys. A watch of other keys ignores `changes`. */
  readonly keys?: string | undefined;
  /** The keyspace's number, unless it is the default one. A recreated keyspace has another. */
  readonly keyspace?: number | undefined;
  /** The cluster's id, in the first element only. A recreated cluster has a different one. */
  readonly cluster?: string | undefined;
  /** Where the entries of `initial` continue. It is in an extra element that names no real shard. */
  readonly nextKey?: string | undefined;
}[];

interface Place {
  /** Every change up to this revision has been delivered. */
  revision: number;
  /** This many changes of the next revision have been delivered. */
  changes: number;
}

/**
 * The shard of the element that holds `nextKey`. Servers refuse it, so a release that does not know
 * `nextKey` fails instead of skipping the remaining entries.
 */
const NO_SHARD = 2 ** 32 - 1;

export class HistoryPlaces {
  readonly #keys: string;
  readonly #places = new Map<number, Place>();
  /** The keyspace's number, once known. The default keyspace needs none, as it is never dropped. */
  keyspace: number | undefined;
  cluster: string | undefined;
  /** The stored entries from this key on have yet to be delivered. */
  nextKey: Uint8Array | undefined;

  /** @param keys a fingerprint of the watched keys */
  constructor(from: WatchPosition, keys: string) {
    this.#keys = keys;
    this.keyspace = from.find((place) => place.keyspace !== undefined)?.keyspace;
    this.cluster = from.find((place) => place.cluster !== undefined)?.cluster;
    for (const { shard, revision, changes = 0, keys: counted, nextKey } of from) {
      if (nextKey !== undefined) {
        if (counted !== keys) {
          throw new RangeError(
            "from: the position was saved while a watch of another range was reading its initial entries",
          );
        }
        this.nextKey = Buffer.from(nextKey, "hex");
        continue;
      }
      // The count is ignored if it was taken for other keys. That may repeat changes, but never skips
      // any.
      this.#places.set(shard, { revision, changes: counted === keys ? changes : 0 });
    }
  }

  get position(): WatchPosition {
    const { keyspace, cluster } = this;
    const keys = this.#keys;
    const shards = [...this.#places].map(([shard, { revision, changes }], at) => ({
      shard,
      revision,
      ...(changes > 0 && { changes, keys }),
      ...(keyspace !== undefined && { keyspace }),
      ...(cluster !== undefined && at === 0 && { cluster }),
    }));
    if (this.nextKey === undefined) return shards;
    const nextKey = Buffer.from(this.nextKey).toString("hex");
    return [...shards, { shard: NO_SHARD, revision: 0, keys, nextKey }];
  }

  /** The position as servers understand it, in whole revisions. */
  get revisions(): ShardRevision[] {
    return [...this.#places].map(([shard, { revision }]) => ({ shard, revision }));
  }

  /** Whether every shard has reached `target`, and none is in the middle of a revision. */
  includes(target: readonly ShardRevision[]): boolean {
    return target.every(({ shard, revision }) => {
      const place = this.#places.get(shard);
      return place !== undefined && place.revision >= revision && place.changes === 0;
    });
  }

  copy(): HistoryPlaces {
    return new HistoryPlaces(this.position, this.#keys);
  }

  /** Makes the position for a watch of the same cluster and keyspace that begins now. */
  withoutRevisions(): HistoryPlaces {
    const places = this.copy();
    places.#places.clear();
    return places;
  }

  /** Notes that every change up to these revisions has been delivered. */
  reach(progress: readonly ShardRevision[]): void {
    for (const { shard, revision } of progress) this.#reach(shard, revision);
  }

  /** `change` comes next in its shard, so all revisions before its own are complete. */
  begin({ shard, entry }: Change): void {
    this.#reach(shard, (entry?.revision ?? 1) - 1);
  }

  /** Counts `change` as delivered. */
  finish({ shard }: Change): void {
    const place = this.#places.get(shard);
    if (place !== undefined) place.changes += 1;
  }

  /** Moves past one change of a frame, and past its revision if the frame shows that it is over. */
  pass(change: Change, following: Change | undefined, progress: readonly ShardRevision[]): void {
    this.begin(change);
    this.finish(change);
    if (following === undefined) this.reach(progress);
    else this.begin(following);
  }

  /** Returns the changes that a stream from this position will send again. */
  repeats(): Repeats {
    const unfinished = [...this.#places].filter(([, { changes }]) => changes > 0);
    return new Repeats(new Map(unfinished.map(([shard, place]) => [shard, { ...place }])));
  }

  #reach(shard: number, revision: number): void {
    const place = this.#places.get(shard);
    if (place === undefined) this.#places.set(shard, { revision, changes: 0 });
    else if (place.revision < revision) {
      place.revision = revision;
      place.changes = 0;
    }
  }
}

/** Recognises the changes that a new stream sends again. */
export class Repeats {
  readonly #places: Map<number, Place>;

  constructor(places: Map<number, Place>) {
    this.#places = places;
  }

  /**
   * Returns the changes that were not delivered before. Call it once for each frame, in the order
   * of arrival.
   */
  without(changes: readonly Change[]): readonly Change[] {
    return this.#places.size === 0 ? changes : changes.filter((change) => !this.#has(change));
  }

  #has({ shard, entry }: Change): boolean {
    const place = this.#places.get(shard);
    if (place === undefined) return false;
    const isRepeat = entry?.revision === place.revision + 1;
    if (isRepeat) place.changes -= 1;
    if (!isRepeat || place.changes === 0) this.#places.delete(shard);
    return isRepeat;
  }
}
