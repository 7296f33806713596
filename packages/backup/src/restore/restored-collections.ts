/** Tracks the collections that a restore writes into, because their indexes then need a rebuild. */

import { LiveCollections } from "@titan/kv-common/import";
import type { ClusterCalls } from "../model/cluster-calls.js";

export class RestoredCollections {
  readonly #calls: ClusterCalls;
  readonly #byKeyspace = new Map<string, LiveCollections>();
  readonly #marks: { keyspace: string; key: Buffer }[] = [];

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  /** Call it for each key that is to change, before anything is written. */
  async note(keyspace: string, key: Uint8Array, value?: Uint8Array): Promise<void> {
    const { connection, options } = this.#calls;
    const live =
      this.#byKeyspace.get(keyspace) ??
      new LiveCollections((range) => connection.keys(keyspace, { ...options, ...range }));
    this.#byKeyspace.set(keyspace, live);
    const mark = await live.note(key, value);
    if (mark !== undefined) this.#marks.push({ keyspace, key: mark });
  }

  get warnings(): string[] {
    return [...this.#byKeyspace].flatMap(([name, live]) => live.warnings(` in keyspace "${name}"`));
  }

  /**
   * Marks the collections for a rebuild. If a write is refused, for example by a quota, the restore
   * continues, and the user still gets the warning.
   */
  async mark(): Promise<void> {
    for (const mark of this.#marks) {
      const request = { ...mark, value: Buffer.alloc(0), ttlMs: 0, writeId: undefined };
      await this.#calls.write("put", request).catch(() => undefined);
    }
  }
}
