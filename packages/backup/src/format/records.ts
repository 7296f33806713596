/** Reads and writes the records in a backup's frames, and counts what they hold. */

import { throwIfAborted } from "@titan/platform";
import { type KeyValue, ReadPinResponse, type ShardPin } from "@titan/proto";
import type { ClusterSettings } from "../model/cluster-calls.js";
import { hasValues, sizeOf } from "../model/entries.js";
import { corrupt, isDamage } from "../model/errors.js";
import { IN_DOUBT_FILE, type StoredDoubt } from "../model/in-doubt.js";
import {
  type BackupCounts,
  type BackupManifest,
  type BackupPlan,
  type BackupRescue,
  checksumOf,
} from "../model/manifest.js";
import type { VerifyOptions } from "../model/options.js";
import { Frames, HEADER_BYTES, type ReadBytes } from "./frames.js";
import { manifestText } from "./manifest-file.js";
import { type StoredRescue, verdictOf } from "./rescue.js";
import type { Sink } from "./sinks.js";

export interface StartRecord {
  readonly type: "start";
  readonly plan: BackupPlan;
  readonly settings: ClusterSettings;
  readonly rescue?: StoredRescue | undefined;
}

export interface PageRecord {
  readonly type: "page";
  readonly keyspaceId: number;
  /** Entries up to this revision have their values in the base. */
  readonly sinceRevision: number;
  readonly entries: KeyValue[];
}

export type BackupRecord = (
  | StartRecord
  /**
   * Begins a shard, and invalidates any earlier pages of it. Without a pin, the shard is missing.
   */
  | { readonly type: "shard"; readonly shard: number; readonly pin: ShardPin | undefined }
  | PageRecord
  | { readonly type: "end"; readonly manifest: BackupManifest }
) & {
  /** The manifest's `incomplete` so far, so that it survives an interruption. */
  readonly incomplete?: readonly string[] | undefined;
};

export function incompleteWarning(keyspace: string): string {
  return `this backup may lack acknowledged writes of quorum keyspace "${keyspace}", because a node was unreachable or hints were undelivered`;
}

const NEWLINE = 0x0a;

export function encodeRecord(record: BackupRecord): Buffer {
  const line = Buffer.from(`${JSON.stringify({ ...record, entries: undefined })}\n`);
  if (record.type !== "page") return line;
  const page = { entries: record.entries, more: false, lost: "" };
  return Buffer.concat([line, ReadPinResponse.encode(page).finish()]);
}

/** Reads up to the end record, which must be the last. @throws BackupError */
export async function* readRecords(
  frames: Frames,
  read: ReadBytes,
  name: string,
): AsyncGenerator<BackupRecord> {
  for (;;) {
    const record = decodeRecord(await frames.decode(read, name), name);
    yield record;
    if (record.type === "end") break;
  }
  if ((await read(1)).length > 0) throw corrupt(name, "there are bytes after its end");
}

function decodeRecord(bytes: Buffer, name: string): BackupRecord {
  try {
    const end = bytes.indexOf(NEWLINE);
    const record = JSON.parse(bytes.toString("utf8", 0, end)) as BackupRecord;
    if (record.type !== "page") return record;
    return { ...record, entries: ReadPinResponse.decode(bytes.subarray(end + 1)).entries };
  } catch {
    throw corrupt(name, "a record cannot be decoded");
  }
}

interface ShardTally {
  readonly pin: ShardPin | undefined;
  /** The number of the shard record that began this shard, counted from 1. */
  readonly section: number;
  readonly counts: { keys: number; changed: number; bytes: number };
  last?: { readonly keyspaceId: number; readonly key: Uint8Array };
}

/** Summarizes the records seen so far. Writing, resuming and verifying all use it. */
export class Tally {
  start: StartRecord | undefined;
  manifest: BackupManifest | undefined;
  /** The tallies by shard number. Only the last one can be unfinished. */
  readonly shards: ShardTally[] = [];
  readonly incomplete: Set<string> = new Set();
  #sections = 0;

  add(record: BackupRecord): void {
    for (const name of record.incomplete ?? []) this.incomplete.add(name);
    if (record.type === "start") this.start = record;
    else if (record.type === "end") this.manifest = record.manifest;
    else if (record.type === "page") this.#addPage(record);
    else {
      this.#sections += 1;
      const counts = { keys: 0, changed: 0, bytes: 0 };
      this.shards[record.shard] = { pin: record.pin, section: this.#sections, counts };
    }
  }

  get doubts(): readonly StoredDoubt[] {
    return this.start?.rescue?.doubts ?? [];
  }

  get rescue(): BackupRescue | undefined {
    const rescue = this.start?.rescue;
    const pins = this.shards.map(({ pin }) => pin);
    return rescue && verdictOf(rescue, pins);
  }

  /** Whether transactions other than those of `doubts` may be partial. */
  get maySplitTransactions(): boolean {
    const { rescue } = this;
    if (rescue !== undefined) return rescue.reason !== undefined;
    return (
      this.start?.plan.stale === true &&
      this.shards.some(({ pin }) => pin?.lastCommit !== undefined)
    );
  }

  totals(): BackupCounts {
    const sum = (name: keyof BackupCounts): number =>
      this.shards.reduce((total, { counts }) => total + counts[name], 0);
    return { keys: sum("keys"), changed: sum("changed"), bytes: sum("bytes") };
  }

  #addPage({ entries, keyspaceId, sinceRevision }: PageRecord): void {
    const shard = this.shards.at(-1);
    const last = entries.at(-1);
    if (shard === undefined || last === undefined) throw corrupt("the backup", "a stray page");
    // The key is copied, since a view would keep its whole page in memory.
    shard.last = { keyspaceId, key: Uint8Array.from(last.key) };
    for (const entry of entries) {
      shard.counts.keys += 1;
      shard.counts.bytes += sizeOf(entry);
      if (hasValues(entry, sinceRevision)) shard.counts.changed += 1;
    }
  }
}

/** Appends records to a backup, which may be one that was interrupted. */
export class BackupWriter {
  readonly tally: Tally;
  readonly #sink: Sink;
  readonly #frames: Frames;

  private constructor(sink: Sink, frames: Frames, tally: Tally) {
    this.tally = tally;
    this.#sink = sink;
    this.#frames = frames;
  }

  /** Keeps what an earlier run wrote, up to its first torn or damaged frame. */
  static async open(sink: Sink, options: VerifyOptions): Promise<BackupWriter> {
    const { encryptionKey, signal, onProgress } = options;
    const tally = new Tally();
    let frames: Frames | undefined;
    if (sink.earlier !== undefined) {
      const { read, name } = sink.earlier;
      try {
        frames = await Frames.open(await read(HEADER_BYTES), encryptionKey, name);
        for await (const record of readRecords(frames, read, name)) {
          throwIfAborted(signal);
          tally.add(record);
          const { keys, bytes } = tally.totals();
          await onProgress?.({ phase: "verify", keys, bytes, fraction: undefined });
        }
      } catch (error) {
        if (!isDamage(error)) throw error;
      }
      if (tally.start === undefined) frames = undefined;
      await sink.earlier.keep(frames?.offset ?? 0);
    }
    return new BackupWriter(sink, frames ?? (await Frames.create(encryptionKey)), tally);
  }

  async append(record: BackupRecord): Promise<void> {
    if (record.type === "start") await this.#sink.write(this.#frames.header);
    await this.#sink.write(
      await this.#frames.encode(encodeRecord({ ...record, ...this.#incomplete() })),
    );
    this.tally.add(record);
  }

  async finish(plan: BackupPlan): Promise<BackupManifest> {
    const manifest = this.tally.manifest ?? this.#manifest(plan);
    if (this.tally.manifest === undefined) await this.append({ type: "end", manifest });
    const lines = this.tally.doubts.map((doubt) => `${JSON.stringify(doubt)}\n`).join("");
    // An encrypted backup lists its transactions in doubt only inside the encrypted data.
    const isListed = lines !== "" && !manifest.encrypted;
    const text = await manifestText(manifest, this.#frames);
    await this.#sink.finish(text, isListed ? { [IN_DOUBT_FILE]: lines } : {});
    return manifest;
  }

  #incomplete(): { incomplete?: string[] } {
    const { incomplete } = this.tally;
    return incomplete.size === 0 ? {} : { incomplete: [...incomplete].sort() };
  }

  #manifest(plan: BackupPlan): BackupManifest {
    const shards = this.tally.shards.flatMap(({ pin, counts }, shard) => {
      if (pin === undefined) return [];
      const pinnedAt = new Date(pin.pinnedAtMs).toISOString();
      return { shard, revision: pin.revision, pinnedAt, ...counts };
    });
    const { rescue } = this.tally;
    const times = shards.map(({ pinnedAt }) => pinnedAt).sort();
    const fields = {
      version: this.#frames.version,
      ...plan,
      encrypted: this.#frames.isEncrypted,
      moment: { from: times[0] ?? plan.startedAt, to: times.at(-1) ?? plan.startedAt },
      ...this.tally.totals(),
      shards,
      missingShards: this.tally.shards.flatMap(({ pin }, shard) => (pin ? [] : shard)),
      ...this.#incomplete(),
      ...(rescue && { rescue }),
      header: this.#frames.header.toString("base64"),
      dataChecksum: this.#frames.checksum.toString("hex"),
    };
    return { ...fields, checksum: checksumOf(fields) };
  }
}
