/**
 * Keeps the keyspace of a restore with `into` closed until it has all its keys. A closed keyspace
 * cannot be compared with the backup, so a checkpoint tells a resumed run where to continue.
 */

import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError } from "../model/errors.js";
import { checksumOf } from "../model/manifest.js";
import type { RestoreOptions } from "../model/options.js";
import { progressKeyspaceOfCopy } from "../model/progress-keyspaces.js";
import { BATCHES_PER_CHECKPOINT, RestoreProgress } from "./restore-progress.js";
import type { Chosen, RestoreSource } from "./restore-source.js";
import { currentKeyspaces, hasKeys, newestKeyspace } from "./restore-target.js";

interface CopyCheckpoint {
  /** Identifies the backup or the moment, and the keyspace and prefix in it. */
  readonly origin: string;
  /** The backup or the base, on which `position` depends. */
  readonly baseId: string;
  /** The ID of the keyspace that is filled, which changes if it is dropped and created again. */
  readonly keyspaceId: number | undefined;
  /** How many of the selected entries in the backup have been processed. */
  readonly position: number;
}

export const NOT_EMPTY_ADVICE =
  ": name a new keyspace, add the missing keys with --only-missing, or pass --replace";

export class ClosedCopy {
  readonly #into: string;
  readonly #progress: RestoreProgress<CopyCheckpoint>;
  #checkpoint: CopyCheckpoint;
  #isClosed = false;
  #hasBegun = false;
  #batches = 0;

  private constructor(calls: ClusterCalls, into: string, checkpoint: CopyCheckpoint) {
    this.#into = into;
    this.#progress = new RestoreProgress(calls, progressKeyspaceOfCopy(into));
    this.#checkpoint = checkpoint;
  }

  /**
   * Finds out whether a restore closes its keyspace, and where it continues. It changes nothing.
   * @returns undefined if the keyspace stays open
   * @throws BackupError `BACKUP_NOT_EMPTY` for an unfinished restore that this one does not resume
   */
  static async find(
    calls: ClusterCalls,
    { manifest, moment }: RestoreSource,
    { keyspaces: [saved], prefix }: Chosen,
    options: RestoreOptions,
  ): Promise<ClosedCopy | undefined> {
    const { into, existing, resume, ttl = "deadline" } = options;
    if (into === undefined || existing !== undefined) return undefined;
    const version = moment === undefined ? manifest.id : [manifest.clusterId, moment.restoredAt];
    const copy = new ClosedCopy(calls, into, {
      // `ttl` decides which expired keys the run has left out before its position.
      origin: checksumOf([version, saved?.name, prefix.toString("hex"), ttl]),
      baseId: manifest.id,
      keyspaceId: await newestKeyspace(calls, [{ name: into }]),
      position: 0,
    });
    if ((await currentKeyspaces(calls, [copy.#progress])).length > 0) {
      await copy.#resume(resume === true);
      return copy;
    }
    // The interrupted run left the keyspace open, or was abandoned. Applications may be using it.
    const isInUse =
      resume && copy.#checkpoint.keyspaceId !== undefined && (await hasKeys(calls, into));
    return isInUse ? undefined : copy;
  }

  /** Whether an interrupted run has passed all checks, and may have written keys. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** How many of the selected entries in the backup need not be written again. */
  get position(): number {
    return this.#checkpoint.position;
  }

  /** @throws BackupError `BACKUP_NOT_EMPTY` if an application has written since the checks */
  async close(): Promise<void> {
    if (!this.#isClosed) await this.#progress.create([this.#into]);
    if (!this.#hasBegun) await this.#progress.confirmEmpty([this.#into], NOT_EMPTY_ADVICE);
  }

  /** Saves the checkpoint that has to precede the first key. */
  begin(keyspaceId: number | undefined): Promise<void> {
    this.#checkpoint = { ...this.#checkpoint, keyspaceId };
    return this.#progress.save(this.#checkpoint);
  }

  /** Notes that a batch, and with it the first `position` entries, are written. */
  async reach(position: number): Promise<void> {
    this.#batches += 1;
    if (this.#batches % BATCHES_PER_CHECKPOINT === 0)
      await this.#progress.save({ ...this.#checkpoint, position });
  }

  /** Opens the keyspace. */
  finish(): Promise<void> {
    return this.#progress.drop();
  }

  async #resume(isAsked: boolean): Promise<void> {
    const [saved, own] = [await this.#progress.load(), this.#checkpoint];
    const isOther = saved !== undefined && saved.origin !== own.origin;
    if (isOther || !isAsked) {
      const problem = isOther
        ? `a restore of another backup, moment, keyspace, prefix or --ttl into "${this.#into}" is unfinished: resume it`
        : `a restore into "${this.#into}" is running or was interrupted: continue it with --resume`;
      const advice = `, or drop the keyspace ${this.#progress.name} to abandon it, which leaves the keys that it wrote`;
      throw new BackupError("BACKUP_NOT_EMPTY", problem + advice);
    }
    this.#isClosed = true;
    this.#hasBegun = saved !== undefined;
    if (saved?.baseId === own.baseId && saved.keyspaceId === own.keyspaceId)
      this.#checkpoint = saved;
  }
}
