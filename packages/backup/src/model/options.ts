/** What the functions of `@titan/client/backup` take and return. */

import { boundToBytes } from "@titan/kv-common";
import { mismatch } from "./errors.js";
import type { InDoubt } from "./in-doubt.js";
import type { BackupKeyspace, BackupManifest, BackupPlan } from "./manifest.js";
import type { BackupStorage } from "./storage.js";

/** A writable stream of Node.js. A backup does not end it. */
export interface BackupStream {
  write(chunk: Uint8Array, callback: (error?: Error | null) => void): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
  off(event: "error", listener: (error: Error) => void): unknown;
}

/** The path or `s3://` URL of a backup's directory or of a saved stream, or the stream itself. */
export type BackupSource = string | AsyncIterable<Uint8Array>;

/** A {@link BackupSource}, or the storage that has the backup at its root. */
export type BackupInput = BackupSource | BackupStorage;

export interface BackupProgress {
  readonly phase: "backup" | "verify" | "restore";
  readonly keys: number;
  /** The size of the keys and values so far, before compression. */
  readonly bytes: number;
  /** An estimate from 0 to 1, if there is one. */
  readonly fraction: number | undefined;
}

export interface VerifyOptions {
  /** The secret that the backup is encrypted with, of at least 16 bytes. @default none */
  readonly encryptionKey?: string | Uint8Array | undefined;
  /** Called after each page. The work waits for a promise that it returns. */
  readonly onProgress?: ((progress: BackupProgress) => unknown) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface TransferOptions extends VerifyOptions {
  /** Only these keyspaces. @default all */
  readonly keyspaces?: readonly string[] | undefined;
  /** Only keys that begin with this. @default all */
  readonly prefix?: string | Uint8Array | undefined;
  /**
   * Includes users, roles and the access mode. `false` also allows restoring protected keys into a
   * cluster without access control. @default true, unless keyspaces or a prefix are chosen
   */
  readonly access?: boolean | undefined;
  /** Continues an interrupted run with the same options, if there was one. @default false */
  readonly resume?: boolean | undefined;
  /** The deadline of each call to the cluster, with its retries. @default 30_000 */
  readonly timeoutMs?: number | undefined;
  /** Called for each thing that is left out or less protected. */
  readonly onWarning?: ((message: string) => unknown) | undefined;
}

export interface BackupOptions extends TransferOptions {
  /** `false` allows a backup without a key of a cluster that is encrypted at rest. @default refused */
  readonly encryption?: false | undefined;
  /** Makes it incremental: an earlier backup's manifest, or the path of the backup or manifest. */
  readonly base?: string | BackupManifest | undefined;
  /** Reads surviving replicas without a majority. Writes may be missing. @default false */
  readonly stale?: boolean | undefined;
  /** With `stale`, leaves out shards that have no surviving replica. @default false */
  readonly allowMissingShards?: boolean | undefined;
  /** Recorded as the manifest's `series`. @default none */
  readonly series?: string | undefined;
}

export interface RestoreOptions extends TransferOptions {
  /** `false` lets an unencrypted cluster take the data of one that was encrypted at rest. @default refused */
  readonly encryption?: false | undefined;
  /**
   * With `"deadline"`, keys expire when they would have in the original cluster. With
   * `"remaining"`, they get the time that they had left at the backup. @default "deadline"
   */
  readonly ttl?: "deadline" | "remaining" | undefined;
  /** New fencing tokens exceed this one, whatever the clocks say. Needed if they are behind. @default none */
  readonly minToken?: number | undefined;
  /** With `false`, too little estimated disk space only causes a warning. @default true */
  readonly spaceCheck?: boolean | undefined;
  /** Restores a stale backup although transactions may be partial. @default false */
  readonly acceptInDoubt?: boolean | undefined;
  /** Restores `at` or `agoMs` although the backup's clocks disagree about that moment. @default false */
  readonly acceptSkew?: boolean | undefined;
  /**
   * Restores a backup or a moment although a restore into its cluster was unfinished at that time,
   * or although it is unordered or incomplete. @default false
   */
  readonly acceptPartial?: boolean | undefined;
  /**
   * The moment of a continuous backup, as a date or in milliseconds since the Unix epoch. The last
   * saved moment at or before it is restored. @default the latest, or with `resume` that of the
   * interrupted run
   */
  readonly at?: Date | number | undefined;
  /**
   * Instead of `at`: this many milliseconds before now. `resume` keeps the interrupted run's
   * moment.
   */
  readonly agoMs?: number | undefined;
  /**
   * Called before the first write with the chosen moment in ISO 8601, and again if the restore is
   * planned anew.
   */
  readonly onMoment?: ((restoredAt: string) => unknown) | undefined;
  /**
   * Restores into a cluster that is in use. `"keep"` adds only the keys that are missing.
   * `"replace"` also overwrites and deletes keys. @default none: the keyspaces must be empty,
   * also with `prefix`
   */
  readonly existing?: "keep" | "replace" | undefined;
  /**
   * With `"replace"`, continues although the backup has no keys there, is incomplete, or is older
   * than the moment that was asked for.
   * @default false
   */
  readonly force?: boolean | undefined;
  /**
   * Allows changes to collections that already have data, and to existing queues. Call each
   * collection's `rebuild()` afterwards. A queue's finished jobs can run again. @default false
   */
  readonly bypassCollections?: boolean | undefined;
  /** Restores one keyspace under this name, into a cluster that may be in use. @default its own */
  readonly into?: string | undefined;
  /** Makes all checks and counts the changes, but writes nothing. @default false */
  readonly dryRun?: boolean | undefined;
  /** With `existing` or `into`, called before the first write for each key that is to change. */
  readonly onChange?: ((change: RestoreChange) => unknown) | undefined;
}

export interface RestoreChange {
  readonly action: "created" | "overwritten" | "deleted";
  readonly keyspace: string;
  readonly key: Uint8Array;
}

/** Numbers of keys. */
export interface RestoreChanges {
  readonly created: number;
  readonly overwritten: number;
  readonly deleted: number;
  /** With `"replace"`, those that already were as in the backup. */
  readonly unchanged: number;
  /** With `"keep"`, those of the backup that the cluster already had, with any value. */
  readonly kept: number;
  /** Those that were left alone because they are locks, in the cluster or in the backup. */
  readonly locks: number;
}

export interface RestoreResult {
  /** The manifest of the newest backup that was given, or of a continuous backup's base. */
  readonly manifest: BackupManifest;
  /** Keys that were written, including those of interrupted runs. */
  readonly keys: number;
  /** Keys that were left out because they had expired. */
  readonly expired: number;
  /** Users and roles that the cluster already had with another definition, which it kept. */
  readonly keptAccess: readonly string[];
  /** The cluster's access mode after the restore. */
  readonly accessMode?: string | undefined;
  /** What was not restored, or is less protected than in the original cluster. */
  readonly warnings?: readonly string[];
  /** For a continuous backup, the moment that was restored, in ISO 8601. */
  readonly restoredAt?: string;
  /** For a continuous backup with quorum keyspaces, when their copy began. */
  readonly quorumCopiedAt?: string;
  /** With `existing` or `into`, what this run changed. */
  readonly changes?: RestoreChanges;
  /** Set if nothing was written. The numbers then say what a restore would do. */
  readonly dryRun?: true;
}

export interface BackupContents {
  readonly manifest: BackupManifest;
  /** Whether the backup has users and roles, which the unencrypted manifest does not reveal. */
  readonly hasAccess: boolean;
  /** What `manifest.rescue` counts. */
  readonly inDoubt?: readonly InDoubt[];
}

/** A key as a backup shows it. Shard and revision are those of the original cluster. */
export interface BackupEntry {
  readonly keyspace: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly shard: number;
  readonly revision: number;
  /** When the key expires, in milliseconds since the Unix epoch. */
  readonly expiresAtMs: number | undefined;
  /** In a quorum keyspace, all values of the key. `value` is the first, which is the newest. */
  readonly siblings?: readonly {
    readonly value: Uint8Array;
    readonly writtenAtMs: number;
    readonly expiresAtMs: number | undefined;
  }[];
}

export const VERIFY_OPTIONS = { encryptionKey: true, onProgress: true, signal: true } as const;
export const TRANSFER_OPTIONS = {
  ...VERIFY_OPTIONS,
  keyspaces: true,
  prefix: true,
  access: true,
  resume: true,
  timeoutMs: true,
  onWarning: true,
} as const;

export function checkBooleans<Options>(options: Options, names: (keyof Options & string)[]): void {
  for (const name of names) {
    if (options[name] === undefined || typeof options[name] === "boolean") continue;
    throw new TypeError(`${name} must be true or false`);
  }
}

/** The part of a cluster that a backup or a restore covers. */
export type Selection = BackupPlan["selection"];

/** An unfinished restore keeps its progress in a keyspace of such a name. */
export const PROGRESS_KEYSPACE = /^titan-restore-[0-9a-f]{16}$/;

export function toSelection({ keyspaces, prefix = "" }: TransferOptions): Selection {
  if (keyspaces !== undefined) checkKeyspaces(keyspaces);
  return {
    keyspaces: keyspaces === undefined ? null : [...new Set<string>(keyspaces)].sort(),
    prefix: Buffer.from(boundToBytes(prefix, "prefix")).toString("hex"),
  };
}

/** An item is `undefined` if it comes from an environment variable that is not set. */
function checkKeyspaces(keyspaces: unknown): void {
  if (!Array.isArray(keyspaces) || keyspaces.every((name) => name === undefined)) {
    throw new TypeError("keyspaces must be a list of at least one name");
  }
  if (keyspaces.includes(undefined)) {
    throw new TypeError("an item of keyspaces is undefined; name that keyspace, or leave it out");
  }
}

/** Removes the `null` that releases up to 0.8.0 saved for an `undefined` item of `keyspaces`. */
export function namedOnly({ keyspaces, prefix }: Selection): Selection {
  return { keyspaces: keyspaces?.filter((name) => name !== null) ?? null, prefix };
}

export function isEverything({ keyspaces, prefix }: Selection): boolean {
  return keyspaces === null && prefix === "";
}

/** @throws BackupError `BACKUP_MISMATCH` if a chosen keyspace is not among `all` */
export function selectKeyspaces(
  all: readonly BackupKeyspace[],
  { keyspaces }: Selection,
  owner: "cluster" | "backup",
): BackupKeyspace[] {
  const names = all.map(({ name }) => name);
  // A saved selection has `null` in place of an `undefined` item.
  const unknown = keyspaces?.find((name) => typeof name === "string" && !names.includes(name));
  if (unknown !== undefined) {
    throw mismatch(`the ${owner} has no keyspace "${unknown}": choose from ${names.join(", ")}`);
  }
  return all.filter(({ name }) => keyspaces?.includes(name) ?? !PROGRESS_KEYSPACE.test(name));
}
