/** What a restore reads: the verified state of a backup, in which each key appears once. */

import type { KeyValue } from "@titan/proto";
import { HALF_RESTORED } from "../continuous/timeline.js";
import { incompleteWarning } from "../format/records.js";
import { acceptDoubts } from "../format/rescue.js";
import type { Chain } from "../format/verify.js";
import type { ClusterSettings } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import type { BackupKeyspace, BackupManifest } from "../model/manifest.js";
import {
  type RestoreOptions,
  type RestoreResult,
  selectKeyspaces,
  toSelection,
} from "../model/options.js";

export interface SourcePage {
  readonly keyspaceId: number;
  /** The time from which the times to live count. */
  readonly asOfMs: number;
  readonly entries: readonly KeyValue[];
}

export interface RestoreSource {
  /** The backup's manifest. For a continuous backup, it is the manifest of the base. */
  readonly manifest: BackupManifest;
  /** All keyspaces of the restored state. */
  readonly keyspaces: readonly BackupKeyspace[];
  readonly settings: ClusterSettings;
  /** The highest revision of the restored state. */
  readonly revision: number;
  readonly warnings: readonly string[];
  /** Whether a restore into the original cluster was unfinished, so that any key may be missing. */
  readonly isHalfRestored?: boolean;
  /** The warnings about keys that are older than the requested moment. */
  readonly outdated?: readonly string[];
  /** The chosen quorum keyspaces that the backup had not yet copied at that moment. */
  readonly uncopied?: readonly BackupKeyspace[];
  /** Set for a continuous backup. */
  readonly moment?: Pick<RestoreResult, "restoredAt" | "quorumCopiedAt">;
  /** The number of that moment's cut. */
  readonly cut?: number;
  /** The number of the cut at which its base began. */
  readonly from?: number;
  /** Every call yields the same entries in the same order. Unselected ones may be among them. */
  pages(): AsyncIterable<SourcePage>;
  close(): Promise<void>;
}

export interface Chosen {
  readonly keyspaces: readonly BackupKeyspace[];
  readonly prefix: Buffer;
}

const UNORDERED =
  "the backup was taken on full disks or from older nodes, so it may have a write and miss an earlier one on another shard";

/** @returns a warning if the backup is unordered, which the caller must have accepted */
function acceptDisorder({ ordered, stale }: BackupManifest, options: RestoreOptions): string[] {
  // A stale backup has no order either, but its maker has asked for that.
  if (ordered !== false || stale) return [];
  if (options.acceptPartial === true) return [UNORDERED];
  throw mismatch(
    `${UNORDERED}: choose another backup, or restore it as it is with --accept-partial`,
  );
}

/** @throws BackupError `BACKUP_MISMATCH` for transactions in doubt or a disorder that `options` do not accept */
export function backupSource(chain: Chain, options: RestoreOptions): RestoreSource {
  const { manifest, settings, tally } = chain;
  const inDoubt = acceptDoubts(manifest, tally, options);
  const unordered = acceptDisorder(manifest, options);
  return {
    manifest,
    keyspaces: manifest.keyspaces,
    settings,
    revision: Math.max(0, ...manifest.shards.map(({ revision }) => revision)),
    warnings: [...inDoubt, ...unordered],
    isHalfRestored: manifest.duringRestore === true,
    async *pages() {
      for await (const { keyspaceId, pin, entries } of chain.pages()) {
        yield { keyspaceId, asOfMs: pin.pinnedAtMs, entries };
      }
    },
    close: () => chain.close(),
  };
}

/**
 * Returns the keyspaces and the prefix that both the backup and the options cover.
 * @throws BackupError `BACKUP_MISMATCH`
 */
export function choose(
  { manifest, keyspaces }: Pick<RestoreSource, "manifest" | "keyspaces">,
  options: RestoreOptions,
): Chosen {
  const selection = toSelection(options);
  const [wider = "", narrower = ""] = [selection.prefix, manifest.selection.prefix].sort();
  if (!narrower.startsWith(wider)) {
    throw mismatch("the backup covers a different prefix: restore it without one");
  }
  const prefix = Buffer.from(narrower, "hex");
  return { keyspaces: selectKeyspaces(keyspaces, selection, "backup"), prefix };
}

export function hasPrefix(key: Uint8Array, prefix: Buffer): boolean {
  return prefix.length === 0 || prefix.equals(key.subarray(0, prefix.length));
}

/** Returns warnings about data that may be missing from the chosen part of the backup. */
export function sourceWarnings(source: RestoreSource, chosen: Chosen): string[] {
  const accepted = source.isHalfRestored ? [HALF_RESTORED] : [];
  return [...incompleteWarnings(source, chosen), ...accepted, ...source.warnings];
}

/** @throws BackupError `BACKUP_MISMATCH` if a chosen quorum keyspace may lack writes, unless `options` accept that */
export function checkComplete(
  source: RestoreSource,
  chosen: Chosen,
  options: RestoreOptions,
): void {
  const [problem] = incompleteWarnings(source, chosen);
  // The maker of a stale backup has accepted missing writes.
  if (problem === undefined || source.manifest.stale || options.acceptPartial === true) return;
  throw mismatch(
    `${problem}: choose another backup or moment, or restore it as it is with --accept-partial`,
  );
}

export function incompleteWarnings({ manifest }: RestoreSource, { keyspaces }: Chosen): string[] {
  const incomplete = keyspaces.filter(({ name }) => manifest.incomplete?.includes(name));
  return incomplete.map(({ name }) => incompleteWarning(name));
}
