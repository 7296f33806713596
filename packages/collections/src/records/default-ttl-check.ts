/**
 * Refuses a keyspace with a default TTL, in which records and their index entries would expire at
 * different times. `KeyValueStore` cannot ask for that setting, so a probe writes, reads and deletes
 * one key in a single step. The setting can change, so writes repeat the probe at intervals.
 */
import type { CallOptions, KeyValueStore } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";

const INTERVAL_MS = 10_000;

export class DefaultTtlCheck {
  readonly #store: KeyValueStore<string>;
  readonly #name: string;
  readonly #nowMs: () => number;
  #dueMs = Number.NEGATIVE_INFINITY;
  #probe: Promise<CollectionError | undefined> | undefined;

  constructor(store: KeyValueStore<string>, name: string, nowMs: () => number) {
    this.#store = store;
    this.#name = name;
    this.#nowMs = nowMs;
  }

  /** Ends the probes. For embedded stores, which have no default TTL. */
  disable(): void {
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  /** Returns nothing if no probe is due. The promise resolves with the refusal, if there is one. */
  start(options?: CallOptions): Promise<CollectionError | undefined> | undefined {
    if (this.#probe === undefined && this.#nowMs() >= this.#dueMs) {
      this.#probe = this.#run(options).finally(() => {
        this.#probe = undefined;
      });
    }
    return this.#probe;
  }

  async #run(options: CallOptions | undefined): Promise<CollectionError | undefined> {
    const key = `${this.#name}#probe`;
    const then = [
      { type: "put", key, value: "" },
      { type: "get", key },
      { type: "delete", key },
    ] as const;
    // A reader may lack the right to write, and a writer meets the same failure in its own write.
    const result = await this.#store.txn({ then }, options).catch(() => undefined);
    const answer = result?.answers[1];
    if (answer?.type !== "get") return undefined;
    if (answer.entry?.ttlMs === undefined) {
      this.#dueMs = this.#nowMs() + INTERVAL_MS;
      return undefined;
    }
    const message = `the collection ${this.#name} needs a keyspace without a default TTL, since its records and index entries would expire separately`;
    return new CollectionError("COLLECTION_UNSUPPORTED", message);
  }
}
