/**
 * Holds the newest cluster map that this node knows, and notifies listeners of changes.
 *
 * Maps come from the node's own Raft log or from peers. A history is *forked* if replicas have
 * committed different entries, for example after disks were rolled back. A peer's map is therefore
 * trusted less than the log.
 */

import { KvError } from "../kv/kv-error.js";
import { type Timers, waitFor } from "../waiting.js";
import type { ClusterMap } from "./cluster-map.js";

/** A listener must not throw. */
type MapListener = (map: ClusterMap) => void;

export type MapView = Pick<MapSource, "current" | "onChange" | "reach"> & {
  readonly isForked?: boolean;
  readonly applied?: ClusterMap;
};

export function forkedMap(): KvError {
  const message = "the cluster map has forked on this node: use another node, and run titan doctor";
  return new KvError({ code: "NOT_SERVING", message });
}

/**
 * Whether both maps can belong to one history, in which keyspace numbers and splits are never
 * undone.
 */
export function canFollow(later: ClusterMap, earlier: ClusterMap): boolean {
  const names = new Map(earlier.keyspaces.map(({ number, name }) => [number, name]));
  return (
    later.nextKeyspaceNumber >= earlier.nextKeyspaceNumber &&
    later.keyspaces.every(
      ({ number, name }) => number >= earlier.nextKeyspaceNumber || names.get(number) === name,
    ) &&
    earlier.shards.every(({ shard, origin }) => {
      const other = later.shards[shard]?.origin;
      return other?.parent === origin?.parent && other?.revision === origin?.revision;
    })
  );
}

/**
 * Whether this node may delete quorum records after handing them to other nodes. The records of a
 * dropped keyspace are stored nowhere else, so the node's own log must confirm the drop first.
 */
export function mayHandOver({ isForked, current, applied = current }: MapView): boolean {
  if (isForked === true) return false;
  if (applied === current) return true;
  const present = new Set(current.keyspaces.map(({ number }) => number));
  return applied.keyspaces.every(({ number, quorum }) => !quorum || present.has(number));
}

export class MapSource implements MapView {
  /** Set if this node's map belongs to a forked history. It then neither changes nor is passed on. */
  isForked = false;
  /**
   * Applies every entry that the meta group has committed. Never rejects.
   * @returns false if that is not possible, or there is no leader within `maxWaitMs`
   */
  catchUp: ((maxWaitMs: number) => Promise<boolean>) | undefined;
  /**
   * The latest map from this node's own log. In contrast, `current` may have come from a peer,
   * whose history may have forked.
   */
  applied: ClusterMap;
  #current: ClusterMap;
  readonly #listeners = new Set<MapListener>();

  /** @param first the map saved by the node's last run, or its initial map */
  constructor(first: ClusterMap) {
    this.#current = first;
    this.applied = first;
  }

  /** The newest map that this node knows. Other nodes may know a newer one. */
  get current(): ClusterMap {
    return this.#current;
  }

  /** Accepts a map from the log. An older map, as seen during a replay, does not become current. */
  offer(map: ClusterMap): void {
    if (map.clusterId === this.#current.clusterId) this.applied = map;
    this.#advance(map);
  }

  #advance(map: ClusterMap): void {
    if (this.isForked) return;
    if (map.clusterId !== this.#current.clusterId || map.epoch <= this.#current.epoch) return;
    this.#current = map;
    for (const listener of [...this.#listeners]) listener(map);
  }

  /** Takes a peer's map only if the log cannot be read, since that peer's history may have forked. */
  async adopt(map: ClusterMap, maxWaitMs = 0): Promise<void> {
    if (map.epoch <= this.#current.epoch || (await this.catchUp?.(maxWaitMs)) === true) return;
    if (canFollow(map, this.#current)) this.#advance(map);
  }

  /** @returns a function that unsubscribes */
  onChange(listener: MapListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves when the map has reached an epoch, after `timeoutMs`, or when `signal` aborts. */
  reach(epoch: number, clock: Timers, timeoutMs: number, signal: AbortSignal): Promise<void> {
    return waitFor(clock, timeoutMs, signal, (wake) => {
      const look = (): void => {
        if (this.#current.epoch >= epoch) wake();
      };
      queueMicrotask(look);
      return this.onChange(look);
    });
  }
}
