/** Restores into empty keyspaces. It writes only absent keys, so any write may be repeated. */

import type { KeyValue } from "@titan/proto";
import { type ClusterCalls, quotasOf, restoreQuotas } from "../model/cluster-calls.js";
import { aged, sizeOf } from "../model/entries.js";
import {
  isEverything,
  type RestoreOptions,
  type RestoreResult,
  toSelection,
} from "../model/options.js";
import { toRestoredKey } from "./restore-changes.js";
import { checkLimits, type PlannedWrites } from "./restore-limits.js";
import { endWrites, inspectTarget, RestorePipeline } from "./restore-pipeline.js";
import { BATCHES_PER_CHECKPOINT, type Checkpoint, NO_PROGRESS } from "./restore-progress.js";
import {
  type AccessPlan,
  checkRoles,
  missingGrants,
  planAccess,
  protectionWarnings,
  restoreAccess,
} from "./restore-protection.js";
import {
  checkComplete,
  choose,
  hasPrefix,
  type RestoreSource,
  sourceWarnings,
} from "./restore-source.js";
import {
  checkUndropped,
  newestKeyspace,
  type RestorePlan,
  RestoreTarget,
} from "./restore-target.js";
import {
  BATCH,
  BATCHES_IN_FLIGHT,
  type KeyChanges,
  type Scope,
  SteppedWriter,
} from "./stepped-writer.js";

interface Job extends Pick<RestorePipeline, "calls" | "source" | "options" | "cluster"> {
  readonly pipeline: RestorePipeline;
  readonly plan: RestorePlan;
  readonly target: RestoreTarget;
  readonly resumed: Readonly<Checkpoint> | undefined;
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
  };
  const target = new RestoreTarget(calls, plan, progressKeyspace);
  const cluster = await inspectTarget(calls);
  const pipeline = new RestorePipeline(calls, source, options, cluster);
  const saved = await target.check(options.resume === true, cluster.status);
  // If retention has changed the base of a moment, positions differ, and the keys are written again.
  const isSameBase = (saved?.baseId ?? manifest.id) === manifest.id;
  const resumed = isSameBase ? saved : { ...NO_PROGRESS, fence: saved?.fence };
  const job = { calls, source, plan, target, options, cluster, pipeline, resumed };
  const { access, scope, planned } = await prepare(job);
  return pipeline.run(
    planned,
    () => openWriter(job, scope),
    (writer) => write(job, access, writer),
  );
}

/** Makes the checks that can refuse a restore. It writes nothing. */
async function prepare(job: Job) {
  const { calls, source, plan, target, options, cluster, resumed } = job;
  const { settings } = source;
  checkComplete(source, plan, options);
  const weaker = protectionWarnings(settings, cluster, options.encryption);
  const access = await planAccess(calls, settings, cluster.status, {
    access: options.access,
    isWholeCluster: plan.isWholeCluster,
    mayBeUnconfirmed: options.resume === true && resumed === undefined,
  });
  await checkRoles(calls, access);
  const mayExist = resumed === undefined ? 0 : BATCHES_PER_CHECKPOINT + BATCHES_IN_FLIGHT.most;
  const [expected, filled] = [{ ...(resumed ?? NO_PROGRESS) }, new Set<string>()];
  async function* preview(): AsyncGenerator<PlannedWrites> {
    for await (const batch of batches(job, expected)) {
      filled.add(batch.keyspace);
      yield batch;
      await report(job, "verify", expected);
    }
  }
  const tight = await checkLimits(preview(), mayExist, {
    ...cluster,
    spaceCheck: options.spaceCheck,
  });
  const scope = plan.keyspaces.filter(({ name }) => filled.has(name));
  if (resumed?.fence && (await SteppedWriter.highestRun(calls, scope)) > resumed.fence.run)
    throw target.superseded();
  const accessMode = access.mode ?? cluster.status.accessMode;
  const names = new Map(plan.keyspaces.map(({ name }) => [name, name]));
  const importsRoles = access.rules.length > 0;
  await job.pipeline.warn(
    ...tight,
    ...access.warnings,
    ...(accessMode === "off" ? [] : await missingGrants(calls, settings, names, importsRoles)),
    ...weaker,
    ...target.warnings,
    ...omissions(job),
    ...sourceWarnings(source, plan),
  );
  return { access, scope, planned: { keys: expected.keys, expired: expected.expired, accessMode } };
}

async function openWriter({ pipeline, target, cluster, resumed }: Job, scope: Scope) {
  // Another restore may have begun during the checks, and could write until the takeover.
  if (resumed === undefined) await target.check(false, cluster.status);
  const writer = await pipeline.openWriter(scope, resumed?.fence);
  if (resumed === undefined) await target.check(false, cluster.status);
  return writer;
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

async function write(job: Job, access: AccessPlan, writer: SteppedWriter) {
  const { calls, source, plan, target, resumed } = job;
  // If access control has to be turned on, that happens before any key is written. Otherwise users
  // are restored last, which keeps applications out until then.
  let keptAccess = access.mode && (await restoreAccess(calls, access));
  await job.pipeline.raiseRevisions();
  await target.begin(resumed !== undefined);
  // An attempt takes one step for its keys and one for its fence.
  const fence = { run: writer.position.run, step: writer.position.step + 2 };
  const progress = { ...(resumed ?? NO_PROGRESS), fence };
  // The reset checkpoint is saved first. Once a dropped keyspace has been created again, nothing
  // would show that the old checkpoint is invalid.
  if (resumed?.position === 0) await save(job, progress);
  await target.createKeyspaces();
  progress.newestKeyspace ??= await newestKeyspace(calls, plan.keyspaces);
  // The moment is recorded before the first key, so that a resumed run cannot choose another.
  await save(job, progress);
  // An application's write may have been under way as the keyspaces closed, and a restore that an
  // earlier release began may have left them open. Its value is newer than the backup's.
  await writer.step(changes(job, progress), { onlyAbsent: true });
  await endWrites(writer);
  await save(job, progress);
  await checkUndropped(calls, plan.keyspaces, progress.newestKeyspace);
  // Quotas come after the keys, which they would slow down or refuse.
  if (plan.prefix.length === 0) await restoreQuotas(calls, source.settings, plan.keyspaces);
  keptAccess ??= await restoreAccess(calls, access);
  await target.progress.drop();
  return { keys: progress.keys, expired: progress.expired, keptAccess };
}

function save(
  { target, source: { moment, manifest, cut } }: Job,
  progress: Checkpoint,
): Promise<void> {
  const origin = moment && { restoredAt: moment.restoredAt, cut, baseId: manifest.id };
  return target.progress.save({ ...progress, ...origin });
}

async function* changes(job: Job, progress: Checkpoint): AsyncGenerator<KeyChanges> {
  let written = 0;
  for await (const { keyspace, entries, clusterMs } of batches(job, progress)) {
    const reached = { ...progress };
    const onWritten = async (): Promise<void> => {
      written += 1;
      if (written % BATCHES_PER_CHECKPOINT === 0) await save(job, reached);
      await report(job, "restore", reached);
    };
    yield { keyspace, keys: entries.map((entry) => toRestoredKey(entry, clusterMs)), onWritten };
  }
}

/**
 * Yields the remaining writes in batches. At each yield, `progress` covers that batch and those
 * before it.
 */
async function* batches({ calls, source, plan, cluster }: Job, progress: Checkpoint) {
  const [{ limits }, { aheadMs }] = [cluster.status, cluster];
  const maxBytes = Math.min(BATCH.batchBytes, limits?.batchBytes ?? Infinity);
  const maxKeys = Math.min(BATCH.batchOperations, limits?.batchOperations ?? Infinity);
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
    const nowMs = calls.wallMs();
    const clusterMs = nowMs + aheadMs.cluster;
    const latestMs = Math.max(nowMs, nowMs + aheadMs.node, pinnedAtMs);
    const ageMs = plan.ttl === "deadline" ? latestMs - pinnedAtMs : 0;
    let entries: KeyValue[] = [];
    let bytes = 0;
    for (const saved of left) {
      const size = sizeOf(saved);
      if (entries.length >= maxKeys || (entries.length > 0 && bytes + size > maxBytes)) {
        yield { keyspace, entries, clusterMs };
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
    if (entries.length > 0) yield { keyspace, entries, clusterMs };
  }
}
