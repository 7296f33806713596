/**
 * A short-lived cache of reads of keys that rarely change, such as a collection's definition. A
 * transaction may use a cached read instead of a request, because its commit validates the read's
 * revision.
 */

import { nameInKeyspace } from "@titan/kv-common";
import type { Timers } from "@titan/platform";
import type { Read } from "./reads.js";

/**
 * Entries expire after this time. A cluster rollback can reuse revisions, but takes longer than this.
 */
const KEEP_MS = 1_000;
const MAX_KEYS = 1_024;
const MAX_VALUE_BYTES = 16 * 1024;

export class RecentReads {
  readonly #clock: Timers;
  readonly #reads = new Map<string, { readonly read: Read; readonly untilMs: number }>();

  constructor(clock: Timers) {
    this.#clock = clock;
  }

  get(keyspace: string, name: string): Read | undefined {
    const kept = this.#reads.get(nameInKeyspace(keyspace, name));
    return kept !== undefined && this.#clock.monotonicMs() < kept.untilMs ? kept.read : undefined;
  }

  keep(keyspace: string, name: string, read: Read): void {
    if (this.#reads.size >= MAX_KEYS) this.#reads.clear();
    if (read.value === undefined || read.value.length > MAX_VALUE_BYTES) return;
    // Copy the value, since a view would keep a large response in memory.
    const copy = { ...read, value: new Uint8Array(read.value) };
    const untilMs = this.#clock.monotonicMs() + KEEP_MS;
    this.#reads.set(nameInKeyspace(keyspace, name), { read: copy, untilMs });
  }
}
