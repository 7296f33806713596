/**
 * A watch's position as the ID of a server-sent event, from which any node can resume:
 *
 *     CLUSTER-KEYSPACE-RANGE-PLACE.PLACE...
 *
 * `CLUSTER` and `RANGE` are fingerprints, `KEYSPACE` is a number, and there is one place for each
 * shard: the revision up to which all changes were delivered, in base 36, or nothing if that is not
 * known. One revision can hold many changes, so `_COUNT` may follow: how many changes of the next
 * revision were delivered. A resumed watch receives these again, and drops them.
 */

import { createHash } from "node:crypto";
import type { Change, KeyRange, ShardRevision, WatchResponse } from "@titan/proto";
import { invalidField } from "../../model/kv/kv-error.js";

interface Place {
  revision: number;
  delivered: number;
  /**
   * How many already delivered changes the resumed watch will still receive again, and must drop.
   */
  repeats: number;
}

const ID = /^([\da-f]{8})-(\d{1,9})-([\da-f]{8})-([\da-z_.]{1,32768})$/;
const PLACE = /^([\da-z]{1,10})(?:_([\da-z]{1,6}))?$/;

export class EventPosition {
  keyspaceNumber: number | undefined;
  #cluster: string | undefined;
  readonly #range: string;
  readonly #places = new Map<number, Place>();
  /** The encoded position of each shard, indexed by shard number. */
  readonly #texts: string[] = [];

  /** @throws KvError `FIELD_INVALID` */
  constructor({ prefix, start, end }: KeyRange, field: string, id: string | undefined) {
    this.#range = fingerprint([`${prefix.length} ${start.length} `, prefix, start, end]);
    if (id === undefined) return;
    const malformed = () => invalidField(field, "expected the id of an event of this API");
    const [, cluster, keyspace, range, places] = ID.exec(id) ?? [];
    if (places === undefined) throw malformed();
    this.#cluster = cluster;
    this.keyspaceNumber = Number(keyspace);
    for (const [shard, text] of places.split(".").entries()) {
      if (text === "") continue;
      const [, revision, count = "0"] = PLACE.exec(text) ?? [];
      if (revision === undefined) throw malformed();
      // The count is valid only for the same key range. Otherwise changes are repeated, so none is
      // lost.
      const delivered = range === this.#range ? Number.parseInt(count, 36) : 0;
      this.#set(shard, { revision: Number.parseInt(revision, 36), delivered, repeats: delivered });
    }
  }

  get id(): string {
    return `${this.#cluster}-${this.keyspaceNumber}-${this.#range}-${this.#texts.join(".")}`;
  }

  get revisions(): ShardRevision[] {
    return [...this.#places].map(([shard, { revision }]) => ({ shard, revision }));
  }

  /**
   * Records which cluster and keyspace a response comes from.
   * @returns false if the position is from another cluster
   */
  belongsTo({ clusterId, keyspaceNumber }: WatchResponse): boolean {
    if (clusterId === undefined) return true;
    const cluster = fingerprint([clusterId]);
    this.keyspaceNumber ??= keyspaceNumber;
    return (this.#cluster ??= cluster) === cluster;
  }

  /**
   * Advances the position past one change.
   * @returns false if the change was delivered before
   */
  pass({ shard, entry }: Change): boolean {
    const place = this.#reach(shard, (entry?.revision ?? 1) - 1);
    if (place.repeats > 0) {
      place.repeats -= 1;
      return false;
    }
    place.delivered += 1;
    this.#set(shard, place);
    return true;
  }

  /** Notes that every change up to these revisions has been delivered. */
  reach(progress: readonly ShardRevision[]): void {
    for (const { shard, revision } of progress) this.#reach(shard, revision);
  }

  #reach(shard: number, revision: number): Place {
    const known = this.#places.get(shard);
    if (known !== undefined && known.revision >= revision) return known;
    return this.#set(shard, { revision, delivered: 0, repeats: 0 });
  }

  #set(shard: number, place: Place): Place {
    const count = place.delivered > 0 ? `_${place.delivered.toString(36)}` : "";
    this.#places.set(shard, place);
    this.#texts[shard] = place.revision.toString(36) + count;
    return place;
  }
}

function fingerprint(parts: readonly (string | Uint8Array)[]): string {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest("hex").slice(0, 8);
}
