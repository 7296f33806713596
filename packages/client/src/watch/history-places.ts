/**
 * How far a watch has come in each shard's history, to the single change.
 *
 * One revision can hold many changes: those of a batch, of a transaction, of keys that ran out together. A watch that
 * stops among them keeps how many of them it has told, and for which keys, so that the next watch of these keys leaves out just
 * those. Servers know whole revisions only: they are asked for the unfinished one again, and {@link Repeats} takes out what is known.
 */
import type { Change, ShardRevision } from "@titan/proto";
import type { WatchPosition } from "./watch.js";

interface Place {
  /** Every change up to this revision has been told. */
  readonly revision: number;
  /** Of the revision behind it, so many changes have been told. */
  readonly changes: number;
}

export class HistoryPlaces {
  readonly #keys: string;
  readonly #places = new Map<number, Place>();
  /** Number of the keyspace, once it is known; never that of the default one, which is always the same. */
  keyspace: number | undefined;
  /** Id of the cluster, once it is known. */
  cluster: string | undefined;

  /** @param keys names the keys that are watched: the same text for the same keys */
  constructor(from: WatchPosition, keys: string) {
    this.#keys = keys;
    this.keyspace = from.find((place) => place.keyspace !== undefined)?.keyspace;
    this.cluster = from.find((place) => place.cluster !== undefined)?.cluster;
    for (const { shard, revision, changes = 0, keys: counted } of from) {
      // Among the changes of other keys the count means nothing: better told twice than never.
      this.#places.set(shard, { revision, changes: counted === keys ? changes : 0 });
    }
  }

  /** As plain data. */
  get position(): WatchPosition {
    const { keyspace, cluster } = this;
    const keys = this.#keys;
    return [...this.#places].map(([shard, { revision, changes }], at) => ({
      shard,
      revision,
      ...(changes > 0 && { changes, keys }),
      ...(keyspace !== undefined && { keyspace }),
      ...(cluster !== undefined && at === 0 && { cluster }),
    }));
  }

  /** What servers understand of it. */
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

  /** For a watch of the same cluster and keyspace that begins now. */
  withoutRevisions(): HistoryPlaces {
    const places = this.copy();
    places.#places.clear();
    return places;
  }

  /** Every change up to these revisions has been told. */
  reach(progress: readonly ShardRevision[]): void {
    for (const { shard, revision } of progress) {
      const place = this.#places.get(shard);
      if (place === undefined || place.revision < revision) {
        this.#places.set(shard, { revision, changes: 0 });
      }
    }
  }

  /** `change` comes next in its shard, so all revisions before its own are complete. */
  begin({ shard, entry }: Change): void {
    this.reach([{ shard, revision: (entry?.revision ?? 1) - 1 }]);
  }

  /** `change` has been told. */
  finish({ shard }: Change): void {
    const place = this.#places.get(shard);
    if (place !== undefined) this.#places.set(shard, { ...place, changes: place.changes + 1 });
  }

  /** What a server that is asked from here on will tell again. */
  repeats(): Repeats {
    return new Repeats(new Map(this.#places));
  }
}

/** Recognises the changes of unfinished revisions that had been told when a stream began. */
export class Repeats {
  readonly #places: Map<number, Place>;

  constructor(places: Map<number, Place>) {
    this.#places = places;
  }

  /** To be asked once for each change, in the order in which they come. */
  has({ shard, entry }: Change): boolean {
    const place = this.#places.get(shard);
    if (place === undefined || place.changes === 0) return false;
    if (entry?.revision !== place.revision + 1) {
      this.#places.delete(shard);
      return false;
    }
    this.#places.set(shard, { ...place, changes: place.changes - 1 });
    return true;
  }
}
