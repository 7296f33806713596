/**
 * Delivers hints in the background. A *hint* is a copy of a record that this node keeps for a replica
 * that missed a write, its *target*. If the target no longer holds the key, the hint goes to all
 * current replicas instead. A hint is removed only after its recipients have synced it.
 */

import { mayHandOver } from "../../model/map/map-source.js";
import { BackgroundLoop } from "../../model/waiting.js";
import type { HintStore } from "./hint-store.js";
import type { QuorumParts } from "./quorum-parts.js";
import { type QuorumRecord, sizeOfRecord, splitForTransfer } from "./record-codec.js";
import { keyspaceOfRecord } from "./store-keys.js";
import type { SyncedStore } from "./synced-store.js";

const INTERVAL_MS = 500;
const PAGE_KEYS = 256;
const PAGE_BYTES = 1024 * 1024;

export class HintedHandoff {
  readonly #parts: QuorumParts;
  readonly #hints: HintStore;
  readonly #store: SyncedStore;
  readonly #loop: BackgroundLoop<boolean>;
  /**
   * For each unreachable target, the map epoch at which its hints were found to have no other
   * recipient.
   */
  readonly #blockedAt = new Map<number, number>();

  constructor(parts: QuorumParts, hints: HintStore, store: SyncedStore) {
    this.#parts = parts;
    this.#hints = hints;
    this.#store = store;
    const pause = () => (hints.count > 0 || !hints.isCounted ? INTERVAL_MS : undefined);
    this.#loop = new BackgroundLoop(parts.clock, () => this.flush(), pause);
    hints.onWork = () => this.#loop.runIn(INTERVAL_MS);
  }

  get count(): number {
    return this.#hints.count;
  }

  get bytes(): number {
    return this.#hints.bytes;
  }

  get maxBytes(): number {
    return this.#hints.maxBytes;
  }

  start(): void {
    this.#loop.runIn(0);
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Tries to deliver all hints. A hint that gains a newer write during its delivery stays stored but
   * counts as delivered, so that a hot key cannot make every flush fail.
   * @returns whether every hint that existed at the time of the call has been delivered
   */
  async flush(): Promise<boolean> {
    try {
      await this.#store.open();
      await this.#store.settled();
      for (this.#hints.countPage(); !this.#hints.isCounted; this.#hints.countPage()) {
        await new Promise((resolve) => setImmediate(resolve));
      }
    } catch {
      // The store reports its own failures.
      return false;
    }
    const { nodes } = this.#parts.map.current;
    const results = nodes.map(({ number }) => this.#flushTarget(number).catch(() => false));
    return (await Promise.all(results)).every(Boolean);
  }

  async #flushTarget(target: number): Promise<boolean> {
    const { calls, epochs } = this.#parts;
    const startEpoch = epochs.current;
    let isComplete = true;
    let after: Uint8Array | undefined;
    // Only a new map can redirect the hints of an unreachable node, or drop their keyspace.
    const isAway = !calls.isReachable(target);
    if (isAway && this.#blockedAt.get(target) === startEpoch)
      return this.#hints.keys(target, after, 1).length === 0;
    let isBlocked = isAway;
    while (!this.#loop.isStopped) {
      const deliveries: Promise<boolean>[] = [];
      let bytes = 0;
      const keys = this.#hints.keys(target, after, PAGE_KEYS);
      if (keys.length === 0) {
        if (isBlocked) this.#blockedAt.set(target, startEpoch);
        return isComplete;
      }
      if (!mayHandOver(this.#parts.map)) return false;
      for (const storeKey of keys) {
        if (bytes >= PAGE_BYTES) break;
        after = storeKey;
        const recipients = this.#recipients(target, storeKey);
        if (!recipients.includes(target)) isBlocked = false;
        const record = recipients.every((node) => calls.isReachable(node))
          ? this.#hints.get(target, storeKey)
          : undefined;
        if (record === undefined) {
          isComplete = false;
          continue;
        }
        bytes += sizeOfRecord(record);
        deliveries.push(this.#deliver(target, recipients, storeKey, record).catch(() => false));
      }
      const results = await Promise.all(deliveries);
      // A recipient that refuses a whole page is not sent the rest.
      if (results.length > 1 && !results.includes(true)) return false;
      isComplete &&= !results.includes(false);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return false;
  }

  #recipients(target: number, storeKey: Uint8Array): readonly number[] {
    const { placement } = this.#parts;
    if (placement.keyspace(keyspaceOfRecord(storeKey)) === undefined) return [];
    const { holders } = placement.of(storeKey);
    return holders.includes(target) ? [target] : holders;
  }

  /** `record` must have been read in this tick, so that it is sent under the right epoch. */
  async #deliver(
    target: number,
    recipients: readonly number[],
    storeKey: Uint8Array,
    record: QuorumRecord,
  ): Promise<boolean> {
    const { epochs, peers, stats } = this.#parts;
    const epoch = epochs.current;
    for (const part of splitForTransfer(record)) {
      await Promise.all(recipients.map((node) => peers.replicate(node, epoch, storeKey, part)));
    }
    await this.#hints.remove(target, storeKey, record);
    if (recipients.length > 0) stats.hintsDelivered += 1;
    return true;
  }
}
