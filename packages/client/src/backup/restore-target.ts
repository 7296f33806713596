/**
 * Prepares a cluster for a restore, and keeps the progress there, in a keyspace that is named
 * after the backup and the options. So a restore can be resumed from any machine, and only in the
 * cluster in which it began.
 */
import { type ClusterCalls, hasReason } from "./cluster-calls.js";
import { BackupError, mismatch } from "./errors.js";
import { type BackupKeyspace, checksumOf } from "./manifest.js";
import { PROGRESS_KEYSPACE } from "./selection.js";

export interface RestorePlan {
  readonly backupId: string;
  readonly keyspaces: readonly BackupKeyspace[];
  readonly prefix: Buffer;
  readonly isWholeCluster: boolean;
  readonly ttl: "deadline" | "remaining";
}

export interface Checkpoint {
  /** Entries of the backup that are dealt with, whether they were selected or not. */
  position: number;
  keys: number;
  bytes: number;
  expired: number;
}

const CHECKPOINT_KEY = "checkpoint";

export class RestoreTarget {
  readonly #calls: ClusterCalls;
  readonly #plan: RestorePlan;
  readonly #name: string;

  constructor(calls: ClusterCalls, plan: RestorePlan) {
    this.#calls = calls;
    this.#plan = plan;
    this.#name = `titan-restore-${checksumOf(plan).slice(0, 16)}`;
  }

  /** Changes nothing. @throws BackupError `BACKUP_NOT_EMPTY`, `BACKUP_MISMATCH` */
  async check(resume: boolean): Promise<void> {
    const { keyspaces } = await this.#calls.read("listKeyspaces", {});
    const unfinished = keyspaces.find(({ name }) => PROGRESS_KEYSPACE.test(name))?.name;
    if (unfinished === this.#name && resume) return;
    if (unfinished !== undefined) {
      const message =
        unfinished === this.#name
          ? "this restore is running or was interrupted: continue it with --resume"
          : "a restore of another backup or with other options is unfinished: resume it, or " +
            `delete its keys and drop the keyspace ${unfinished}`;
      throw new BackupError("BACKUP_NOT_EMPTY", message);
    }
    for (const { name, defaultTtlMs } of keyspaces) {
      const saved = this.#plan.keyspaces.find((keyspace) => keyspace.name === name);
      if (saved !== undefined || this.#plan.isWholeCluster) await this.#checkEmpty(name);
      if (saved && saved.defaultTtlMs !== defaultTtlMs && this.#plan.prefix.length === 0) {
        throw mismatch(`keyspace "${name}" has another default TTL than in the backup: drop it`);
      }
    }
  }

  /** Creates the keyspaces. @returns where to continue */
  async begin(): Promise<Checkpoint> {
    const { client, options } = this.#calls;
    const own = { name: this.#name, defaultTtlMs: 0 };
    for (const { name, defaultTtlMs } of [own, ...this.#plan.keyspaces]) {
      if (name === "default") continue;
      const keyspace = { name, defaultTtlMs };
      await this.#calls.write("createKeyspace", { keyspace }).catch(unless("KEYSPACE_EXISTS"));
    }
    const progress = client.view<Checkpoint>({ keyspace: this.#name, values: "json" });
    const saved = await this.#calls.onNewKeyspace(() => progress.get(CHECKPOINT_KEY, options));
    return saved ?? { position: 0, keys: 0, bytes: 0, expired: 0 };
  }

  async save(checkpoint: Checkpoint): Promise<void> {
    const value = Buffer.from(JSON.stringify(checkpoint));
    const entries = [{ key: Buffer.from(CHECKPOINT_KEY), value, revision: 0, ttlMs: undefined }];
    await this.#calls.write("restoreEntries", { keyspace: this.#name, entries });
  }

  async finish(): Promise<void> {
    const { client, options } = this.#calls;
    await client.admin.dropKeyspace(this.#name, options).catch(unless("KEYSPACE_UNKNOWN"));
  }

  async #checkEmpty(keyspace: string): Promise<void> {
    const { client, options } = this.#calls;
    const { prefix } = this.#plan;
    const view = client.view({ keyspace, keys: "bytes" });
    for await (const _key of view.keys({ ...options, prefix, limit: 1 })) {
      const message =
        `keyspace "${keyspace}" already has keys${prefix.length > 0 ? " with this prefix" : ""}: ` +
        "restore into a new cluster, or only a keyspace or prefix that is empty";
      throw new BackupError("BACKUP_NOT_EMPTY", message);
    }
  }
}

function unless(reason: string): (error: unknown) => void {
  return (error) => {
    if (!hasReason(error, reason)) throw error;
  };
}
