/**
 * The temporary keyspace in which a restore keeps its progress. So a restore can be resumed from
 * any machine, and only in the cluster in which it began. While that keyspace exists, the ones that
 * the restore fills are *closed*: they refuse all other calls.
 *
 * A restore saves a checkpoint before it writes a key. Until then, every key is an application's.
 */

import { type ClusterCalls, hasReason } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { BackupError, clusterTooOld } from "../model/errors.js";

export interface Checkpoint {
  /** The number of the backup's entries that have been processed, whether selected or not. */
  position: number;
  keys: number;
  bytes: number;
  expired: number;
  /** The time and number of the cut of a continuous backup. */
  cut?: number | undefined;
  restoredAt?: string | undefined;
  /** The base of that cut, on which `position` depends. */
  baseId?: string | undefined;
  /** See `newestKeyspace` in `restore-target.ts`. Absent with earlier releases. */
  newestKeyspace?: number | undefined;
  /**
   * The writer's run number, and the last step that an attempt may have used; see
   * `stepped-writer.ts`. Absent in the checkpoints of releases up to 0.2.0.
   */
  fence?: { run: number; step: number } | undefined;
}

export const NO_PROGRESS: Readonly<Checkpoint> = { position: 0, keys: 0, bytes: 0, expired: 0 };
export const BATCHES_PER_CHECKPOINT = 16;
export const WITH_KEYSPACES = { keyspace: "", entries: [], withKeyspaces: true };
const CHECKPOINT_KEY = "checkpoint";
/** An attempt to begin fails if somebody creates a keyspace at the same time. */
const MAX_BEGIN_ATTEMPTS = 8;

export class RestoreProgress<Saved extends object = Checkpoint> {
  readonly name: string;
  readonly #calls: ClusterCalls;

  constructor(calls: ClusterCalls, name: string) {
    this.#calls = calls;
    this.name = name;
  }

  /**
   * Creates the keyspace, and closes `keyspaces` in the same step.
   * @throws ClientError
   */
  async create(keyspaces: readonly string[]): Promise<void> {
    const calls = this.#calls;
    const keyspace = { name: this.name, defaultTtlMs: 0, quorum: undefined };
    for (let attempt = 1; ; attempt += 1) {
      const nextId = keyspaces.length === 0 ? undefined : await nextKeyspaceId(calls);
      const restore = nextId === undefined ? undefined : { keyspaces: [...keyspaces], nextId };
      try {
        await calls.write("createKeyspace", { keyspace, restore });
        return;
      } catch (error) {
        if (restore === undefined && hasReason(error, "KEYSPACE_EXISTS")) return;
        if (restoreStateOf(error) !== "outdated" || attempt === MAX_BEGIN_ATTEMPTS) throw error;
      }
    }
  }

  /**
   * Checks that no application has written to `keyspaces` before they closed. If one has, it ends
   * the restore, so that they serve again. Call it before the first checkpoint.
   * @throws BackupError `BACKUP_NOT_EMPTY`, ending in `advice`
   */
  async confirmEmpty(keyspaces: readonly string[], advice: string): Promise<void> {
    for (const closedKeyspace of keyspaces) {
      const probe = { keyspace: "", entries: [], closedKeyspace };
      if (!(await this.#calls.read("restoreEntries", probe)).hasKeys) continue;
      // Another run has resumed this restore in the meantime, so the keys may be its own.
      if ((await this.load()) !== undefined) return;
      await this.drop();
      const problem = `keyspace "${closedKeyspace}" was given keys while the restore began`;
      throw new BackupError("BACKUP_NOT_EMPTY", problem + advice);
    }
  }

  /** @returns undefined before the first checkpoint */
  async load(): Promise<Saved | undefined> {
    const { connection, options } = this.#calls;
    const read = () => connection.getJson(this.name, CHECKPOINT_KEY, options);
    return (await this.#calls.onNewKeyspace(read)) as Saved | undefined;
  }

  async save(checkpoint: Saved): Promise<void> {
    const value = Buffer.from(JSON.stringify(checkpoint));
    const entries = [{ key: Buffer.from(CHECKPOINT_KEY), value, revision: 0, ttlMs: undefined }];
    await this.#calls.write("restoreEntries", { keyspace: this.name, entries });
  }

  /** Ends the restore, which opens its keyspaces. */
  async drop(): Promise<void> {
    const { connection, options } = this.#calls;
    await connection.dropKeyspace(this.name, options).catch((error: unknown) => {
      if (!hasReason(error, "KEYSPACE_UNKNOWN")) throw error;
    });
  }
}

async function nextKeyspaceId(calls: ClusterCalls): Promise<number> {
  const nextId = (await calls.read("restoreEntries", WITH_KEYSPACES)).current?.nextId;
  if (nextId === undefined) throw clusterTooOld();
  return nextId;
}

export function restoreStateOf(error: unknown): string | undefined {
  return isClientError(error) ? error.metadata["restore"] : undefined;
}
