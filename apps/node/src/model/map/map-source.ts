/** The newest map that this node knows, for all who work by it. */

import { type Timers, waitFor } from "../waiting.js";
import type { ClusterMap } from "./cluster-map.js";

/** It must not throw. */
type MapListener = (map: ClusterMap) => void;

export type MapView = Pick<MapSource, "current" | "onChange" | "reach">;

export class MapSource implements MapView {
  #current: ClusterMap;
  readonly #listeners = new Set<MapListener>();

  /** @param first what was known when the node last ran, or what it was founded with */
  constructor(first: ClusterMap) {
    this.#current = first;
  }

  /** Other nodes may know a newer one. */
  get current(): ClusterMap {
    return this.#current;
  }

  /** Takes a committed map. Older ones, as from a replay of the log, are ignored. */
  offer(map: ClusterMap): void {
    if (map.clusterId !== this.#current.clusterId || map.epoch <= this.#current.epoch) return;
    this.#current = map;
    for (const listener of [...this.#listeners]) listener(map);
  }

  /** @returns a function that ends the calls */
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
