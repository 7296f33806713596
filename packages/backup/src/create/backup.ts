/**
 * Takes a backup. It first *pins* all shards, which makes the nodes hold a snapshot of each, and
 * then copies the shards one after another.
 */

import { randomBytes } from "node:crypto";
import { checkOptions } from "@titan/platform";
import type { ShardPin } from "@titan/proto";
import { framesOf, unsealed } from "../format/manifest-file.js";
import { BackupWriter, incompleteWarning } from "../format/records.js";
import { checkPins, inDoubtWarning, SPLIT_TRANSACTIONS } from "../format/rescue.js";
import { openDirectorySink, streamSink } from "../format/sinks.js";
import { findManifest } from "../format/sources.js";
import { verifyBackup } from "../format/verify.js";
import { ClusterCalls, checkLevel, readSettings } from "../model/cluster-calls.js";
import type { ClusterConnection } from "../model/connection.js";
import { BackupError, mismatch } from "../model/errors.js";
import { awaitHints } from "../model/hints.js";
import { type BackupManifest, type BackupPlan, checkManifest } from "../model/manifest.js";
import {
  type BackupOptions,
  type BackupStream,
  isEverything,
  selectKeyspaces,
  TRANSFER_OPTIONS,
  toSelection,
} from "../model/options.js";
import { findUnfinishedIn } from "../model/progress-keyspaces.js";
import { hasRestarted, readSite } from "../model/site.js";
import { type BackupStorage, isStorage } from "../model/storage.js";
import { openStorage } from "../storage/open-storage.js";
import { checkOrigin, readSeries } from "./backup-origin.js";
import { checkEncryption, checkEncryptionOptions } from "./encryption-guard.js";
import { inPages, PinReader } from "./pin-reader.js";
import { isSnapshotLost, Pins } from "./pins.js";
import { reportBackup } from "./status-report.js";

const OPTIONS = {
  ...TRANSFER_OPTIONS,
  encryption: true,
  base: true,
  stale: true,
  allowMissingShards: true,
  series: true,
} as const;
/** How often one shard may lose its pin before the backup gives up. */
const MAX_LOSSES = 5;
const MAX_STARTS = 3;

interface Job {
  readonly calls: ClusterCalls;
  readonly writer: BackupWriter;
  readonly base: BackupManifest | undefined;
  /** Whether the caller has checked that the cluster has lost no write since the base. */
  readonly continuesBase: boolean;
  /** The other backups of its series. */
  readonly others: readonly BackupManifest[];
  readonly options: BackupOptions;
}

interface Copy extends Job {
  readonly plan: BackupPlan;
  readonly pins: Pins;
  readonly reader: PinReader;
  /** The quorum keyspaces that were not read from all replicas. */
  readonly partlyRead: Set<string>;
}

/**
 * Documented where `@titan/client/backup` exports it.
 * @param mayResume whether the nodes should keep their snapshots after that failure
 * @param continuesBase whether the caller has checked that the cluster has lost no write since the base
 */
export async function backup(
  connection: ClusterConnection,
  destination: string | BackupStream | BackupStorage,
  options: BackupOptions = {},
  mayResume: (error: unknown) => boolean = () => true,
  continuesBase = false,
): Promise<BackupManifest> {
  checkOptions(options, OPTIONS, "backup()");
  checkEncryptionOptions(options);
  const { signal } = options;
  const target =
    typeof destination === "string" ? openStorage(destination, { signal }) : destination;
  const isDirectory = isStorage(target);
  if (options.resume && !isDirectory) throw new TypeError("a stream cannot be resumed");
  if (options.allowMissingShards && !options.stale) {
    throw new TypeError("allowMissingShards needs stale");
  }
  if (options.series !== undefined && typeof options.series !== "string") {
    throw new TypeError("series must be the path of a directory");
  }
  const calls = new ClusterCalls(connection, options);
  const base = await loadBase(options);
  const others = await readSeries(options, destination);
  for (let starts = 1; ; starts += 1) {
    const sink = isDirectory
      ? await openDirectorySink(target, options.resume === true)
      : streamSink(target, signal);
    try {
      const writer = await BackupWriter.open(sink, options);
      return await run(
        { calls, writer, base, continuesBase, others, options },
        (error) => isDirectory && mayResume(error),
      );
    } catch (cause) {
      if (!isSnapshotLost(cause)) throw cause;
      if (sink.discard === undefined || starts === MAX_STARTS) {
        throw new BackupError("BACKUP_SHARD_UNAVAILABLE", cause.message, { cause });
      }
      await options.onWarning?.(
        "the snapshots of a shard are lost, so the backup starts over to stay consistent",
      );
      await sink.discard();
    } finally {
      await sink.close();
    }
  }
}

async function loadBase({ base, encryptionKey, signal }: BackupOptions) {
  if (base === undefined) return undefined;
  const manifest =
    typeof base === "string"
      ? ((await findManifest(base, signal)) ??
        (await verifyBackup(base, { encryptionKey, signal })))
      : checkManifest(base, "the manifest of the base");
  // A chain is restored with one key, so another key must be refused now.
  const frames = await framesOf(manifest, { encryptionKey }, "the base");
  return unsealed(manifest, frames, "the manifest of the base");
}

async function run(job: Job, mayResume: (error: unknown) => boolean): Promise<BackupManifest> {
  const { calls, writer, base, options } = job;
  const { stale = false, allowMissingShards = false, series } = options;
  const selection = toSelection(options);
  const { clusterId, shards } = await calls.readMap();
  await checkLevel(calls);
  await checkEncryption(calls, options);
  const wanted = { clusterId, baseId: base?.id ?? null, stale, selection };
  let plan = writer.tally.start?.plan;
  checkSame(base, { clusterId, selection }, "the base");
  checkSame(plan, wanted, "the unfinished backup");
  const backupId = plan?.id ?? randomBytes(16).toString("hex");
  const begun = writer.tally.shards.find(({ pin }) => pin !== undefined)?.pin;
  const shardCount = begun?.shardCount ?? shards.length;
  const pins = new Pins(calls, { backupId, shardCount, stale, allowMissingShards });
  let isResumable = false;
  try {
    if (plan === undefined) {
      const startedAt = new Date(calls.wallMs()).toISOString();
      const all = await pins.takeAll();
      const keyspaces = selectKeyspaces(all, selection, "cluster");
      const level = base === undefined ? 0 : base.level + 1;
      plan = { id: backupId, ...wanted, level, startedAt, keyspaces, ...(series && { series }) };
      plan = { ...plan, ...(await checkRestore(job, all, keyspaces)) };
      if (!stale) plan = { ...plan, ...(await checkOrigin(calls, pins.all, job)) };
      const rescue = stale ? await checkPins(calls, plan, pins.all) : undefined;
      pins.prefer(rescue?.pins ?? []);
      const settings = await readSettings(calls, plan, options.access ?? isEverything(selection));
      await checkHints(job, plan);
      await writer.append({ type: "start", plan, settings, rescue });
    } else if (writer.tally.manifest === undefined) {
      pins.current = Math.max(0, writer.tally.shards.length - 1);
      pins.prefer(writer.tally.start?.rescue?.pins ?? []);
      await pins.recover(plan, writer.tally.shards);
    } else pins.current = shardCount;
    const copy = {
      ...job,
      base: await reliableBase(job),
      plan,
      pins,
      reader: new PinReader(calls),
      partlyRead: new Set<string>(),
    };
    for (; pins.current < pins.shardCount; pins.current += 1) await copyShard(copy);
    for (const name of writer.tally.incomplete) {
      if (!copy.partlyRead.has(name)) await options.onWarning?.(incompleteWarning(name));
    }
    const { doubts } = writer.tally;
    if (doubts.length > 0) await options.onWarning?.(inDoubtWarning(doubts));
    if (writer.tally.maySplitTransactions) await options.onWarning?.(SPLIT_TRANSACTIONS);
    const isOfCut = writer.tally.shards.every(({ pin }) => pin?.cut !== undefined);
    const manifest = await writer.finish({ ...plan, ordered: isOfCut || pins.shardCount === 1 });
    if (!stale && isEverything(selection)) await reportBackup(calls, Date.parse(plan.startedAt));
    return manifest;
  } catch (error) {
    isResumable = !isSnapshotLost(error) && mayResume(error);
    throw error;
  } finally {
    pins.stopRenewing();
    const { start, manifest } = writer.tally;
    if (!isResumable || start === undefined || manifest !== undefined) await pins.release();
  }
}

/**
 * The base, if its revisions still identify its values. A node that has restarted may have lost
 * writes, and the cluster may have used their revisions again.
 */
async function reliableBase({ calls, base, continuesBase }: Job): Promise<Job["base"]> {
  if (base === undefined || continuesBase) return base;
  return base.site === undefined || hasRestarted(await readSite(calls), base.site)
    ? undefined
    : base;
}

const DIFFERENCES = [
  ["clusterId", "belongs to another cluster"],
  ["selection", "covers other keyspaces or another prefix"],
  ["baseId", "has another base"],
  ["stale", "differs in --stale"],
] as const;

function checkSame(found: BackupPlan | undefined, wanted: Partial<BackupPlan>, name: string): void {
  for (const [field, problem] of DIFFERENCES) {
    if (found === undefined || !(field in wanted) || isSame(found[field], wanted[field])) continue;
    throw mismatch(`${name} ${problem}: use the same cluster and options, or take a full backup`);
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

async function copyShard(copy: Copy): Promise<void> {
  const { pins, writer } = copy;
  for (let losses = 1; ; losses += 1) {
    const { pin, current: shard } = pins;
    const begun = writer.tally.shards[shard];
    if (begun === undefined || !isSame(begun.pin, pin)) {
      await writer.append({ type: "shard", shard, pin });
    }
    const lost = pin && (await copyPin(copy, pin));
    if (lost === undefined) return;
    if (losses === MAX_LOSSES) {
      const message = `reading shard ${shard} failed ${losses} times (${lost})`;
      throw new BackupError("BACKUP_SHARD_UNAVAILABLE", `${message}: run \`titan doctor\``);
    }
    await pins.recover(copy.plan, writer.tally.shards, pin);
  }
}

/** Copies what is left of a pinned shard. @returns why the pin was lost, if it was */
async function copyPin(copy: Copy, pin: ShardPin): Promise<string | undefined> {
  const { reader, writer, plan } = copy;
  const last = writer.tally.shards[pin.shard]?.last;
  const prefix = Buffer.from(plan.selection.prefix, "hex");
  for (const { id: keyspaceId, name, quorum } of plan.keyspaces) {
    if (keyspaceId < (last?.keyspaceId ?? 0)) continue;
    const sinceRevision = baseRevision(copy.base, pin, keyspaceId);
    const request = { backupId: plan.id, pin, keyspaceId, prefix, sinceRevision };
    const read = (after: Uint8Array) =>
      reader.read({ ...request, after, quorum: quorum && { stale: plan.stale } });
    let page = await read(last?.keyspaceId === keyspaceId ? last.key : new Uint8Array(0));
    for (;;) {
      const { entries, more, lost, unreadReplicas = 0 } = page;
      if (lost !== "") return lost;
      if (unreadReplicas > 0) await warnOfUnreadReplicas(copy, name);
      const lastKey = entries.at(-1)?.key;
      if (lastKey === undefined) break;
      // The node reads the next page while this one is compressed and written.
      const next = more ? read(lastKey) : undefined;
      next?.catch(() => {});
      for (const some of page.isJoined ? inPages(entries) : [entries]) {
        await writer.append({ type: "page", keyspaceId, sinceRevision, entries: some });
        await reportProgress(copy, pin);
      }
      if (next === undefined) break;
      page = await next;
    }
  }
  return undefined;
}

async function checkRestore(
  { options }: Job,
  all: BackupPlan["keyspaces"],
  selected: BackupPlan["keyspaces"],
): Promise<Pick<BackupPlan, "duringRestore">> {
  const progress = findUnfinishedIn(all, selected);
  if (progress === undefined) return {};
  await options.onWarning?.(
    `a restore into this cluster is unfinished, so this backup may have only a part of the keys: finish it, or drop the keyspace ${progress} if it was abandoned`,
  );
  return { duringRestore: true };
}

async function checkHints({ calls, writer }: Job, plan: BackupPlan): Promise<void> {
  const sloppy = plan.keyspaces.filter(({ quorum }) => quorum?.sloppy);
  if (sloppy.length === 0 || (await awaitHints(calls))) return;
  for (const { name } of sloppy) writer.tally.incomplete.add(name);
}

async function warnOfUnreadReplicas(copy: Copy, name: string): Promise<void> {
  const { partlyRead, writer, options } = copy;
  writer.tally.incomplete.add(name);
  if (partlyRead.has(name)) return;
  partlyRead.add(name);
  await options.onWarning?.(
    `some replicas of quorum keyspace "${name}" are unreachable: writes and deletes that only they have are not in this backup`,
  );
}

/** The revision up to which the base has the values. A stale replica may be behind the base. */
function baseRevision(base: BackupManifest | undefined, pin: ShardPin, keyspaceId: number): number {
  if (base === undefined || !base.keyspaces.some(({ id }) => id === keyspaceId)) return 0;
  // The base has writes that were only prepared at its revision, in place of the older values.
  if (base.rescue?.completedParts) return 0;
  // A base that was taken at a cut (one instant across all shards) may have such prepared writes
  // too, and a stale replica may not have applied them yet.
  const mayLackThem = pin.stale === true && pin.hasPrepared !== false;
  if (base.ordered === true && base.shards.length > 1 && mayLackThem) return 0;
  // A stale node may not know of a split. Its shard then has keys that the base has in another
  // shard.
  if (base.shards.length + base.missingShards.length > (pin.shardCount ?? Infinity)) return 0;
  const revision = base.shards.find(({ shard }) => shard === pin.shard)?.revision ?? 0;
  return revision <= pin.revision ? revision : 0;
}

async function reportProgress({ writer, pins, options }: Copy, pin: ShardPin): Promise<void> {
  const { keys, bytes } = writer.tally.totals();
  const copied = writer.tally.shards[pin.shard]?.counts.keys ?? 0;
  const fraction = (pin.shard + copied / Math.max(1, copied, pin.keys)) / pins.shardCount;
  await options.onProgress?.({ phase: "backup", keys, bytes, fraction });
}
