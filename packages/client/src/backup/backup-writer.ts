/** Appends records to a backup, which may be one that was interrupted. */
import { isBackupError } from "./errors.js";
import { FORMAT_VERSION, Frames, HEADER_BYTES } from "./frames.js";
import { type BackupManifest, type BackupPlan, checksumOf } from "./manifest.js";
import type { VerifyOptions } from "./options.js";
import { type BackupRecord, encodeRecord, readRecords, Tally } from "./records.js";
import type { Sink } from "./sinks.js";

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
          signal?.throwIfAborted();
          tally.add(record);
          const { keys, bytes } = tally.totals();
          await onProgress?.({ phase: "verify", keys, bytes, fraction: undefined });
        }
      } catch (error) {
        const code = isBackupError(error) ? error.code : undefined;
        if (code !== "BACKUP_INCOMPLETE" && code !== "BACKUP_CORRUPT") throw error;
      }
      if (tally.start === undefined) frames = undefined;
      await sink.earlier.keep(frames?.offset ?? 0);
    }
    return new BackupWriter(sink, frames ?? (await Frames.create(encryptionKey)), tally);
  }

  async append(record: BackupRecord): Promise<void> {
    if (record.type === "start") await this.#sink.write(this.#frames.header);
    await this.#sink.write(await this.#frames.encode(encodeRecord(record)));
    this.tally.add(record);
  }

  async finish(plan: BackupPlan): Promise<BackupManifest> {
    const manifest = this.tally.manifest ?? this.#manifest(plan);
    if (this.tally.manifest === undefined) await this.append({ type: "end", manifest });
    await this.#sink.finish(manifest);
    return manifest;
  }

  #manifest(plan: BackupPlan): BackupManifest {
    const shards = this.tally.shards.flatMap(({ pin, counts }, shard) => {
      if (pin === undefined) return [];
      const pinnedAt = new Date(pin.pinnedAtMs).toISOString();
      return { shard, revision: pin.revision, pinnedAt, ...counts };
    });
    const times = shards.map(({ pinnedAt }) => pinnedAt).sort();
    const fields = {
      version: FORMAT_VERSION.current,
      ...plan,
      encrypted: this.#frames.isEncrypted,
      moment: { from: times[0] ?? plan.startedAt, to: times.at(-1) ?? plan.startedAt },
      ...this.tally.totals(),
      shards,
      missingShards: this.tally.shards.flatMap(({ pin }, shard) => (pin ? [] : shard)),
      header: this.#frames.header.toString("base64"),
      dataChecksum: this.#frames.checksum.toString("hex"),
    };
    return { ...fields, checksum: checksumOf(fields) };
  }
}
