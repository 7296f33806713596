/** Keeps a restore out of the collections and queues that its target already has. */

import { CollectionGuard } from "@titan/kv-common/import";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError } from "../model/errors.js";
import { type Comparison, differences } from "./live-comparison.js";

/** Whether a prefix can select only some keys of a collection or a queue. */
export function selectsPart(prefix: Buffer): boolean {
  return prefix.subarray(0, -1).includes("#");
}

export class RestoredCollections {
  readonly #calls: ClusterCalls;
  readonly #isBypassed: boolean;
  readonly #guards = new Map<string, CollectionGuard>();

  constructor(calls: ClusterCalls, isBypassed: boolean) {
    this.#calls = calls;
    this.#isBypassed = isBypassed;
  }

  /** The guard of a keyspace, which has to note each key that is to change before any is written. */
  in(keyspace: string): CollectionGuard {
    const { connection, options } = this.#calls;
    const guard =
      this.#guards.get(keyspace) ??
      new CollectionGuard(
        (range) => connection.entries(keyspace, { ...options, ...range }),
        this.#isBypassed,
      );
    this.#guards.set(keyspace, guard);
    return guard;
  }

  /**
   * Admits the collections that hold nothing but keys of the backup, as after an interrupted
   * restore. Completing one makes it equal to the backup, so its indexes are right.
   */
  async admitUnfinished(comparison: Comparison): Promise<void> {
    if (this.#refusals().length === 0 || selectsPart(comparison.prefix)) return;
    const changed = new RestoredCollections(this.#calls, false);
    for await (const { keyspace, keys } of differences({ ...comparison, replaces: true })) {
      for (const { action, wanted } of keys) {
        if (action !== "overwritten" && action !== "deleted") continue;
        await changed.in(keyspace).note(wanted.key);
      }
    }
    for (const [keyspace, guard] of this.#guards) guard.admitUnlessIn(changed.in(keyspace));
  }

  /** @throws BackupError `BACKUP_NOT_EMPTY` */
  check(): void {
    const [refusal] = this.#refusals();
    if (refusal === undefined) return;
    throw new BackupError("BACKUP_NOT_EMPTY", `${refusal} (in a program: bypassCollections: true)`);
  }

  get warnings(): string[] {
    return [...this.#guards].flatMap(([name, guard]) => guard.warnings(inKeyspace(name)));
  }

  /**
   * Marks the collections for a rebuild. If a write is refused, for example by a quota, the restore
   * continues, and the user still gets the warning.
   */
  async mark(): Promise<void> {
    for (const [keyspace, { marks }] of this.#guards) {
      for (const key of marks) {
        // It is a batch of one, because a plain put cannot skip the keyspace's default TTL.
        const value = { key, value: Buffer.alloc(0), ttlMs: 0, skipDefaultTtl: true };
        const operations = [{ operation: { $case: "put", value } } as const];
        const request = { keyspace, operations, allowNonAtomic: false, writeId: undefined };
        await this.#calls.write("batch", request).catch(() => undefined);
      }
    }
  }

  #refusals(): string[] {
    return [...this.#guards].flatMap(([name, guard]) => guard.refusal(inKeyspace(name)) ?? []);
  }
}

function inKeyspace(name: string): string {
  return ` in keyspace "${name}"`;
}
