/** Restores a backup. It writes each key's final value only, so any write may be repeated. */

import { checkOptions } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import { isClientError, withOutcome } from "../errors.js";
import { ClusterCalls, hasReason, restoreAccess, restoreQuotas } from "./cluster-calls.js";
import { BackupError, isBackupError, mismatch } from "./errors.js";
import { type BackupKeyspace, type BackupManifest, checksumOf } from "./manifest.js";
import {
  type BackupClient,
  type BackupSource,
  isEverything,
  PROGRESS_KEYSPACE,
  type RestoreOptions,
  type RestoreResult,
  selectKeyspaces,
  TRANSFER_OPTIONS,
  toSelection,
} from "./options.js";
import { type Chain, openChain } from "./verify.js";

const OPTIONS = { ...TRANSFER_OPTIONS, ttl: true } as const;
const BATCH_BYTES = 512 * 1024;
const BATCH_KEYS = 2048;
const BATCHES_IN_FLIGHT = 4;
const BATCHES_PER_CHECKPOINT = 16;

interface Job {
  readonly calls: ClusterCalls;
  readonly chain: Chain;
  readonly plan: RestorePlan;
  readonly target: RestoreTarget;
  readonly options: RestoreOptions;
}

/**
 * Restores a full backup, with its incremental ones in any order, into a cluster of any shape.
 * Nothing is written until all of them are verified and the cluster is found to have no keys where
 * they belong. After an error with the outcome `"unknown"`, call it again with `resume`.
 * @throws BackupError, ClientError; TypeError or RangeError for a wrong argument
 */
export async function restore(
  client: BackupClient,
  sources: BackupSource | readonly BackupSource[],
  options: RestoreOptions = {},
): Promise<RestoreResult> {
  checkOptions(options, OPTIONS, "restore()");
  if (![undefined, "deadline", "remaining"].includes(options.ttl)) {
    throw new TypeError('ttl must be "deadline" or "remaining"');
  }
  const calls = new ClusterCalls(client, options);
  const chain = await openChain(sources, options);
  try {
    const plan = planOf(chain.manifest, options);
    const target = new RestoreTarget(calls, plan);
    // An empty write shows that the node can restore and that the caller may.
    await calls.read("restoreEntries", { keyspace: "", entries: [] });
    await target.check(options.resume === true);
    return await run({ calls, chain, plan, target, options }).catch((error: unknown) => {
      throw partlyRestored(error);
    });
  } finally {
    await chain.close();
  }
}

function planOf(manifest: BackupManifest, options: RestoreOptions): RestorePlan {
  const selection = toSelection(options);
  const [wider = "", narrower = ""] = [selection.prefix, manifest.selection.prefix].sort();
  if (!narrower.startsWith(wider)) {
    throw mismatch("the backup was taken of another prefix: restore it without one");
  }
  return {
    backupId: manifest.id,
    keyspaces: selectKeyspaces(manifest.keyspaces, selection, "backup"),
    prefix: Buffer.from(narrower, "hex"),
    isWholeCluster: isEverything(selection) && isEverything(manifest.selection),
    ttl: options.ttl ?? "deadline",
  };
}

async function run(job: Job): Promise<RestoreResult> {
  const { calls, chain, plan, target, options } = job;
  const progress = await target.begin();
  await writeEntries(job, progress);
  await target.save(progress);
  // Quotas come after the keys, which they would slow down or refuse.
  if (plan.prefix.length === 0) await restoreQuotas(calls, chain.settings, plan.keyspaces);
  const withAccess = options.access ?? plan.isWholeCluster;
  const keptAccess = withAccess ? await restoreAccess(calls, chain.settings) : [];
  await target.finish();
  return { manifest: chain.manifest, keys: progress.keys, expired: progress.expired, keptAccess };
}

async function writeEntries(job: Job, progress: Checkpoint): Promise<void> {
  const { calls, chain, target, options } = job;
  const inFlight: Promise<Checkpoint>[] = [];
  let written = 0;
  const settleOldest = async (): Promise<void> => {
    const reached = await inFlight.shift();
    if (reached === undefined) return;
    written += 1;
    if (written % BATCHES_PER_CHECKPOINT === 0) await target.save(reached);
    const { keys, bytes, position } = reached;
    const fraction = position / chain.manifest.keys;
    await options.onProgress?.({ phase: "restore", keys, bytes, fraction });
  };
  try {
    for await (const batch of batches(job, progress)) {
      const reached = { ...progress };
      const write = calls.write("restoreEntries", batch).then(() => reached);
      write.catch(() => {});
      if (inFlight.push(write) >= BATCHES_IN_FLIGHT) await settleOldest();
    }
    while (inFlight.length > 0) await settleOldest();
  } finally {
    await Promise.allSettled(inFlight);
  }
}

/** The writes that are left. At each yield, `progress` covers that batch and those before it. */
async function* batches({ calls, chain, plan }: Job, progress: Checkpoint) {
  const { limits } = await calls.read("getStatus", {});
  const maxBytes = Math.min(BATCH_BYTES, limits?.batchBytes ?? BATCH_BYTES);
  const maxKeys = Math.min(BATCH_KEYS, limits?.batchOperations ?? BATCH_KEYS);
  const names = new Map(plan.keyspaces.map(({ id, name }) => [id, name]));
  const { prefix } = plan;
  let toSkip = progress.position;
  for await (const page of chain.pages()) {
    const left = page.entries.slice(toSkip);
    toSkip -= page.entries.length - left.length;
    const keyspace = names.get(page.keyspaceId);
    if (keyspace === undefined) {
      progress.position += left.length;
      continue;
    }
    const ageMs = plan.ttl === "deadline" ? Math.max(0, calls.wallMs() - page.pin.pinnedAtMs) : 0;
    let entries: KeyValue[] = [];
    let bytes = 0;
    for (const { key, value, ttlMs } of left) {
      const size = key.length + value.length;
      if (entries.length >= maxKeys || (entries.length > 0 && bytes + size > maxBytes)) {
        yield { keyspace, entries };
        entries = [];
        bytes = 0;
      }
      progress.position += 1;
      if (prefix.length > 0 && !prefix.equals(key.subarray(0, prefix.length))) continue;
      if (ttlMs !== undefined && ttlMs <= ageMs) {
        progress.expired += 1;
        continue;
      }
      entries.push({ key, value, revision: 0, ttlMs: ttlMs && ttlMs - ageMs });
      bytes += size;
      progress.keys += 1;
      progress.bytes += size;
    }
    if (entries.length > 0) yield { keyspace, entries };
  }
}

function partlyRestored(cause: unknown): unknown {
  const outcome = "unknown";
  if (isBackupError(cause)) return new BackupError(cause.code, cause.message, { cause, outcome });
  return isClientError(cause) ? withOutcome(cause, outcome, cause.message) : cause;
}

interface RestorePlan {
  readonly backupId: string;
  readonly keyspaces: readonly BackupKeyspace[];
  readonly prefix: Buffer;
  readonly isWholeCluster: boolean;
  readonly ttl: "deadline" | "remaining";
}

interface Checkpoint {
  /** Entries of the backup that are dealt with, whether they were selected or not. */
  position: number;
  keys: number;
  bytes: number;
  expired: number;
}

const CHECKPOINT_KEY = "checkpoint";

/**
 * Prepares a cluster for a restore, and keeps the progress there, in a keyspace that is named
 * after the backup and the options. So a restore can be resumed from any machine, and only in the
 * cluster in which it began.
 */
class RestoreTarget {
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
