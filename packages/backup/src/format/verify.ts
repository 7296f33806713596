/**
 * Reads a full backup and the incremental ones that build on it as a single backup.
 *
 * Every backup lists all keys that existed, ordered by shard, keyspace and key. So the newest one
 * determines the keys, and a merge with its base supplies the values that it omits.
 */

import { checkOptions, throwIfAborted } from "@titan/platform";
import type { KeyValue, ShardPin } from "@titan/proto";
import { closing } from "../model/closing.js";
import type { ClusterSettings } from "../model/cluster-calls.js";
import { hasValues, sizeOf } from "../model/entries.js";
import { corrupt, mismatch } from "../model/errors.js";
import { fromStored } from "../model/in-doubt.js";
import { type BackupManifest, checkManifest } from "../model/manifest.js";
import {
  type BackupContents,
  type BackupEntry,
  type BackupInput,
  VERIFY_OPTIONS,
  type VerifyOptions,
} from "../model/options.js";
import { Frames, HEADER_BYTES } from "./frames.js";
import { unsealed } from "./manifest-file.js";
import { type PageRecord, readRecords, Tally } from "./records.js";
import { openSource, type Source } from "./sources.js";

export interface Page extends PageRecord {
  readonly pin: ShardPin;
}

interface Verified {
  readonly source: Source;
  readonly frames: Frames;
  readonly tally: Tally;
  readonly manifest: BackupManifest;
  readonly settings: ClusterSettings;
}

export interface Chain extends Pick<Verified, "manifest" | "settings" | "tally"> {
  /** The contents at the newest backup, with all values. */
  pages(): AsyncGenerator<Page>;
  close(): Promise<void>;
}

/**
 * Checks every byte of a backup. Given a list, it also checks that they can be restored together.
 * @returns the manifest of the newest one
 * @throws BackupError
 */
export async function verifyBackup(
  sources: BackupInput | readonly BackupInput[],
  options: VerifyOptions = {},
): Promise<BackupManifest> {
  checkOptions(options, VERIFY_OPTIONS, "verifyBackup()");
  if (Array.isArray(sources)) {
    const chain = await openChain(sources, options);
    await chain.close();
    return chain.manifest;
  }
  return (await inspectBackup(sources as BackupInput, options)).manifest;
}

/** Checks every byte of one backup, and says what it holds. @throws BackupError */
export async function inspectBackup(
  from: BackupInput,
  options: VerifyOptions = {},
): Promise<BackupContents> {
  checkOptions(options, VERIFY_OPTIONS, "inspectBackup()");
  const source = await openSource(from, false, options.signal);
  await using _ = closing(source);
  const { manifest, settings, tally } = await verifySource(source, options);
  const doubts = manifest.rescue && { inDoubt: tally.doubts.map(fromStored) };
  return { manifest, hasAccess: settings.access !== "", ...doubts };
}

/**
 * Verifies a full backup with its incremental ones, then yields the entries that the newest shows.
 * @throws BackupError
 */
export async function* readBackup(
  sources: BackupInput | readonly BackupInput[],
  options: VerifyOptions = {},
): AsyncIterableIterator<BackupEntry> {
  checkOptions(options, VERIFY_OPTIONS, "readBackup()");
  const chain = await openChain(sources, options);
  await using _ = closing(chain);
  const names = new Map(chain.manifest.keyspaces.map(({ id, name }) => [id, name]));
  for await (const { pin, keyspaceId, entries } of chain.pages()) {
    const keyspace = names.get(keyspaceId) ?? "";
    for (const entry of entries) yield toBackupEntry(keyspace, entry, pin);
  }
}

function toBackupEntry(keyspace: string, entry: KeyValue, pin: ShardPin): BackupEntry {
  const { key, revision, versions } = entry;
  const withDeadline = ({ value, ttlMs }: Pick<KeyValue, "value" | "ttlMs">) => ({
    value,
    expiresAtMs: ttlMs === undefined ? undefined : pin.pinnedAtMs + ttlMs,
  });
  const siblings = versions?.siblings.map((one) => ({
    ...withDeadline(one),
    writtenAtMs: one.writtenAtMs,
  }));
  const newest = withDeadline(versions?.siblings[0] ?? entry);
  return { keyspace, key, shard: pin.shard, revision, ...newest, ...(siblings && { siblings }) };
}

/** Verifies backups, given in any order, and that they form a chain. @throws BackupError */
export async function openChain(
  given: BackupInput | readonly BackupInput[],
  options: VerifyOptions,
): Promise<Chain> {
  const sources: Source[] = [];
  const close = async () => void (await Promise.allSettled(sources.map((one) => one.close())));
  try {
    const backups: Verified[] = [];
    for (const one of [given].flat()) sources.push(await openSource(one, true, options.signal));
    for (const source of sources) backups.push(await verifySource(source, options));
    backups.sort((a, b) => a.manifest.level - b.manifest.level);
    const newest = backups.at(-1);
    if (newest === undefined) throw new TypeError("at least one backup is needed");
    checkLinks(backups);
    const pages = () => backups.map((one) => pagesOf(one, options.signal)).reduce(withValues);
    if (backups.length > 1) await checkValues(pages(), newest.manifest, options);
    const { manifest, settings, tally } = newest;
    return { manifest, settings, tally, pages, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Reads one backup to its end. @throws BackupError */
async function verifySource(source: Source, options: VerifyOptions): Promise<Verified> {
  const { read, name, size } = source;
  const frames = await Frames.open(await read(HEADER_BYTES), options.encryptionKey, name);
  const tally = new Tally();
  for await (const record of readRecords(frames, read, name)) {
    throwIfAborted(options.signal);
    tally.add(record);
    const { keys, bytes } = tally.totals();
    const fraction = size === undefined ? undefined : frames.offset / size;
    await options.onProgress?.({ phase: "verify", keys, bytes, fraction });
  }
  const { manifest, start } = tally;
  const { keys, bytes } = tally.totals();
  if (start === undefined || manifest?.keys !== keys || manifest.bytes !== bytes) {
    throw corrupt(name, "its contents differ from its manifest");
  }
  const beside = source.manifest ?? manifest;
  const isOwn = beside.header === checkManifest(manifest, name).header;
  if (!isOwn || (await unsealed(beside, frames, name)).checksum !== manifest.checksum) {
    throw corrupt(name, "the manifest beside it belongs to another backup");
  }
  return { source, frames, tally, manifest, settings: start.settings };
}

function checkLinks(backups: readonly Verified[]): void {
  let previous: Verified | undefined;
  for (const backup of backups) {
    const { baseId } = backup.manifest;
    const { name } = backup.source;
    if (baseId !== null && !backups.some(({ manifest }) => manifest.id === baseId)) {
      throw mismatch(`${name} is incremental: also specify its base, the backup with id ${baseId}`);
    }
    if (previous !== undefined && previous.manifest.id !== baseId) {
      throw mismatch(`${name} does not build on ${previous.source.name}: leave one of them out`);
    }
    previous = backup;
  }
}

/** Runs the merge once, which fails if a value is in none of the backups. */
async function checkValues(
  pages: AsyncIterable<Page>,
  manifest: BackupManifest,
  { onProgress }: VerifyOptions,
): Promise<void> {
  let keys = 0;
  let bytes = 0;
  for await (const { entries } of pages) {
    keys += entries.length;
    for (const entry of entries) bytes += sizeOf(entry);
    await onProgress?.({ phase: "verify", keys, bytes, fraction: keys / manifest.keys });
  }
}

async function* pagesOf(
  { source, frames, tally }: Verified,
  signal: AbortSignal | undefined,
): AsyncGenerator<Page> {
  const records = readRecords(frames.rewound(), source.reread(HEADER_BYTES), source.name);
  let section = 0;
  let pin: ShardPin | undefined;
  for await (const record of records) {
    throwIfAborted(signal);
    if (record.type === "shard") {
      section += 1;
      pin = tally.shards[record.shard]?.section === section ? record.pin : undefined;
    } else if (record.type === "page" && pin !== undefined) yield { ...record, pin };
  }
}

async function* withValues(
  basePages: AsyncGenerator<Page>,
  pages: AsyncGenerator<Page>,
): AsyncGenerator<Page> {
  let base: Page | undefined;
  let at = 0;
  for await (const page of pages) {
    let entries: KeyValue[] = [];
    for (const entry of page.entries) {
      let value = hasValues(entry, page.sinceRevision) ? entry.value : undefined;
      while (value === undefined) {
        const old = base?.entries[at++];
        if (base === undefined || old === undefined) {
          // Ending the page here keeps one page of each backup in memory, and no more.
          if (entries.length > 0) yield { ...page, entries };
          entries = [];
          const next = await basePages.next();
          if (next.done === true) throw missingValue(page);
          [base, at] = [next.value, 0];
        } else if (base.keyspaceId === page.keyspaceId && isSameWrite(old, entry)) {
          value = old.value;
        }
      }
      entries.push({ ...entry, value });
    }
    yield { ...page, entries };
  }
}

function isSameWrite(a: KeyValue, b: KeyValue): boolean {
  return a.revision === b.revision && Buffer.compare(a.key, b.key) === 0;
}

function missingValue({ pin }: Page): Error {
  return mismatch(`a value of shard ${pin.shard} is in none of these backups: take a full backup`);
}
