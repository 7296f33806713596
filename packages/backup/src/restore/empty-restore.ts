/** Restores where there are no keys. It writes final values only, so any write may be repeated. */

import type {
  ClusterCapacity,
  GetStatusResponse,
  KeyValue,
  RestoreEntriesRequest,
} from "@titan/proto";
import { type ClusterCalls, quotasOf, restoreQuotas } from "../model/cluster-calls.js";
import { aged, sizeOf } from "../model/entries.js";
import { partlyRestored } from "../model/errors.js";
import {
  isEverything,
  type RestoreOptions,
  type RestoreResult,
  toSelection,
} from "../model/options.js";
import { checkLimits } from "./restore-limits.js";
import {
  type AccessPlan,
  planAccess,
  protectionWarnings,
  restoreAccess,
} from "./restore-protection.js";
import { latestNodeTime, raiseRevisions } from "./restore-revisions.js";
import { choose, hasPrefix, type RestoreSource, sourceWarnings } from "./restore-source.js";
import {
  type Checkpoint,
  checkUndropped,
  NO_PROGRESS,
  newestKeyspace,
  type RestorePlan,
  RestoreTarget,
} from "./restore-target.js";

const BATCH_BYTES = 512 * 1024;
const BATCH_KEYS = 2048;
const BATCHES_IN_FLIGHT = 4;
const BATCHES_PER_CHECKPOINT = 16;

interface Job {
  readonly calls: ClusterCalls;
  readonly source: RestoreSource;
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
  /** The progress once all is written. */
  readonly expected: Checkpoint;
}

/** @param progressKeyspace by default, it is named after the backup and the options */
export async function restoreIntoEmpty(
  calls: ClusterCalls,
  source: RestoreSource,
  options: RestoreOptions,
  progressKeyspace?: string,
): Promise<RestoreResult> {
  const { manifest } = source;
  const plan: RestorePlan = {
    backupId: manifest.id,
    ...choose(source, options),
    isWholeCluster: isEverything(toSelection(options)) && isEverything(manifest.selection),
    ttl: options.ttl ?? "deadline",
    ...(progressKeyspace !== undefined && { progressKeyspace }),
  };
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
  const saved = await target.check(options.resume === true, support);
  // If retention has changed the base of a moment, positions differ, and the keys are written again.
  const resumed = (saved?.baseId ?? manifest.id) === manifest.id ? saved : NO_PROGRESS;
  const job = { calls, source, plan, target, options, status, capacity, resumed };
  const prepared = await prepare(job, maxSiblingBytes);
  if (options.dryRun) return { ...resultOf(job, prepared, prepared.expected, []), dryRun: true };
  return run(job, prepared).catch((error: unknown) => {
    throw partlyRestored(calls.connection, error);
  });
}

/** Makes the checks that can refuse a restore. It writes nothing. */
async function prepare(job: Job, maxSiblingBytes: number): Promise<Prepared> {
  const { calls, source, plan, target, options, status, resumed } = job;
  const access = await planAccess(calls, source.settings, status, {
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
  const expected = { ...(resumed ?? NO_PROGRESS) };
  const warnings = [
    ...(await checkLimits(previewBatches(job, expected), mayExist, limits)),
    ...access.warnings,
    ...protectionWarnings(source.settings, status),
    ...target.warnings,
    ...omissions(job),
    ...sourceWarnings(source, plan),
  ];
  for (const warning of warnings) await options.onWarning?.(warning);
  return { access, warnings, expected };
}

async function* previewBatches(
  job: Job,
  progress: Checkpoint,
): AsyncGenerator<RestoreEntriesRequest> {
  for await (const batch of batches(job, progress)) {
    yield batch;
    await report(job, "verify", progress);
  }
}

async function report(
  { source, options }: Job,
  phase: "verify" | "restore",
  { keys, bytes, position }: Checkpoint,
): Promise<void> {
  const fraction = source.moment === undefined ? position / source.manifest.keys : undefined;
  await options.onProgress?.({ phase, keys, bytes, fraction });
}

function* omissions({ source, plan }: Job): Generator<string> {
  const left = source.keyspaces.filter((one) => !plan.keyspaces.includes(one));
  if (left.length > 0) {
    yield `these keyspaces are not restored: ${left.map(({ name }) => name).join(", ")}`;
  }
  if (plan.prefix.length === 0) return;
  for (const quota of quotasOf(source.settings.quotas, plan.keyspaces)) {
    if (quota.maxBytes + quota.maxKeys + quota.maxRate === 0) continue;
    yield `the quota of keyspace "${quota.keyspace}" is not restored with a prefix`;
  }
}

async function run(job: Job, prepared: Prepared): Promise<RestoreResult> {
  const { access, warnings } = prepared;
  const { calls, source, plan, target, options, status, resumed } = job;
  // An open cluster is closed first. Otherwise users come last, which keeps applications out.
  let keptAccess = access.mode && (await restoreAccess(calls, access));
  const nodeTimeMs = latestNodeTime(status, job.capacity?.wallMs);
  const fencing = await raiseRevisions(calls, source, nodeTimeMs, options.minToken);
  if (fencing !== undefined) {
    warnings.push(fencing);
    await options.onWarning?.(fencing);
  }
  const progress = { ...(resumed ?? NO_PROGRESS) };
  // Once a dropped keyspace exists again, nothing else shows that the checkpoint is void.
  if (resumed === NO_PROGRESS) await save(job, progress);
  await target.createKeyspaces();
  progress.newestKeyspace ??= await newestKeyspace(calls, plan.keyspaces);
  // The moment is recorded before the first key, so that a resumed run cannot choose another.
  await save(job, progress);
  await writeEntries(job, progress);
  await save(job, progress);
  await checkUndropped(calls, plan.keyspaces, progress.newestKeyspace);
  // Quotas come after the keys, which they would slow down or refuse.
  if (plan.prefix.length === 0) await restoreQuotas(calls, source.settings, plan.keyspaces);
  keptAccess ??= await restoreAccess(calls, access);
  await target.finish();
  return resultOf(job, prepared, progress, keptAccess);
}

function resultOf(
  { source: { manifest, moment }, status }: Job,
  { access, warnings }: Prepared,
  { keys, expired }: Checkpoint,
  keptAccess: readonly string[],
): RestoreResult {
  const accessMode = access.mode ?? status.accessMode;
  return { manifest, keys, expired, keptAccess, accessMode, warnings, ...moment };
}

function save(
  { target, source: { moment, manifest, cut } }: Job,
  progress: Checkpoint,
): Promise<void> {
  const origin = moment && { restoredAt: moment.restoredAt, cut, baseId: manifest.id };
  return target.save({ ...progress, ...origin });
}

async function writeEntries(job: Job, progress: Checkpoint): Promise<void> {
  const { calls } = job;
  const inFlight: Promise<Checkpoint & { readonly late: number }>[] = [];
  let written = 0;
  /** Keys that expired on their way to the node. */
  let late = 0;
  const corrected = (one: Checkpoint): Checkpoint => ({
    newestKeyspace: one.newestKeyspace,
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
    if (written % BATCHES_PER_CHECKPOINT === 0) await save(job, reached);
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
async function* batches({ calls, source, plan, status }: Job, progress: Checkpoint) {
  const { limits } = status;
  const maxBytes = Math.min(BATCH_BYTES, limits?.batchBytes ?? BATCH_BYTES);
  const maxKeys = Math.min(BATCH_KEYS, limits?.batchOperations ?? BATCH_KEYS);
  const names = new Map(plan.keyspaces.map(({ id, name }) => [id, name]));
  const { prefix } = plan;
  let toSkip = progress.position;
  for await (const page of source.pages()) {
    const left = page.entries.slice(toSkip);
    toSkip -= page.entries.length - left.length;
    const keyspace = names.get(page.keyspaceId);
    if (keyspace === undefined) {
      progress.position += left.length;
      continue;
    }
    const pinnedAtMs = page.asOfMs;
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
      if (!hasPrefix(saved.key, prefix)) continue;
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
