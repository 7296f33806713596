/** Restores a backup. It writes each key's final value only, so any write may be repeated. */

import { checkOptions } from "@titan/platform";
import type {
  ClusterCapacity,
  GetStatusResponse,
  KeyValue,
  RestoreEntriesRequest,
} from "@titan/proto";
import { asUncertain } from "../call/outcomes.js";
import { ClusterCalls, quotasOf, restoreQuotas } from "./cluster-calls.js";
import { aged, sizeOf } from "./entries.js";
import { BackupError, isBackupError, mismatch } from "./errors.js";
import type { BackupManifest } from "./manifest.js";
import {
  type BackupClient,
  type BackupSource,
  isEverything,
  type RestoreOptions,
  type RestoreResult,
  selectKeyspaces,
  TRANSFER_OPTIONS,
  toSelection,
} from "./options.js";
import { incompleteWarning, SPLIT_TRANSACTIONS } from "./records.js";
import { checkLimits } from "./restore-limits.js";
import {
  type AccessPlan,
  planAccess,
  protectionWarnings,
  restoreAccess,
} from "./restore-protection.js";
import { latestNodeTime, MAX_MIN_TOKEN, raiseRevisions } from "./restore-revisions.js";
import { type Checkpoint, NO_PROGRESS, type RestorePlan, RestoreTarget } from "./restore-target.js";
import { type Chain, openChain } from "./verify.js";

const OPTIONS = { ...TRANSFER_OPTIONS, ttl: true, minToken: true, spaceCheck: true } as const;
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
  readonly status: GetStatusResponse;
  readonly capacity: ClusterCapacity | undefined;
  readonly resumed: Readonly<Checkpoint> | undefined;
}

interface Prepared {
  readonly access: AccessPlan;
  readonly warnings: string[];
}

/**
 * Restores a full backup, with its incremental ones in any order, into a cluster of any shape.
 * Nothing is written until all of them are verified and the cluster is found to have no keys where
 * they belong, room for them, and access control if the original had it.
 * After an error with the outcome `"unknown"`, call it again with `resume`.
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
  if (![undefined, true, false].includes(options.spaceCheck)) {
    throw new TypeError("spaceCheck must be true or false");
  }
  const { minToken = 0 } = options;
  if (!Number.isInteger(minToken) || minToken < 0 || minToken > MAX_MIN_TOKEN) {
    throw new RangeError(`minToken must be an integer from 0 to ${MAX_MIN_TOKEN}`);
  }
  const calls = new ClusterCalls(client, options);
  const chain = await openChain(sources, options);
  try {
    const plan = planOf(chain.manifest, options);
    const target = new RestoreTarget(calls, plan);
    // An empty write shows that the node can restore and that the caller may.
    const { maxSiblingBytes = 0, capacity } = await calls.read("restoreEntries", {
      keyspace: "",
      entries: [],
      withCapacity: true,
    });
    const status = await calls.read("getStatus", {});
    const supportsQuorum = maxSiblingBytes > 0;
    const support = { status, supportsQuorum, exemptsProgress: capacity?.exemptsProgress };
    const resumed = await target.check(options.resume === true, support);
    const job = { calls, chain, plan, target, options, status, capacity, resumed };
    const prepared = await prepare(job, maxSiblingBytes);
    return await run(job, prepared).catch((error: unknown) => {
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
    throw mismatch("the backup covers a different prefix: restore it without one");
  }
  return {
    backupId: manifest.id,
    keyspaces: selectKeyspaces(manifest.keyspaces, selection, "backup"),
    prefix: Buffer.from(narrower, "hex"),
    isWholeCluster: isEverything(selection) && isEverything(manifest.selection),
    ttl: options.ttl ?? "deadline",
  };
}

/** Makes the checks that can refuse a restore. It writes nothing. */
async function prepare(job: Job, maxSiblingBytes: number): Promise<Prepared> {
  const { calls, chain, plan, target, options, status, resumed } = job;
  const access = await planAccess(calls, chain.settings, status, {
    access: options.access,
    isWholeCluster: plan.isWholeCluster,
    mayBeUnconfirmed: options.resume === true && resumed === undefined,
  });
  const { quotas } = await calls.read("listQuotas", {});
  const mayExist = resumed === undefined ? 0 : BATCHES_PER_CHECKPOINT + BATCHES_IN_FLIGHT;
  const limits = {
    status,
    quotas,
    maxSiblingBytes,
    nodes: job.capacity?.nodes,
    spaceCheck: options.spaceCheck,
  };
  const warnings = [
    ...(await checkLimits(previewBatches(job), mayExist, limits)),
    ...access.warnings,
    ...protectionWarnings(chain.settings, status),
    ...target.warnings,
    ...omissions(job),
    ...(chain.tally.maySplitTransactions ? [SPLIT_TRANSACTIONS] : []),
  ];
  for (const warning of warnings) await options.onWarning?.(warning);
  return { access, warnings };
}

async function* previewBatches(job: Job): AsyncGenerator<RestoreEntriesRequest> {
  const progress = { ...(job.resumed ?? NO_PROGRESS) };
  for await (const batch of batches(job, progress)) {
    yield batch;
    await report(job, "verify", progress);
  }
}

async function report(
  { chain, options }: Job,
  phase: "verify" | "restore",
  { keys, bytes, position }: Checkpoint,
): Promise<void> {
  await options.onProgress?.({ phase, keys, bytes, fraction: position / chain.manifest.keys });
}

function* omissions({ chain, plan }: Job): Generator<string> {
  const left = chain.manifest.keyspaces.filter((one) => !plan.keyspaces.includes(one));
  if (left.length > 0) {
    yield `these keyspaces are not restored: ${left.map(({ name }) => name).join(", ")}`;
  }
  for (const { name } of plan.keyspaces) {
    if (chain.manifest.incomplete?.includes(name)) yield incompleteWarning(name);
  }
  if (plan.prefix.length === 0) return;
  for (const quota of quotasOf(chain.settings.quotas, plan.keyspaces)) {
    if (quota.maxBytes + quota.maxKeys + quota.maxRate === 0) continue;
    yield `the quota of keyspace "${quota.keyspace}" is not restored with a prefix`;
  }
}

async function run(job: Job, { access, warnings }: Prepared): Promise<RestoreResult> {
  const { calls, chain, plan, target, options, status, resumed } = job;
  const { manifest } = chain;
  // An open cluster is closed first. Otherwise users come last, which keeps applications out.
  let keptAccess = access.mode && (await restoreAccess(calls, access));
  const fencing = await raiseRevisions(calls, manifest, {
    nodeTimeMs: latestNodeTime(status, job.capacity?.wallMs),
    minToken: options.minToken,
  });
  if (fencing !== undefined) {
    warnings.push(fencing);
    await options.onWarning?.(fencing);
  }
  await target.createKeyspaces();
  const progress = { ...(resumed ?? NO_PROGRESS) };
  await writeEntries(job, progress);
  await target.save(progress);
  // Quotas come after the keys, which they would slow down or refuse.
  if (plan.prefix.length === 0) await restoreQuotas(calls, chain.settings, plan.keyspaces);
  keptAccess ??= await restoreAccess(calls, access);
  await target.finish();
  const { keys, expired } = progress;
  const accessMode = access.mode ?? status.accessMode;
  return { manifest, keys, expired, keptAccess, accessMode, warnings };
}

async function writeEntries(job: Job, progress: Checkpoint): Promise<void> {
  const { calls, target } = job;
  const inFlight: Promise<Checkpoint & { readonly late: number }>[] = [];
  let written = 0;
  /** Keys that expired on their way to the node. */
  let late = 0;
  const corrected = (one: Checkpoint): Checkpoint => ({
    position: one.position,
    bytes: one.bytes,
    keys: one.keys - late,
    expired: one.expired + late,
  });
  const settleOldest = async (): Promise<void> => {
    const oldest = await inFlight.shift();
    if (oldest === undefined) return;
    late += oldest.late;
    const reached = corrected(oldest);
    written += 1;
    if (written % BATCHES_PER_CHECKPOINT === 0) await target.save(reached);
    await report(job, "restore", reached);
  };
  try {
    for await (const batch of batches(job, progress)) {
      const reached = { ...progress };
      const write = calls
        .write("restoreEntries", batch)
        .then(({ expired = 0 }) => ({ ...reached, late: expired }));
      write.catch(() => {});
      if (inFlight.push(write) >= BATCHES_IN_FLIGHT) await settleOldest();
    }
    while (inFlight.length > 0) await settleOldest();
    Object.assign(progress, corrected(progress));
  } finally {
    await Promise.allSettled(inFlight);
  }
}

/** The writes that are left. At each yield, `progress` covers that batch and those before it. */
async function* batches({ calls, chain, plan, status }: Job, progress: Checkpoint) {
  const { limits } = status;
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
    const { pinnedAtMs } = page.pin;
    const asOfMs = plan.ttl === "deadline" ? Math.max(calls.wallMs(), pinnedAtMs) : undefined;
    const ageMs = (asOfMs ?? pinnedAtMs) - pinnedAtMs;
    let entries: KeyValue[] = [];
    let bytes = 0;
    for (const saved of left) {
      const size = sizeOf(saved);
      if (entries.length >= maxKeys || (entries.length > 0 && bytes + size > maxBytes)) {
        yield { keyspace, entries, asOfMs };
        entries = [];
        bytes = 0;
      }
      progress.position += 1;
      if (prefix.length > 0 && !prefix.equals(saved.key.subarray(0, prefix.length))) continue;
      const entry = aged(saved, ageMs);
      if (entry === undefined) {
        progress.expired += 1;
        continue;
      }
      entries.push(entry);
      bytes += size;
      progress.keys += 1;
      progress.bytes += size;
    }
    if (entries.length > 0) yield { keyspace, entries, asOfMs };
  }
}

function partlyRestored(cause: unknown): unknown {
  const outcome = "unknown";
  if (isBackupError(cause)) return new BackupError(cause.code, cause.message, { cause, outcome });
  return asUncertain(cause, "the restore is incomplete");
}
