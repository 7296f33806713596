/**
 * Records, index entries and jobs are written without the keyspace's default TTL. A store that does not know
 * `SKIP_DEFAULT_TTL`, such as a program's own wrapper of a client, cannot do that. So before the first write, a
 * probe writes, reads and deletes one key in a single step, and writes are refused if it got a TTL.
 */
import type { CallOptions, KeyValueStore, StoredEntry } from "@titan/kv-common";
import { CollectionError } from "../../model/errors.js";

export class DefaultTtlCheck {
  readonly #store: KeyValueStore<string>;
  readonly #name: string;
  readonly #subject: string;
  #isEmbedded = false;
  #hasPassed = false;
  #probe: Promise<CollectionError | undefined> | undefined;

  /** @param subject such as "the queue mails" */
  constructor(store: KeyValueStore<string>, name: string, subject: string) {
    this.#store = store;
    this.#name = name;
    this.#subject = subject;
  }

  get probeKey(): string {
    return `${this.#name}#probe`;
  }

  get isEmbedded(): boolean {
    return this.#isEmbedded;
  }

  /**
   * Learns the kind of backend from any entry. An entry without a revision comes from an embedded
   * store, which has no default TTL and needs no probe.
   */
  observe(entry: StoredEntry<string> | undefined): void {
    if (entry !== undefined) this.#isEmbedded = !("revision" in entry);
  }

  /**
   * Starts a probe unless one has passed, or joins the one that is running.
   * @returns undefined if none is needed, or else a promise of the error, if any, that the write must
   *   throw
   */
  start(): Promise<CollectionError | undefined> | undefined {
    if (this.#isEmbedded || this.#hasPassed) return undefined;
    this.#probe ??= this.#run().finally(() => {
      this.#probe = undefined;
    });
    return this.#probe;
  }

  /** As `start`, within the limits of one call. @throws CollectionError `COLLECTION_UNSUPPORTED` */
  async enforce(options: CallOptions): Promise<void> {
    const refusal = this.#isEmbedded || this.#hasPassed ? undefined : await this.#run(options);
    if (refusal !== undefined) throw refusal;
  }

  async #run(options?: CallOptions): Promise<CollectionError | undefined> {
    const key = this.probeKey;
    const then = [
      { type: "put", key, value: "" },
      { type: "get", key },
      { type: "delete", key },
    ] as const;
    try {
      const answer = (await this.#store.txn({ then }, options)).answers[1];
      if (answer?.type !== "get") return undefined;
      this.observe(answer.entry);
      this.#hasPassed = answer.entry?.ttlMs === undefined;
      if (this.#hasPassed) return undefined;
    } catch {
      // The write that follows will report the cause.
      return undefined;
    }
    const message = `${this.#subject} would expire with the keyspace's default TTL: open it on the client itself, or use a keyspace without a default TTL`;
    return new CollectionError("COLLECTION_UNSUPPORTED", message);
  }
}
