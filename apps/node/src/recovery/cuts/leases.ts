/** Keeps views for snapshots and backups until they are released, or are no longer renewed. */

import type { Clock } from "@titan/platform";

export type EndReason = "released" | "expired" | "age" | "disk" | "memory";

interface Lease<Held> {
  readonly held: Held;
  readonly openedMs: number;
  cancel?: () => void;
}

const REMEMBERED_ENDS = 4_096;

export class Leases<Held> {
  readonly #clock: Clock;
  readonly #leaseMs: number;
  readonly #onEnd: (held: Held, reason: EndReason) => void;
  /** The current leases by name, oldest first. */
  readonly #leases = new Map<string, Lease<Held>>();
  /** Why recent leases ended. This also reveals a release that arrived before its lease began. */
  readonly #ended = new Map<string, EndReason>();

  constructor(clock: Clock, leaseMs: number, onEnd: (held: Held, reason: EndReason) => void) {
    this.#clock = clock;
    this.#leaseMs = leaseMs;
    this.#onEnd = onEnd;
  }

  get size(): number {
    return this.#leases.size;
  }

  get oldestAgeMs(): number {
    const [oldest] = this.#leases.values();
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - oldest.openedMs;
  }

  get(name: string): Held | undefined {
    return this.#leases.get(name)?.held;
  }

  endOf(name: string): EndReason | undefined {
    return this.#ended.get(name);
  }

  /** Renews a lease, or starts it with `held`. @returns what the lease holds */
  extend(name: string, held: Held): Held {
    const lease = this.#leases.get(name) ?? { held, openedMs: this.#clock.monotonicMs() };
    lease.cancel?.();
    lease.cancel = this.#clock.schedule(this.#leaseMs, () => this.end(name, "expired"));
    this.#leases.set(name, lease);
    return lease.held;
  }

  end(name: string, reason: EndReason): void {
    const lease = this.#leases.get(name);
    if (lease !== undefined || !this.#ended.has(name)) this.#ended.set(name, reason);
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > REMEMBERED_ENDS) this.#ended.delete(oldest as string);
    if (lease === undefined) return;
    lease.cancel?.();
    this.#leases.delete(name);
    this.#onEnd(lease.held, reason);
  }

  /** Ends the leases that are at least this old. */
  endFromAge(ageMs: number, reason: EndReason, isExempt?: (held: Held) => boolean): void {
    const latestMs = this.#clock.monotonicMs() - ageMs;
    for (const [name, { held, openedMs }] of this.#leases) {
      if (openedMs <= latestMs && !isExempt?.(held)) this.end(name, reason);
    }
  }
}
