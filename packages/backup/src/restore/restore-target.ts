/** The keyspaces that a restore fills. */

import { isDeepStrictEqual } from "node:util";
import type { GetStatusResponse, Keyspace } from "@titan/proto";
import { type ClusterCalls, hasReason } from "../model/cluster-calls.js";
import type { QuorumLevel } from "../model/connection.js";
import { BackupError, mismatch, superseded } from "../model/errors.js";
import type { BackupKeyspace } from "../model/manifest.js";
import { findUnfinished, progressKeyspaceOf } from "../model/progress-keyspaces.js";
import {
  type Checkpoint,
  NO_PROGRESS,
  RestoreProgress,
  restoreStateOf,
  WITH_KEYSPACES,
} from "./restore-progress.js";

export interface RestorePlan {
  readonly backupId: string;
  readonly keyspaces: readonly BackupKeyspace[];
  readonly prefix: Buffer;
  readonly isWholeCluster: boolean;
  readonly ttl: "deadline" | "remaining";
}

const DEFAULT_KEYSPACE = "default";
const MAX_KEYSPACES = 1024;
const NOT_EMPTY_ADVICE =
  ": put back the missing keys with --only-missing, restore beside them with " +
  "--into KEYSPACE, overwrite and delete them with --replace, or restore into a new cluster";

/** Prepares a cluster for a restore. Its progress is named after the backup and the options. */
export class RestoreTarget {
  /** The warnings from `check` about keyspace settings that will stay different from the backup. */
  readonly warnings: string[] = [];
  readonly progress: RestoreProgress;
  readonly #calls: ClusterCalls;
  readonly #plan: RestorePlan;
  readonly #name: string;

  /** @param name the keyspace for the progress, by default named after the plan */
  constructor(calls: ClusterCalls, plan: RestorePlan, name: string = progressKeyspaceOf(plan)) {
    this.#calls = calls;
    this.#plan = plan;
    this.#name = name;
    this.progress = new RestoreProgress(calls, name);
  }

  /**
   * Checks that the restore may begin or resume, without changing anything.
   * @returns the checkpoint of an interrupted run, if there was one
   * @throws BackupError `BACKUP_NOT_EMPTY`, `BACKUP_MISMATCH`
   */
  async check(resume: boolean, status?: GetStatusResponse): Promise<Checkpoint | undefined> {
    const { keyspaces } = await this.#calls.read("listKeyspaces", {});
    const unfinished = findUnfinished(keyspaces);
    const isResumed = unfinished === this.#name && resume;
    if (unfinished !== undefined && !isResumed) {
      const message =
        unfinished === this.#name
          ? "this restore is running or was interrupted: continue it with --resume"
          : "a restore of another backup or with other options is unfinished: resume it, or " +
            `drop the keyspace ${unfinished} to abandon it, which leaves the keys that it wrote`;
      throw new BackupError("BACKUP_NOT_EMPTY", message);
    }
    const checkpoint = isResumed ? await this.progress.load() : undefined;
    // A listing at the keyspace's own read quorum (R) could miss keys that the restore would then
    // replace.
    const down = unreachableHolder(status);
    const level = down === undefined ? "all" : "quorum";
    for (const { name, defaultTtlMs, quorum } of keyspaces) {
      const saved = this.#plan.keyspaces.find((keyspace) => keyspace.name === name);
      if (!isResumed && saved && quorum && down !== undefined) throw holderDown(down, name);
      if (!isResumed && (saved || this.#plan.isWholeCluster))
        await checkEmpty(this.#calls, name, quorum && level, NOT_EMPTY_ADVICE);
      if (saved === undefined || saved.defaultTtlMs === defaultTtlMs) continue;
      const difference = `keyspace "${name}" has a different default TTL than in the backup`;
      // The default keyspace cannot be dropped, so `begin` alters it, unless it already has a TTL of
      // its own.
      const isAltered = name === DEFAULT_KEYSPACE && defaultTtlMs === 0 && checkpoint === undefined;
      if (isAltered && this.#plan.prefix.length === 0) continue;
      if (!isResumed && this.#plan.prefix.length === 0) {
        if (name !== DEFAULT_KEYSPACE) throw mismatch(`${difference}: drop it`);
        throw mismatch(
          `${difference}: remove it with \`titan keyspace alter ${name} --default-ttl none\``,
        );
      }
      this.warnings.push(`${difference}, and keeps it`);
    }
    for (const saved of this.#plan.keyspaces) {
      const present = keyspaces.find(({ name }) => name === saved.name);
      if (present === undefined) checkCreatable(saved, status);
      else this.#compareKind(saved, present);
    }
    const names = [...keyspaces, ...this.#plan.keyspaces].map(({ name }) => name);
    const { size } = new Set(names.filter((name) => name !== this.#name));
    if (size > MAX_KEYSPACES) {
      throw mismatch(
        `the restore needs ${size} keyspaces, and the maximum is ${MAX_KEYSPACES}: choose fewer with --keyspace`,
      );
    }
    if (!isResumed) return undefined;
    if (checkpoint === undefined) return NO_PROGRESS;
    // A keyspace that was dropped since has lost the keys that the checkpoint counts.
    const present = new Set(keyspaces.map(({ name }) => name));
    const isIntact = this.#plan.keyspaces.every(({ name }) => present.has(name));
    const renewed = await recreated(this.#calls, this.#plan.keyspaces, checkpoint.newestKeyspace);
    for (const { name, quorum } of renewed) {
      const advice =
        ", and was dropped and created again since the restore began: drop it, then resume";
      // A keyspace that still refuses calls has not been written by any application.
      await checkEmpty(this.#calls, name, quorum && level, advice).catch((error: unknown) => {
        if (restoreStateOf(error) !== "unfinished") throw error;
      });
    }
    return isIntact && renewed.length === 0
      ? checkpoint
      : { ...NO_PROGRESS, fence: checkpoint.fence };
  }

  /** The refusal to resume a restore that would overwrite a later one. */
  superseded(): BackupError {
    return superseded(
      `, so this one cannot be resumed: drop the keyspace ${this.#name}, and restore what is still needed with --only-missing or --replace`,
    );
  }

  /**
   * Closes the keyspaces, unless an interrupted run has done so.
   * @throws BackupError `BACKUP_NOT_EMPTY` if an application has written since {@link check}
   */
  async begin(isResumed: boolean): Promise<void> {
    if (isResumed && (await this.progress.load()) !== undefined) return;
    const { keyspaces, prefix } = this.#plan;
    if (!isResumed) await this.progress.create(keyspaces.map(({ name }) => name));
    const present = await currentKeyspaces(this.#calls, keyspaces);
    await this.progress.confirmEmpty(
      present.map(({ name }) => name),
      NOT_EMPTY_ADVICE,
    );
    if (prefix.length === 0) await this.#restoreDefaultTtl(present);
  }

  async createKeyspaces(): Promise<void> {
    const { keyspaces } = await this.#calls.read("listKeyspaces", {});
    for (const keyspace of this.#plan.keyspaces) {
      if (keyspaces.some(({ name }) => name === keyspace.name)) continue;
      await createKeyspace(this.#calls, keyspace);
    }
  }

  async #restoreDefaultTtl(present: readonly BackupKeyspace[]): Promise<void> {
    const name = DEFAULT_KEYSPACE;
    const defaultTtlMs = this.#plan.keyspaces.find((one) => one.name === name)?.defaultTtlMs;
    const current = present.find((one) => one.name === name)?.defaultTtlMs;
    if (!defaultTtlMs || current !== 0) return;
    await this.#calls.write("alterKeyspace", { name, defaultTtlMs, force: false });
  }

  #compareKind(saved: BackupKeyspace, present: Keyspace): void {
    checkKind(saved, present);
    const { name, quorum } = saved;
    if (isDeepStrictEqual({ ...quorum }, { ...present.quorum })) return;
    this.warnings.push(
      `keyspace "${name}" has different quorum settings than in the backup, and keeps them`,
    );
  }
}

type Named = readonly { readonly name: string }[];

/** Returns those of `keyspaces` that exist in the cluster. */
export async function currentKeyspaces(
  calls: ClusterCalls,
  keyspaces: Named,
): Promise<BackupKeyspace[]> {
  const { current } = await calls.read("restoreEntries", WITH_KEYSPACES);
  const names = new Set(keyspaces.map(({ name }) => name));
  return current?.keyspaces.filter(({ name }) => names.has(name)) ?? [];
}

/**
 * Returns the highest id among the keyspaces. A keyspace that is dropped and recreated gets a
 * higher id, which reveals the drop.
 */
export async function newestKeyspace(
  calls: ClusterCalls,
  keyspaces: Named,
): Promise<number | undefined> {
  const ids = (await currentKeyspaces(calls, keyspaces)).map(({ id }) => id);
  return ids.length === 0 ? undefined : Math.max(...ids);
}

async function recreated(calls: ClusterCalls, keyspaces: Named, newest: number | undefined) {
  if (newest === undefined) return [];
  return (await currentKeyspaces(calls, keyspaces)).filter(({ id }) => id > newest);
}

/** @throws BackupError `BACKUP_MISMATCH` if a keyspace has lost what was restored into it */
export async function checkUndropped(
  calls: ClusterCalls,
  keyspaces: Named,
  newest: number | undefined,
): Promise<void> {
  if (newest === undefined) return;
  const current = await currentKeyspaces(calls, keyspaces);
  const intact = new Set(current.filter(({ id }) => id <= newest).map(({ name }) => name));
  const lost = keyspaces.find(({ name }) => !intact.has(name));
  if (lost === undefined) return;
  throw mismatch(
    `keyspace "${lost.name}" was dropped during the restore, with the keys that it had by then`,
  );
}

export async function hasKeys(
  { connection, options }: ClusterCalls,
  keyspace: string,
  consistency?: QuorumLevel,
): Promise<boolean> {
  const range = { ...options, prefix: Buffer.alloc(0), consistency, limit: 1 };
  for await (const _key of connection.keys(keyspace, range)) return true;
  return false;
}

/**
 * Checks the whole keyspace, also for a restore of a prefix: only a keyspace that nobody uses can be
 * closed until it has all its keys.
 * @throws BackupError `BACKUP_NOT_EMPTY`, ending in `advice`
 */
export async function checkEmpty(
  calls: ClusterCalls,
  keyspace: string,
  consistency: QuorumLevel | undefined,
  advice: string,
): Promise<void> {
  if (!(await hasKeys(calls, keyspace, consistency))) return;
  throw new BackupError("BACKUP_NOT_EMPTY", `keyspace "${keyspace}" already has keys${advice}`);
}

export async function createKeyspace(
  calls: ClusterCalls,
  { name, defaultTtlMs, quorum }: Omit<BackupKeyspace, "id">,
): Promise<void> {
  const method = quorum === undefined ? "createKeyspace" : "createQuorumKeyspace";
  const keyspace = { name, defaultTtlMs, quorum };
  await calls.write(method, { keyspace }).catch((error: unknown) => {
    if (!hasReason(error, "KEYSPACE_EXISTS")) throw error;
  });
}

export function checkKind({ name, quorum }: BackupKeyspace, present: Keyspace): void {
  if ((quorum === undefined) === (present.quorum === undefined)) return;
  const kind = quorum === undefined ? "Raft" : "quorum";
  throw mismatch(
    `keyspace "${name}" is a ${kind} keyspace in the backup, but not in this cluster: drop it if it has no keys that you need, or restore into another cluster`,
  );
}

export function holderDown(node: string, keyspace: string): BackupError {
  return mismatch(
    `node ${node} is not responding and may have keys of quorum keyspace "${keyspace}": start it, remove it with \`titan leave ${node} --force\` if it is lost, or choose other keyspaces with --keyspace`,
  );
}

export function unreachableHolder(status: GetStatusResponse | undefined): string | undefined {
  const { nodes = [], shards = [] } = status?.cluster ?? {};
  const holders = new Set(shards.flatMap(({ replicas }) => replicas.map((one) => one.nodeNumber)));
  return nodes.find(({ node, reachable }) => !reachable && holders.has(node?.number ?? 0))?.node
    ?.nodeId;
}

export function checkCreatable(
  { name, quorum }: BackupKeyspace,
  status: GetStatusResponse | undefined,
): void {
  if (quorum === undefined) return;
  const needed = Math.max(quorum.r, quorum.w);
  const { replicationFactor = 1, nodes = [] } = status?.cluster ?? {};
  const replicas = Math.min(replicationFactor, nodes.length);
  if (needed <= replicas) return;
  throw mismatch(
    `quorum keyspace "${name}" needs ${needed} replicas, and this cluster has ${replicas}: create it first with a lower --r and --w`,
  );
}
