/** Restores a backup. It writes each key's final value only, so any write may be repeated. */
import { checkOptions } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import { ClientError, isClientError } from "../errors.js";
import { type Chain, openChain } from "./chain.js";
import { ClusterCalls } from "./cluster-calls.js";
import { restoreAccess, restoreQuotas } from "./cluster-settings.js";
import { BackupError, isBackupError, mismatch } from "./errors.js";
import type { BackupManifest } from "./manifest.js";
import {
  type BackupClient,
  type BackupSource,
  type RestoreOptions,
  type RestoreResult,
  TRANSFER_OPTIONS,
} from "./options.js";
import { type Checkpoint, type RestorePlan, RestoreTarget } from "./restore-target.js";
import { isEverything, selectKeyspaces, toSelection } from "./selection.js";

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
  if (!isClientError(cause)) return cause;
  const { code, message, reason, metadata, endpoint, attempts } = cause;
  return new ClientError({ code, message, reason, metadata, endpoint, attempts, cause, outcome });
}
