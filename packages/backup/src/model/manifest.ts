/** What a backup says about itself. It holds no keys, values or users. */
import { createHash } from "node:crypto";
import { decodeText } from "@titan/platform/text";
import type { QuorumSettings } from "@titan/proto";
import { corrupt } from "./errors.js";

export interface BackupKeyspace {
  readonly name: string;
  readonly id: number;
  /** The keyspace's default time to live, or 0 for none. */
  readonly defaultTtlMs: number;
  /** The settings of a quorum keyspace. An `r` or `w` of 0 means a majority. */
  readonly quorum?: Readonly<QuorumSettings> | undefined;
}

export interface BackupCounts {
  /** The keys that existed. */
  readonly keys: number;
  /** The keys whose values are in this backup. The other values are in its base. */
  readonly changed: number;
  /** The size of the keys and values in this backup, before compression. */
  readonly bytes: number;
}

export interface BackupShard extends BackupCounts {
  readonly shard: number;
  /** The backup shows every write of the shard up to this revision, and no later one. */
  readonly revision: number;
  /** When the replica was at that revision, by its node's clock, in ISO 8601. */
  readonly pinnedAt: string;
}

/** Where a cluster was running. It tells the cluster from one that runs on copies of its disks. */
export interface BackupSite {
  /** The addresses of its first few nodes. */
  readonly addresses: readonly string[];
  /** Opaque IDs, each of which identifies one start of a node. */
  readonly runs: readonly string[];
  /** A node's clock at the time, in milliseconds since the Unix epoch. */
  readonly wallMs: number;
}

/** What is decided when a backup starts. */
export interface BackupPlan {
  readonly id: string;
  readonly clusterId: string;
  /** The id of the backup that an incremental one builds on. */
  readonly baseId: string | null;
  /** 0 for a full backup, otherwise one more than its base's. */
  readonly level: number;
  /** Unless the backup is stale, it has every write acknowledged before this time (ISO 8601). */
  readonly startedAt: string;
  /** Whether the backup was read without a majority, so acknowledged writes may be missing. */
  readonly stale: boolean;
  /** The keyspaces that were asked for (`null` for all), and the prefix in hex. */
  readonly selection: { readonly keyspaces: readonly string[] | null; readonly prefix: string };
  readonly keyspaces: readonly BackupKeyspace[];
  /** The directory of dated backups that this one was added to by `titan backup --keep`. */
  readonly series?: string;
  /** The ids of the backups in that directory that came from another copy of the cluster. */
  readonly foreign?: readonly string[];
  /** Set if a restore into the cluster was unfinished, so the backup may have only some keys. */
  readonly duringRestore?: true;
  /** Absent in stale backups, and in those of earlier releases. */
  readonly site?: BackupSite;
  /**
   * Whether all shards were read at one instant. If not, the backup may hold a write and miss an
   * earlier one. It is set when the backup ends, except by earlier releases.
   */
  readonly ordered?: boolean;
}

/** What a stale backup has found out about partial transactions. */
export interface BackupRescue {
  /**
   * `"proved"`: no transaction is partial. `"in-doubt"`: some may be, and the backup lists them.
   * `"unproved"`: none is known to be, but that could not be checked.
   */
  readonly verdict: "proved" | "in-doubt" | "unproved";
  /** The listed transactions, and their keys. */
  readonly transactions: number;
  readonly keys: number;
  /** The token ranges with further transactions in doubt. */
  readonly ranges: number;
  /** Whether the listed keys are all that are in doubt. */
  readonly exact: boolean;
  /** Set if transactions outside the list and the ranges may be partial. */
  readonly reason?: string;
  /**
   * The parts of transactions that a shard had not applied yet, and that are included because the
   * transaction had committed.
   */
  readonly completedParts: number;
  /**
   * The entries of the surviving replicas' logs that are left out because they may not be
   * committed.
   */
  readonly unconfirmedEntries: number;
}

export interface BackupManifest extends BackupPlan, BackupCounts {
  readonly version: number;
  readonly encrypted: boolean;
  /** The earliest and the latest `pinnedAt` of the shards. */
  readonly moment: { readonly from: string; readonly to: string };
  readonly shards: readonly BackupShard[];
  /** The shards of which a stale backup found no replica. */
  readonly missingShards: readonly number[];
  /** Quorum keyspaces that may lack acknowledged writes, because replicas or hints were not read. */
  readonly incomplete?: readonly string[];
  /** Set for a stale backup, unless an earlier release made it. */
  readonly rescue?: BackupRescue;
  /** The header of the data in base64, against which an encryption key can be checked. */
  readonly header: string;
  /** The end of the chain of SHA-256 checksums over all data. */
  readonly dataChecksum: string;
  /** The SHA-256 of the other fields. */
  readonly checksum: string;
}

/** What the manifest file of an encrypted backup shows without its key. */
export interface SealedManifest
  extends Pick<BackupManifest, "version" | "id" | "startedAt" | "header" | "checksum"> {
  /** The manifest as one frame that follows the header, in base64. */
  readonly sealed: string;
}

export type StoredManifest = BackupManifest | SealedManifest;

export function checksumOf(fields: object): string {
  return createHash("sha256").update(JSON.stringify(fields)).digest("hex");
}

/** @throws BackupError `BACKUP_CORRUPT` */
export function checkManifest<Stored extends StoredManifest>(
  manifest: Stored,
  name: string,
): Stored {
  const { checksum, ...fields } = manifest;
  if (checksum !== checksumOf(fields)) throw corrupt(name, "wrong checksum");
  return manifest;
}

/** Accepts the encodings and line ends that a copy may have got. @throws BackupError */
export function parseManifest(bytes: Uint8Array, name: string): StoredManifest {
  const text = decodeText(bytes);
  try {
    return checkManifest(JSON.parse(text) as StoredManifest, name);
  } catch {
    throw corrupt(name, "it is not a manifest with a correct checksum");
  }
}
