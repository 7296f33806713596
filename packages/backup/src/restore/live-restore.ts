/**
 * Restores into a cluster that is in use. It writes only the differences from the backup, so it
 * needs no saved progress: running it again continues it. The exception is a keyspace that it
 * copies into an empty one; see `closed-copy.ts`. It changes no users and no settings of existing
 * keyspaces.
 */

import type { GetStatusResponse, Keyspace, KeyspaceQuota } from "@titan/proto";
import { type ClusterCalls, quotasOf } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import {
  PROGRESS_KEYSPACE,
  type RestoreOptions,
  type RestoreResult,
  toSelection,
} from "../model/options.js";
import { findUnfinished } from "../model/progress-keyspaces.js";
import { ClosedCopy, NOT_EMPTY_ADVICE } from "./closed-copy.js";
import {
  type Comparison,
  type Differences,
  differences,
  type LiveTarget,
} from "./live-comparison.js";
import { checkLimits, type PlannedWrites } from "./restore-limits.js";
import {
  endWrites,
  inspectTarget,
  RestorePipeline,
  type TargetCluster,
} from "./restore-pipeline.js";
import { exposureOf, missingGrants, protectionWarnings } from "./restore-protection.js";
import {
  type Chosen,
  checkComplete,
  choose,
  incompleteWarnings,
  type RestoreSource,
  sourceWarnings,
} from "./restore-source.js";
import {
  checkCreatable,
  checkEmpty,
  checkKind,
  checkUndropped,
  createKeyspace,
  currentKeyspaces,
  holderDown,
  newestKeyspace,
  unreachableHolder,
} from "./restore-target.js";
import { RestoredCollections, selectsPart } from "./restored-collections.js";
import { bytesOf, type KeyChanges, type SteppedWriter } from "./stepped-writer.js";

type Action = Differences["keys"][number]["action"];
type Counts = Record<Action, number>;

/** By how much the puts and the deletes change a keyspace's usage. */
interface Growth extends Record<"puts" | "deletes", { keys: number; bytes: number }> {
  /** Whether the backup has an unexpired key in this keyspace. */
  isBackedUp: boolean;
}

interface Job extends Comparison {
  readonly source: RestoreSource;
  readonly options: RestoreOptions;
  readonly collections: RestoredCollections;
  readonly copy: ClosedCopy | undefined;
}

const PUTS: readonly Action[] = ["created", "overwritten"];
const UNFINISHED =
  "a restore into empty keyspaces is unfinished: if it has keys left for these keyspaces, it fails and cannot be resumed";
const KEYSPACE_NAME = /^[a-z][a-z0-9_-]{0,63}$/;

export async function restoreLive(
  calls: ClusterCalls,
  source: RestoreSource,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const chosen = choose(source, options);
  checkChoice(source, chosen, options);
  const cluster = await inspectTarget(calls);
  const pipeline = new RestorePipeline(calls, source, options, cluster);
  const { status, quotas } = cluster;
  const { keyspaces } = await calls.read("listKeyspaces", {});
  const copy = await ClosedCopy.find(calls, source, chosen, options);
  const found = await targetsOf(calls, keyspaces, chosen, options, status);
  const targets = found.map((target) => ({ ...target, filledTo: copy?.position }));
  const [replaces, ttl] = [options.existing === "replace", options.ttl ?? "deadline"];
  const collections = new RestoredCollections(calls, options.bypassCollections === true);
  const job = {
    calls,
    source,
    targets,
    prefix: chosen.prefix,
    replaces,
    ttl,
    options,
    collections,
    copy,
  };
  const warnings = [...accessWarnings(job, cluster), ...sourceWarnings(source, chosen)];
  if (findUnfinished(keyspaces) !== undefined) warnings.push(UNFINISHED);
  const [planned, growths] = [noCounts(), new Map<string, Growth>()];
  const { spaceCheck } = options;
  const limits = { ...cluster, quotas: [], spaceCheck };
  // The run that began a copy has found room for it, and has used an unknown part of that room.
  const mayExist = copy?.hasBegun ? Infinity : 0;
  warnings.push(...(await checkLimits(plan(job, planned, growths), mayExist, limits)));
  if (!options.force) checkDeletes(growths, planned);
  if (options.resume) await collections.admitUnfinished(job);
  collections.check();
  const deletesFirst = !copy?.hasBegun && checkQuotas(growths, quotas);
  const needed = { ...job, targets: targets.filter((one) => isNeeded(job, one, growths)) };
  warnings.push(...originWarnings(needed, status), ...planWarnings(needed, planned, quotas));
  const names = new Map(needed.targets.map(({ saved, name }) => [saved.name, name]));
  if (status.accessMode !== "off")
    warnings.push(...(await missingGrants(calls, source.settings, names)));
  await pipeline.warn(...warnings, ...collections.warnings);
  const open = () =>
    pipeline.openWriter(needed.targets.map(({ name, saved }) => ({ ...saved, name })));
  return pipeline.run(outcomeOf(planned), open, async (writer) => {
    await copy?.close();
    // Even the cluster that the backup came from may have been rolled back to lower revisions.
    await pipeline.raiseRevisions();
    // Marks collections for an index rebuild. Replacing whole collections needs no marks: it leaves
    // no stale entries, and would delete the marks again.
    if (!replaces || selectsPart(chosen.prefix)) await collections.mark();
    const counts = await write(needed, writer, planned, deletesFirst);
    await copy?.finish();
    if (counts.locks > planned.locks) await pipeline.warn(locksWarning(counts));
    return outcomeOf(counts);
  });
}

function outcomeOf({ expired, ...changes }: Counts) {
  return { keys: changes.created + changes.overwritten, expired, changes };
}

function checkChoice(source: RestoreSource, chosen: Chosen, options: RestoreOptions): void {
  const { manifest, outdated = [] } = source;
  const { into, existing, keyspaces } = options;
  const names = chosen.keyspaces.map(({ name }) => name);
  const which = `choose with --keyspace from ${names.join(", ")}`;
  if (into !== undefined && names.length !== 1)
    throw mismatch(`--into takes one keyspace: ${which}`);
  if (into !== undefined && (!KEYSPACE_NAME.test(into) || PROGRESS_KEYSPACE.test(into))) {
    throw mismatch(
      `--into takes a name of 1 to 64 of a-z, 0-9, "-" and "_" that begins with a letter, not ${JSON.stringify(into)}`,
    );
  }
  if (existing !== "replace") return checkComplete(source, chosen, options);
  if (keyspaces === undefined && (names.length !== 1 || chosen.prefix.length === 0)) {
    throw mismatch(
      `--replace deletes keys, so it must be limited to a keyspace or a prefix: ${which}`,
    );
  }
  const uncopied = source.uncopied?.[0];
  if (uncopied !== undefined) {
    throw mismatch(
      `quorum keyspace "${uncopied.name}" had not been copied by that moment, so --replace would delete all its keys: choose a later time`,
    );
  }
  if (manifest.missingShards.length > 0) {
    throw mismatch(
      "the backup lacks whole shards, whose keys --replace would delete: use --only-missing or --into",
    );
  }
  const [problem] = [...incompleteWarnings(source, chosen), ...outdated];
  if (problem === undefined || options.force) return;
  throw mismatch(
    `${problem}. --replace would also undo the writes that the backup lacks: choose another backup or moment, or accept that with --force`,
  );
}

/** Refuses a replace that only deletes, which usually means a wrong prefix, time or backup. */
function checkDeletes(growths: ReadonlyMap<string, Growth>, { expired }: Counts): void {
  for (const [keyspace, { isBackedUp, deletes }] of growths) {
    if (isBackedUp || deletes.keys === 0) continue;
    const hint = expired > 0 ? ", restore expired keys with --ttl remaining" : "";
    throw mismatch(
      `the backup has no ${expired > 0 ? "unexpired " : ""}keys there, so --replace would only delete keys of "${keyspace}" (${-deletes.keys}): check the keyspace, the prefix and the time${hint}, or delete them with --force`,
    );
  }
}

function locksWarning({ locks }: Counts): string {
  return `locks are neither removed nor brought back (${locks})`;
}

/**
 * Whether a keyspace takes part in the restore. A restore by prefix alone does not recreate a
 * dropped keyspace that had no keys under that prefix.
 */
function isNeeded(job: Job, { name, exists }: LiveTarget, growths: ReadonlyMap<string, Growth>) {
  if (exists || job.prefix.length === 0 || isNamed(job)) return true;
  return growths.get(name)?.isBackedUp === true;
}

function isNamed({ options: { keyspaces, into } }: Job): boolean {
  return keyspaces !== undefined || into !== undefined;
}

/** Warnings that the backup may not be the one that the caller intended. */
function* originWarnings(job: Job, { cluster }: GetStatusResponse): Generator<string> {
  const { source, prefix, targets, options } = job;
  if (options.existing !== undefined && source.manifest.clusterId !== cluster?.clusterId) {
    yield "the backup is of another cluster";
  }
  if (prefix.toString("hex") !== toSelection(options).prefix) {
    yield `the backup covers only the prefix ${JSON.stringify(prefix.toString())}, so other keys stay as they are`;
  }
  for (const { name, exists } of targets) {
    if (!exists && !isNamed(job)) yield `keyspace "${name}" does not exist, so it is created`;
  }
}

async function targetsOf(
  calls: ClusterCalls,
  keyspaces: readonly Keyspace[],
  chosen: Chosen,
  { into, existing, resume }: RestoreOptions,
  status: GetStatusResponse,
): Promise<LiveTarget[]> {
  const targets: LiveTarget[] = [];
  const down = unreachableHolder(status);
  for (const saved of chosen.keyspaces) {
    const name = into ?? saved.name;
    const present = keyspaces.find((one) => one.name === name);
    targets.push({ saved, name, exists: present !== undefined, isDegraded: down !== undefined });
    if (present === undefined) checkCreatable({ ...saved, name }, status);
    else checkKind({ ...saved, name }, present);
    // A listing without all replicas could miss a key. That key must not survive a replace, or make
    // a keyspace look empty.
    const needsAll = existing === "replace" || (existing === undefined && !resume);
    if (present?.quorum && down !== undefined && needsAll) throw holderDown(down, name);
    if (present === undefined || existing !== undefined || resume) continue;
    await checkEmpty(calls, name, present.quorum && "all", NOT_EMPTY_ADVICE);
  }
  return targets;
}

function accessWarnings({ source: { settings }, options }: Job, cluster: TargetCluster) {
  const warnings = protectionWarnings(settings, cluster, options.encryption);
  const exposure = exposureOf(settings, cluster.status);
  if (exposure === undefined) return warnings;
  const problem = `${exposure} and is not here`;
  if (options.access === false)
    return [`${problem}: the restored keys are unprotected`, ...warnings];
  throw mismatch(
    `${problem}: run titan access enable first, or restore the keys unprotected with --no-access`,
  );
}

function noCounts(): Counts {
  return { created: 0, overwritten: 0, deleted: 0, unchanged: 0, kept: 0, locks: 0, expired: 0 };
}

/** Compares all keys once, and yields the writes that the restore would make. */
async function* plan(
  job: Job,
  counts: Counts,
  growths: Map<string, Growth>,
): AsyncGenerator<PlannedWrites> {
  const { onChange, onProgress } = job.options;
  const progress = { keys: 0, bytes: 0 };
  for await (const { keyspace, keys } of differences(job)) {
    const none = { puts: { keys: 0, bytes: 0 }, deletes: { keys: 0, bytes: 0 } };
    const growth = growths.getOrInsert(keyspace, { ...none, isBackedUp: false });
    const exists = job.targets.some((target) => target.name === keyspace && target.exists);
    const guard = exists && job.copy === undefined ? job.collections.in(keyspace) : undefined;
    for (const { action, wanted, liveBytes } of keys) {
      const value = wanted.values[0]?.value;
      if (action === "kept" || action === "unchanged") await guard?.noteKept(wanted.key, value);
      counts[action] += 1;
      growth.isBackedUp ||= wanted.values.length > 0;
      progress.keys += 1;
      progress.bytes += bytesOf(wanted);
      if (action === "deleted") {
        growth.deletes.keys -= 1;
        growth.deletes.bytes -= liveBytes;
      } else if (action === "created" || action === "overwritten") {
        growth.puts.keys += Number(action === "created");
        growth.puts.bytes += bytesOf(wanted) - liveBytes;
      } else continue;
      await guard?.note(wanted.key, value);
      if (onChange !== undefined) await onChange({ action, keyspace, key: wanted.key });
    }
    for (const kind of PUTS) {
      const entries = keys.flatMap(({ action, entry }) => (action === kind && entry) || []);
      if (entries.length > 0) yield { keyspace, entries, overwrites: kind === "overwritten" };
    }
    await onProgress?.({ phase: "verify", ...progress, fraction: undefined });
  }
}

/**
 * @returns whether the puts fit only after the deletes
 * @throws BackupError `BACKUP_MISMATCH` if they do not fit even then
 */
function checkQuotas(growths: ReadonlyMap<string, Growth>, quotas: readonly KeyspaceQuota[]) {
  let deletesFirst = false;
  for (const { keyspace, maxKeys, maxBytes, usedKeys, usedBytes } of quotas) {
    const growth = growths.get(keyspace);
    if (growth === undefined) continue;
    const units = [
      ["keys", usedKeys, maxKeys],
      ["bytes", usedBytes, maxBytes],
    ] as const;
    for (const [unit, used, max] of units) {
      const peak = used + growth.puts[unit];
      if (max === 0 || growth.puts[unit] <= 0 || peak <= max) continue;
      deletesFirst = true;
      const total = peak + growth.deletes[unit];
      if (total <= max) continue;
      throw mismatch(
        `keyspace "${keyspace}" would have ${total} ${unit}, so raise its quota from ${max} (titan quota)`,
      );
    }
  }
  return deletesFirst;
}

function* planWarnings(job: Job, planned: Counts, quotas: readonly KeyspaceQuota[]) {
  const { created, overwritten, unchanged, kept, expired, locks } = planned;
  if (created + overwritten + unchanged + kept + expired + locks === 0) {
    yield "the backup has no keys there: check the keyspace, the prefix and the time";
  }
  if (locks > 0) yield locksWarning(planned);
  for (const target of job.targets) {
    const isLimited = quotas.some(({ keyspace }) => keyspace === target.name);
    if (isLimited || savedQuota(job, target) === undefined || isRecreated(job, target)) continue;
    yield `keyspace "${target.name}" does not get the quota that is in the backup`;
  }
}

function savedQuota({ source }: Job, { saved }: LiveTarget) {
  const quotas = quotasOf(source.settings.quotas, [saved]);
  return quotas.find((one) => one.maxBytes + one.maxKeys + one.maxRate > 0);
}

/** Whether the restore recreates a dropped keyspace in full. */
function isRecreated({ prefix }: Job, { saved, name, exists }: LiveTarget): boolean {
  return !exists && name === saved.name && prefix.length === 0;
}

async function write(job: Job, writer: SteppedWriter, planned: Counts, deletesFirst: boolean) {
  const { calls, targets, replaces, options, copy } = job;
  // The plan may be outdated, since an earlier restore could keep writing until this one fenced it
  // off.
  const present = new Set((await currentKeyspaces(calls, targets)).map(({ name }) => name));
  const now = {
    ...job,
    targets: targets.map((one) => ({ ...one, exists: present.has(one.name) })),
  };
  for (const { saved, name, exists } of now.targets) {
    if (!exists) await createKeyspace(calls, { ...saved, name });
  }
  const newest = await newestKeyspace(calls, targets);
  await copy?.begin(newest);
  const total = planned.created + planned.overwritten + planned.deleted;
  const progress = { keys: 0, bytes: 0 };
  async function* changes(chosen: readonly Action[], counts: Counts): AsyncGenerator<KeyChanges> {
    let compared = 0;
    for await (const { keyspace, keys: all } of differences(now)) {
      compared += all.length;
      for (const { action } of all) counts[action] += 1;
      const keys = all.filter(({ action }) => chosen.includes(action)).map(({ wanted }) => wanted);
      if (keys.length === 0) continue;
      const position = compared;
      yield { keyspace, keys, onWritten: async () => copy?.reach(position) };
      progress.keys += keys.length;
      for (const key of keys) progress.bytes += bytesOf(key);
      const fraction = Math.min(1, progress.keys / total);
      await options.onProgress?.({ phase: "restore", ...progress, fraction });
    }
  }
  const [early, counts] = [noCounts(), noCounts()];
  if (deletesFirst) await writer.step(changes(["deleted"], early));
  const kept = await writer.step(changes([...PUTS, "deleted"], counts), {
    onlyAbsent: !replaces,
  });
  await endWrites(writer);
  await checkUndropped(calls, targets, newest);
  for (const target of targets) {
    const quota = savedQuota(job, target);
    if (quota !== undefined && isRecreated(job, target)) await calls.write("setQuota", quota);
  }
  const deleted = early.deleted + counts.deleted;
  return { ...counts, created: counts.created - kept, kept: counts.kept + kept, deleted };
}
