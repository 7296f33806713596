/**
 * Detects a cluster that runs on copies of another's disks. Such a copy must not add backups to the
 * original's series, or take incremental backups on top of the original's.
 */

import { resolve } from "node:path";
import type { ShardPin } from "@titan/proto";
import { decodeManifest } from "../format/manifest-file.js";
import { MANIFEST_FILE } from "../format/sources.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isStorageOutage, mismatch } from "../model/errors.js";
import type { BackupManifest, BackupPlan } from "../model/manifest.js";
import type { BackupOptions } from "../model/options.js";
import {
  type CurrentSite,
  findOriginal,
  isElsewhere,
  ranBeside,
  readSite,
  sharesRun,
} from "../model/site.js";
import { listNames, readObject } from "../model/storage.js";
import { isUrl, openStorage } from "../storage/open-storage.js";

interface Related {
  readonly base: BackupManifest | undefined;
  /** The other backups of the series. */
  readonly others: readonly BackupManifest[];
  readonly options: BackupOptions;
}

interface Rival {
  readonly why: string;
  readonly isElsewhere: boolean;
  /**
   * Set if there is no evidence that both clusters ran at the same time. This cluster may then have
   * replaced the other one, starting from older disks.
   */
  readonly mayBeGone?: true;
}

/**
 * Reads the manifests of a series (a directory of dated backups), if the new backup is being
 * written into it.
 */
export async function readSeries(
  { series, encryptionKey, signal }: BackupOptions,
  destination: unknown,
): Promise<BackupManifest[]> {
  if (!series || typeof destination !== "string") return [];
  if (!(isUrl(destination) ? destination : resolve(destination)).startsWith(series)) return [];
  const storage = openStorage(series, { signal });
  const found: BackupManifest[] = [];
  for (const name of await listNames(storage, { prefix: "titan-", shallow: true })) {
    if (!name.endsWith("Z/")) continue;
    try {
      const bytes = await readObject(storage, name + MANIFEST_FILE);
      if (bytes !== undefined) found.push(await decodeManifest(bytes, { encryptionKey }));
    } catch (error) {
      // Retention neither counts nor removes a backup that it cannot read.
      if (isUrl(series) && isStorageOutage(error)) throw error;
    }
  }
  return found;
}

/**
 * @returns the fields that the new backup records about its origin
 * @throws BackupError `BACKUP_MISMATCH` if its base or its whole series came from another copy of
 *   the cluster
 */
export async function checkOrigin(
  calls: ClusterCalls,
  pins: readonly (ShardPin | undefined)[],
  { base, others: series, options }: Related,
): Promise<Pick<BackupPlan, "site" | "foreign">> {
  const site = await readSite(calls);
  const [ofBase] = await findRivals(calls, site, pins, base ? [base] : []);
  if (ofBase !== undefined)
    throw mismatch(
      `the base is from another copy of this cluster, ${ofBase.why}: take a full backup`,
    );
  const all = series.filter(({ clusterId }) => clusterId === site.clusterId);
  const rivals = await findRivals(calls, site, pins, all);
  // An incremental backup on this one looks for the restart of any node.
  const record = { ...site.record, runs: site.runs };
  if (rivals.length === 0) return { site: record };
  // Addresses prove nothing if the other copy has the same ones.
  const isDistinct = rivals.every((rival) => rival.isElsewhere);
  const foreign = all.filter(
    ({ site: other }) =>
      other === undefined || !(sharesRun(site, other) || (isDistinct && !isElsewhere(site, other))),
  );
  const result = { site: record, foreign: foreign.map(({ id }) => id) };
  if (foreign.length < all.length) return result;
  const proven = rivals.find(({ mayBeGone }) => !mayBeGone);
  const found = `the directory has the backups of another copy of this cluster, ${(proven ?? rivals[0])?.why}`;
  if (proven !== undefined) throw mismatch(`${found}: use another directory`);
  await options.onWarning?.(
    `${found}: unless this cluster replaces that one, use another directory`,
  );
  return result;
}

/** The evidence that some of the backups came from a cluster that this one does not continue. */
async function findRivals(
  calls: ClusterCalls,
  site: CurrentSite,
  pins: readonly (ShardPin | undefined)[],
  backups: readonly BackupManifest[],
): Promise<Rival[]> {
  const rivals: Rival[] = [];
  const addresses = new Set<string>();
  for (const { site: other, startedAt, shards } of backups) {
    if (other === undefined || sharesRun(site, other)) continue;
    const hasMoved = isElsewhere(site, other);
    const isAhead = shards.some(({ shard, revision }) => revision > (pins[shard]?.revision ?? -1));
    if (ranBeside(site, other, calls.wallMs() - Date.parse(startedAt)))
      rivals.push({ why: `which ran beside this one at ${startedAt}`, isElsewhere: hasMoved });
    else if (hasMoved) {
      const why = `which had later writes at ${other.addresses[0]}`;
      if (isAhead) rivals.push({ why, isElsewhere: true, mayBeGone: true });
      for (const address of other.addresses) addresses.add(address);
    }
  }
  const running = await findOriginal(calls, site, [...addresses]);
  if (running !== undefined)
    rivals.unshift({ why: `which is running at ${running}`, isElsewhere: true });
  return rivals;
}
