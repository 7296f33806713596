/**
 * Finds the keys that a repair may have reverted to an older value. A key is *in doubt* if its
 * newest surviving value is older than a lost record that belonged, or may have belonged, to that
 * key. Without a current manifest, the deletions that merges have dropped count as lost records.
 */
import { toLatin1 } from "@titan/kv-common";
import { closeAfter, type FileHandle, type FileSystem } from "@titan/platform";
import { openStore } from "../../engine/open/open-store.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { CONTROL, createRecordHeader, keyOf, TOMBSTONE } from "../../files/format/record-format.js";
import { FileWindow, type RecordVisitor, scanRecords } from "../../files/record-scanner.js";
import { withoutBadBlocks } from "../../files/unreadable-blocks.js";
import type { ResolvedOptions } from "../../model/options.js";
import type { Damage, LostRecord } from "./damage.js";
import type { ExaminedFile, StoreExamination } from "./store-examination.js";

export interface KeyInDoubt {
  readonly key: Uint8Array;
  /**
   * - `"older-value"`: a newer value was lost.
   * - `"undeleted"`: its deletion was lost.
   * - `"unknown"`: a newer record was lost whose key is unknown, and may have been this one.
   */
  readonly reason: "older-value" | "undeleted" | "unknown";
}

export interface Doubts {
  /** The keys whose value may be outdated, those with a known reason first. */
  readonly keysInDoubt: readonly KeyInDoubt[];
  /** Keys in doubt beyond the 10,000 that are listed. */
  readonly moreKeysInDoubt: number;
}

const MAX_LISTED = 10_000;
/**
 * The most lost keys that are remembered. Further lost records are treated as having unknown keys.
 */
const MAX_KNOWN = 100_000;

type Loss = Pick<LostRecord, "sequence" | "isDeletion">;

export class Losses {
  /** The newest lost record of each key, by its Latin-1 text. */
  readonly #known = new Map<string, Loss>();
  /** All lost records with an unknown key have a lower sequence number. */
  #unknownBefore = 0;
  /**
   * Like `#unknownBefore`, but per key length, for lost records of which only the key's length is
   * reliable.
   */
  readonly #unknownByLength = new Map<number, number>();
  /** The ranges of sequence numbers, with both ends, whose values may come from an obsolete file. */
  readonly #maybeObsolete: { readonly from: number; readonly to: number }[] = [];

  /** Collects the losses. It reads the damaged files, so it must run before repair moves them. */
  static async of(fileSystem: FileSystem, examination: StoreExamination): Promise<Losses> {
    const { survey, files, damages } = examination;
    const losses = new Losses();
    if (damages.omitted > 0) losses.#addUnknown(Infinity);
    for (const { id, durableBytes, isSealed } of survey.missing) {
      // The active file may have grown since the manifest was written.
      if (!isSealed || durableBytes > DATA_HEADER_BYTES)
        losses.#addUnknown(sequenceAfter(id, files));
    }
    const lacksList = survey.members.some(({ listed }) => listed === undefined);
    if (lacksList) losses.#addDroppedDeletions(examination);
    for (const file of files.filter(({ mustBeSalvaged }) => mustBeSalvaged)) {
      const { id, path, listed } = file.member;
      const end = listed?.isSealed ? listed.durableBytes : Infinity;
      const hitsRecords = ({ kind, file, offset, bytes }: Damage): boolean =>
        kind === "data" && file === path && offset + bytes > DATA_HEADER_BYTES && offset < end;
      const handle = withoutBadBlocks(await fileSystem.open(path, "read"));
      await closeAfter(handle, async () => {
        for (const damage of damages.items.filter(hitsRecords)) {
          await losses.#addDamage(damage, file, handle, sequenceAfter(id, files));
        }
      });
    }
    return losses;
  }

  get isEmpty(): boolean {
    const count = this.#known.size + this.#unknownByLength.size + this.#maybeObsolete.length;
    return count === 0 && this.#unknownBefore === 0;
  }

  /** Compares the keys of the repaired store with the losses. */
  async findDoubts(directory: string, options: ResolvedOptions): Promise<Doubts> {
    const known: KeyInDoubt[] = [];
    const unknown: KeyInDoubt[] = [];
    let count = 0;
    const store = await openStore(directory, { ...options, readOnly: "snapshot", ordered: true });
    await closeAfter(store, async () => {
      for await (const { key, sequence } of store.scans.records({}, false)) {
        const reason = this.#reasonFor(key, sequence);
        if (reason === undefined) continue;
        const list = reason === "unknown" ? unknown : known;
        if (list.length < MAX_LISTED) list.push({ key, reason });
        count += 1;
      }
    });
    const keysInDoubt = [...known, ...unknown].slice(0, MAX_LISTED);
    return { keysInDoubt, moreKeysInDoubt: count - keysInDoubt.length };
  }

  #reasonFor(key: Uint8Array, sequence: number): KeyInDoubt["reason"] | undefined {
    const loss = this.#known.get(toLatin1(key));
    if (loss !== undefined && sequence < loss.sequence)
      return loss.isDeletion ? "undeleted" : "older-value";
    if (this.#maybeObsolete.some(({ from, to }) => from <= sequence && sequence <= to))
      return "unknown";
    const before = Math.max(this.#unknownBefore, this.#unknownByLength.get(key.length) ?? 0);
    // Sequence numbers are consecutive, so the newest lost record is at most `before - 1`.
    return sequence < before - 1 ? "unknown" : undefined;
  }

  /**
   * A merged file stays on disk while a snapshot needs it, but later merges drop the deletions of its
   * keys. Only the manifest says that it is obsolete. Those deletions were in files that are gone.
   */
  #addDroppedDeletions({ survey, files }: StoreExamination): void {
    const ids = new Set(files.map(({ member }) => member.id));
    let lastGoneId = files.at(-1)?.member.id ?? 0;
    while (ids.has(lastGoneId)) lastGoneId -= 1;
    if (lastGoneId <= 0) return;
    // The newest of the deletions is at most `sequenceAfter - 1`, and the values that it deleted are older.
    const newestDeleted = sequenceAfter(lastGoneId, files) - 2;
    // A manifest that lacks some files is outdated, so its list proves nothing.
    const currentIds = survey.manifest === undefined ? survey.remains?.listedIds : undefined;
    const active = files.findLast(({ member }) => member.header?.isMerged === false);
    for (const file of files) {
      if (file === active || currentIds?.includes(file.member.id)) continue;
      const { lowestSequence: from, highestSequence } = file.examination;
      const to = Math.min(highestSequence, newestDeleted);
      if (from <= to) this.#maybeObsolete.push({ from, to });
    }
  }

  /** @param fileBound all records of the file have a lower sequence number */
  async #addDamage(
    { offset, bytes, lost: [lost] }: Damage,
    file: ExaminedFile,
    handle: FileHandle,
    fileBound: number,
  ): Promise<void> {
    if (lost?.source === "hint") return this.#addKnown(lost.key, lost);
    const { salt, cipher, member, range } = file;
    const end = offset + bytes;
    if (salt === undefined || end > range.to) return this.#addUnknown(fileBound);
    const source = { handle, salt, cipher, path: member.path };
    // The range may be a broken batch, whose remaining records can still be read.
    const visit: RecordVisitor = (header, buffer, at) => {
      const loss = { sequence: header.sequence, isDeletion: (header.flags & TOMBSTONE) !== 0 };
      if (!(header.flags & CONTROL)) this.#addKnown(keyOf(header, buffer, at), loss);
    };
    if ((await scanRecords(source, offset, end, visit)).fault === undefined) return;
    // Only a merge writes records out of order.
    const next = createRecordHeader();
    const hasNext =
      member.header?.isMerged === false &&
      typeof (await new FileWindow(source, range.to).showRecord(end, next, salt)) === "number";
    const before = hasNext ? next.sequence : fileBound;
    if (lost === undefined) return this.#addUnknown(before);
    // The damage may have hit the key or the sequence number.
    const { key, isDeletion } = lost;
    this.#addKnown(key, { sequence: hasNext ? before - 1 : lost.sequence, isDeletion });
    const { length } = key;
    this.#unknownByLength.set(length, Math.max(before, this.#unknownByLength.get(length) ?? 0));
  }

  #addKnown(key: Uint8Array, { sequence, isDeletion }: Loss): void {
    const text = toLatin1(key);
    if (this.#known.size === MAX_KNOWN) this.#addUnknown(sequence + 1);
    else if (sequence > (this.#known.get(text)?.sequence ?? 0))
      this.#known.set(text, { sequence, isDeletion });
  }

  #addUnknown(before: number): void {
    this.#unknownBefore = Math.max(this.#unknownBefore, before);
  }
}

/**
 * Returns a sequence number above all those in file `id`: the first one in a later file that a
 * merge did not write.
 */
function sequenceAfter(id: number, files: readonly ExaminedFile[]): number {
  const later = files.filter(({ member }) => member.id > id && member.header?.isMerged === false);
  return later.reduce(
    (least, { examination }) => Math.min(least, examination.firstSequence),
    Infinity,
  );
}
