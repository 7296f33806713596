/**
 * Refuses to write in a keyspace with a default TTL, where records and their index entries would expire
 * at different times. `KeyValueStore` cannot ask for that setting, so a probe writes, reads and deletes
 * one key in a single step. The setting can change, so writes repeat the probe at intervals.
 */
import type { CallOptions, KeyValueStore, StoredEntry } from "@titan/kv-common";
import { CollectionError } from "../../model/errors.js";

const INTERVAL_MS = 10_000;

export class DefaultTtlCheck {
  readonly #store: KeyValueStore<string>;
  readonly #name: string;
  readonly #nowMs: () => number;
  #isEmbedded = false;
  #dueMs = Number.NEGATIVE_INFINITY;
  #probe: Promise<CollectionError | undefined> | undefined;

  constructor(store: KeyValueStore<string>, name: string, nowMs: () => number) {
    this.#store = store;
    this.#name = name;
    this.#nowMs = nowMs;
  }

  get probeKey(): string {
    return `${this.#name}#probe`;
  }

  get isEmbedded(): boolean {
    return this.#isEmbedded;
  }

  /**
   * Learns the kind of backend from any entry. An entry without a revision comes from an embedded
   * store, which has no default TTL and needs no probes.
   */
  observe(entry: StoredEntry<string> | undefined): void {
    if (entry !== undefined) this.#isEmbedded = !("revision" in entry);
  }

  /**
   * Starts a probe if one is due, or joins the one that is running.
   * @returns undefined if none is due, or else a promise of the error, if any, that the write must
   *   throw
   */
  start(): Promise<CollectionError | undefined> | undefined {
    if (this.#isEmbedded || this.#nowMs() < this.#dueMs) return undefined;
    this.#probe ??= this.#run().finally(() => {
      this.#probe = undefined;
    });
    return this.#probe;
  }

  /** Probes at once, for the writes that define or build an index. */
  async enforce(options: CallOptions): Promise<void> {
    const refusal = this.#isEmbedded ? undefined : await this.#run(options);
    if (refusal !== undefined) throw refusal;
  }

  async #run(options?: CallOptions): Promise<CollectionError | undefined> {
    const key = this.probeKey;
    const then = [
      { type: "put", key, value: "" },
      { type: "get", key },
      { type: "delete", key },
    ] as const;
    // A failed probe is ignored here. The write that follows it will report the cause.
    const answer = (await this.#store.txn({ then }, options).catch(() => undefined))?.answers[1];
    if (answer?.type !== "get") return undefined;
    this.observe(answer.entry);
    const isAllowed = answer.entry?.ttlMs === undefined;
    this.#dueMs = this.#nowMs() + (isAllowed ? INTERVAL_MS : 0);
    if (isAllowed) return undefined;
    const message = `the collection ${this.#name} needs a keyspace without a default TTL, since its records and index entries would expire separately; if records were written since that TTL was set, remove it and call rebuild() before they expire`;
    return new CollectionError("COLLECTION_UNSUPPORTED", message);
  }
}
