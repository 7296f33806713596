/**
 * Makes a consistent store of everything that is intact.
 *
 * Intact files are not changed. The intact records and complete batches of a damaged file,
 * including its deletions, are copied to a new file. Which record of a key is the newest is decided
 * by sequence numbers, as on every opening. The order of steps lets a crash at any point leave the
 * store as before or as after: new files are synced, everything replaced gets a hard link in
 * `damaged-<n>`, the manifest is replaced, and only then the original names are removed.
 */

import { closeAfter, type FileSystem, syncNames } from "@titan/platform";
import { MergeOutput } from "../../engine/merge/merge-output.js";
import { type DirectoryContext, dataFileId } from "../../engine/open/directory.js";
import { lockStore } from "../../engine/open/lock-file.js";
import { type DataFile, dataFileName, hintFileName } from "../../files/data-file.js";
import { KeyRing } from "../../files/encryption/key-ring.js";
import { IMAGE_NAME } from "../../files/format/image-format.js";
import { MANIFEST_NAME, type Manifest } from "../../files/format/manifest.js";
import {
  CONTROL,
  keyOf,
  type RecordContent,
  storedValueOf,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import { ManifestStore, withFiles } from "../../files/manifest-store.js";
import { everyMegabyte, type RecordVisitor } from "../../files/record-scanner.js";
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import { Health } from "../../model/health.js";
import type { BitcaskOptions, ResolvedOptions } from "../../model/options.js";
import { linkOrCopy } from "../../model/system/file-system-limits.js";
import { readFailure } from "../../model/system/io-errors.js";
import { buildIndex } from "./build-index.js";
import { findCollectionMarks } from "./collection-marks.js";
import { visitIntact } from "./intact-records.js";
import { type Doubts, Losses } from "./keys-in-doubt.js";
import { type ExaminedFile, examineStore, type StoreExamination } from "./store-examination.js";
import { surveyStore } from "./store-survey.js";
import { toReport, type VerifyOptions, type VerifyReport } from "./verify.js";

export interface RepairOptions extends VerifyOptions {
  /** Repairs the store even if records are lost, so that keys may revert or return. @default false */
  readonly acceptLoss?: boolean | undefined;
  /** Memory for rebuilding a disk index, as for opening a store. */
  readonly indexMemory?: BitcaskOptions["indexMemory"];
}

/** `keysInDoubt` is present if records were or may have been lost. If it could not be made, a warning says why. */
export interface RepairReport extends Partial<Doubts> {
  /** False: nothing was damaged, and nothing was done. */
  readonly isChanged: boolean;
  /** Present if a disk index had to be rebuilt. If that failed, a warning says why. */
  readonly isIndexRebuilt?: boolean;
  /** The damage that was found before the repair. Its `damages` say what is lost. */
  readonly found: VerifyReport;
  /** Records copied out of damaged files. */
  readonly recordsSalvaged: number;
  /** The folder with the replaced files, unchanged; `undefined` when there are none. */
  readonly asideDirectory: string | undefined;
  readonly movedAside: readonly string[];
  /** Losses that may have happened but cannot be determined. */
  readonly warnings: readonly string[];
}

/** Implements `repair`. @param directory an absolute path */
export async function repairStore(
  directory: string,
  resolved: ResolvedOptions,
  options: RepairOptions,
): Promise<RepairReport> {
  try {
    // This comes before the lock, so that a directory without a store is left untouched.
    await surveyStore({ fileSystem: resolved.fileSystem, directory });
    const keys = await KeyRing.open(options.encryption, resolved.random);
    const lock = await lockStore(resolved, directory);
    const [mended, losses] = await closeAfter({ close: () => lock.release() }, async () => {
      const { clock, random } = resolved;
      const context = { fileSystem: lock.fileSystem, directory, clock, random, isLocked: true };
      const examination = await examineStore(context, keys, options.onProgress);
      const found = await Losses.of(context.fileSystem, examination);
      if (!found.isEmpty && options.acceptLoss !== true) throw lossRefused(directory);
      const marks = found.isEmpty
        ? []
        : await findCollectionMarks(context.fileSystem, examination.files, resolved.unpacker);
      return [await mend(context, resolved, examination, keys, marks), found] as const;
    });
    const report = await withIndex(mended, directory, resolved);
    return losses.isEmpty
      ? report
      : await withDoubts(report, losses.findDoubts(directory, resolved));
  } catch (error) {
    throw readFailure(error, "repair the store in", directory);
  }
}

function lossRefused(directory: string): BitcaskError {
  const message =
    `a repair of ${directory} would lose records, so keys could revert to older values, and deleted ones return. ` +
    "Nothing was changed, and `verify` lists the damage. Restore a backup, or repair with acceptLoss " +
    "(`bitcask repair --accept-loss`) and then rewrite or delete the keys that the report has in doubt";
  return new BitcaskError({ code: "BITCASK_LOSS_REFUSED", message, file: directory });
}

async function withIndex(
  report: RepairReport,
  directory: string,
  options: ResolvedOptions,
): Promise<RepairReport> {
  const { index } = report.found;
  if (index === undefined || (index !== "missing" && !report.isChanged)) return report;
  const failures = await buildIndex(directory, options);
  const isIndexRebuilt = failures.length === 0;
  const isChanged = report.isChanged || isIndexRebuilt;
  return { ...report, isChanged, isIndexRebuilt, warnings: [...report.warnings, ...failures] };
}

/** The repair is complete by now, so a failure is only a warning. */
async function withDoubts(report: RepairReport, doubts: Promise<Doubts>): Promise<RepairReport> {
  try {
    return { ...report, ...(await doubts) };
  } catch (error) {
    if (!isBitcaskError(error)) throw error;
    const warning = `any key may have an older or deleted value again; they could not be listed: ${error.message}`;
    return { ...report, warnings: [...report.warnings, warning] };
  }
}

async function mend(
  context: DirectoryContext,
  options: ResolvedOptions,
  examination: StoreExamination,
  keys: KeyRing,
  marks: readonly RecordContent[],
): Promise<RepairReport> {
  const { survey, damages } = examination;
  const found = toReport(examination, damages.items);
  const warnings = warningsOf(examination);
  if (found.ok) {
    const untouched = { isChanged: false, found, recordsSalvaged: 0, movedAside: [] };
    return { ...untouched, asideDirectory: undefined, warnings };
  }
  const { fileSystem, directory } = context;
  const salvaged: SalvagedFile[] = [];
  let quarantine: Quarantine | undefined;
  const health = new Health();
  try {
    let fileId = lowestFreeId(examination);
    const newOutput = (): MergeOutput => {
      const id = fileId++;
      const { storeId } = survey;
      const salt = options.random.nextInt(2 ** 32);
      const cipher = keys.cipherOfNew({ fileId: id, salt, storeId });
      const createdAtMs = Math.floor(options.clock.wallMs());
      const identity = { id, salt, storeId, createdAtMs, cipher };
      // A hint is built in memory, and a disk index needs none.
      const hasHint = examination.index === undefined;
      return new MergeOutput(fileSystem, directory, identity, undefined, hasHint);
    };
    for (const examined of examination.files.filter((file) => file.mustBeSalvaged)) {
      salvaged.push(await salvageFile(fileSystem, examined, newOutput()));
    }
    const sequence = lowestFreeSequence(examination);
    if (marks.length > 0) salvaged.push(await writeMarks(marks, sequence, newOutput()));
    quarantine = await Quarantine.create(fileSystem, directory);
    await quarantine.keep(replacedNames(examination));
    const next = nextManifest(examination, salvaged, fileId, sequence + marks.length);
    const base = survey.manifest ?? { ...next, generation: 0 };
    await new ManifestStore(fileSystem, directory, health, base).replace(() => next);
  } catch (error) {
    // Once the manifest may have been replaced, both old and new files are needed.
    if (!health.isPoisoned) {
      for (const file of salvaged) await file.abandon();
      await quarantine?.abandon();
    }
    throw error;
  }
  await quarantine.removeOriginals();
  const isUnused = quarantine.paths.length === 0 && examination.index === "damaged";
  if (isUnused) await quarantine.abandon();
  return {
    isChanged: true,
    found,
    recordsSalvaged: salvaged.reduce((sum, { recordsKept }) => sum + recordsKept, 0),
    asideDirectory: isUnused ? undefined : quarantine.directory,
    movedAside: quarantine.paths,
    warnings,
  };
}

function warningsOf({ survey, damages }: StoreExamination): string[] {
  const warnings: string[] = [];
  if (survey.manifest === undefined) {
    warnings.push(
      "the manifest was lost: a key whose deletion was removed by a merge may reappear",
    );
    if (survey.remains?.time === undefined) {
      warnings.push(
        "the store's time was lost: expiries are off by the sum of all past clock adjustments",
      );
    }
  }
  const hidesUnknown = damages.items.some(
    ({ kind, bytes, lost }) =>
      (kind === "data" || kind === "name") && bytes > 0 && lost.length === 0,
  );
  if (hidesUnknown) {
    warnings.push(
      "not all lost records are known: keys that they deleted or replaced may reappear",
    );
  }
  return warnings;
}

/** Returns a file id above every id in the manifest, in file names and in file headers. */
function lowestFreeId({ survey }: StoreExamination): number {
  const named = survey.names.map((name) => Number(/^(\d{10})\./.exec(name)?.[1] ?? 0));
  const ids = survey.members.map(({ id }) => id);
  return Math.max(survey.manifest?.nextFileId ?? 1, ...[...named, ...ids].map((id) => id + 1));
}

function lowestFreeSequence({ survey, files }: StoreExamination): number {
  const highest = Math.max(0, ...files.map(({ examination }) => examination.highestSequence));
  return Math.max(survey.manifest?.nextSequence ?? 1, highest + 1);
}

/** Returns the names of the files that the repair takes out of the store. */
function replacedNames({ survey, files, damages }: StoreExamination): string[] {
  const names = new Set<string>(survey.intruders);
  for (const { member, mustBeSalvaged, hint } of files) {
    if (mustBeSalvaged) names.add(member.name);
    if (mustBeSalvaged || hint === "damaged") names.add(hintFileName(member.id));
  }
  const kept = new Set(
    files.filter((file) => !file.mustBeSalvaged).map(({ member }) => member.path),
  );
  for (const name of survey.names) {
    const isRefused = damages.items.some(
      ({ kind, file }) => kind === "name" && file.endsWith(name) && !kept.has(file),
    );
    if (isRefused) names.add(name);
  }
  if (survey.manifestFault !== undefined) names.add(MANIFEST_NAME);
  // No checksum confirms that these files are obsolete, so they are set aside instead of removed.
  const unconfirmed = survey.manifest === undefined ? (survey.remains?.obsoleteIds ?? []) : [];
  for (const name of unconfirmed.map(dataFileName)) {
    if (survey.names.includes(name)) names.add(name);
  }
  // The image describes the files as they were before the repair.
  if (survey.names.includes(IMAGE_NAME)) names.add(IMAGE_NAME);
  return [...names];
}

function nextManifest(
  examination: StoreExamination,
  salvaged: readonly SalvagedFile[],
  nextFileId: number,
  nextSequence: number,
): Manifest {
  const { survey, files } = examination;
  const { manifest, storeId } = survey;
  const kept = files.filter(({ mustBeSalvaged }) => !mustBeSalvaged);
  const created = salvaged.flatMap(({ created }) => (created === undefined ? [] : [created]));
  const listed = kept.map(({ member: { id, size, listed } }) => {
    return listed ?? { id, durableBytes: size, isSealed: true, keptTombstoneBytes: 0 };
  });
  const floor = Math.max(0, ...files.map(({ examination }) => examination.timeFloorMs));
  const replaced = replacedNames(examination).flatMap((name) => dataFileId(name) ?? []);
  return {
    // This keeps the store's time, by which expiries are counted.
    ...(manifest ?? survey.remains?.time),
    // If a crash leaves the image behind, opening must not mistake the repair for a merge.
    imageCrc: undefined,
    nextImageCrc: undefined,
    index: examination.index && "disk",
    indexState: undefined,
    storeId,
    generation: manifest?.generation ?? 0,
    nextFileId,
    nextSequence,
    timeFloorMs: Math.max(manifest?.timeFloorMs ?? 0, floor),
    files: withFiles(listed, created),
    obsoleteFileIds: [
      ...new Set([...(manifest?.obsoleteFileIds ?? []), ...replaced.filter((id) => id > 0)]),
    ],
  };
}

interface SalvagedFile {
  /** The new file; `undefined` if there was nothing to keep. */
  readonly created: DataFile | undefined;
  readonly recordsKept: number;
  /** Removes the new file. */
  abandon(): Promise<void>;
}

/**
 * Copies the intact records of a damaged file to a new file, including deletions and sequence
 * numbers. The new file is synced under its final name, which becomes durable once the directory is
 * synced. Batch flags are dropped, because only complete batches are copied and the new file is
 * added atomically.
 */
async function salvageFile(
  fileSystem: FileSystem,
  examined: ExaminedFile,
  output: MergeOutput,
): Promise<SalvagedFile> {
  let recordsKept = 0;
  const visit: RecordVisitor = (header, buffer, at) => {
    if (header.flags & CONTROL) return; // Time floors go to the manifest.
    const key = keyOf(header, buffer, at);
    const value = header.flags & TOMBSTONE ? undefined : storedValueOf(header, buffer, at);
    output.add({ key, value, expiresAt: header.expiresAt }, header.sequence, header.flags);
    recordsKept += 1;
  };
  try {
    const flushing = everyMegabyte(() => output.flushIfLarge());
    await visitIntact(fileSystem, examined, visit, flushing);
    const deletions = examined.salt === undefined ? [] : examined.examination.knownDeletions;
    for (const { key, sequence } of deletions) {
      output.add({ key, value: undefined, expiresAt: 0 }, sequence, 0);
    }
    const created = await output.finish();
    return { created, recordsKept, abandon: () => output.abandon() };
  } catch (error) {
    await output.abandon();
    throw error;
  }
}

/** The marks get a file of their own, so that the manifest adds them together with the loss. */
async function writeMarks(
  marks: readonly RecordContent[],
  firstSequence: number,
  output: MergeOutput,
): Promise<SalvagedFile> {
  try {
    for (const [at, mark] of marks.entries()) output.add(mark, firstSequence + at, 0);
    return { created: await output.finish(), recordsKept: 0, abandon: () => output.abandon() };
  } catch (error) {
    await output.abandon();
    throw error;
  }
}

/**
 * The folder in which repair keeps the files that it takes out of a store. They are linked there
 * before their original names are removed, so that a crash cannot lose one.
 */
class Quarantine {
  readonly directory: string;
  readonly #fileSystem: FileSystem;
  readonly #source: string;
  readonly #names: string[] = [];

  private constructor(fileSystem: FileSystem, source: string, directory: string) {
    this.#fileSystem = fileSystem;
    this.#source = source;
    this.directory = directory;
  }

  /** Creates `damaged-<n>` in `source`, with the lowest unused number. */
  static async create(fileSystem: FileSystem, source: string): Promise<Quarantine> {
    for (let number = 1; ; number += 1) {
      const directory = fileSystem.join(source, `damaged-${number}`);
      if ((await fileSystem.stat(directory)) !== undefined) continue;
      await fileSystem.makeDirectory(directory);
      return new Quarantine(fileSystem, source, directory);
    }
  }

  /** Links the store's files with these names here, durably. Missing ones are skipped. */
  async keep(names: readonly string[]): Promise<void> {
    const { directory } = this;
    const fileSystem = this.#fileSystem;
    for (const name of names) {
      const path = fileSystem.join(this.#source, name);
      if ((await fileSystem.stat(path)) === undefined) continue;
      this.#names.push(name);
      await linkOrCopy(fileSystem, path, fileSystem.join(directory, name));
    }
    await syncNames(fileSystem, directory);
    await syncNames(fileSystem, this.#source);
  }

  get paths(): string[] {
    return this.#names.map((name) => this.#fileSystem.join(this.directory, name));
  }

  /** Removes the original names, which the store no longer needs. */
  async removeOriginals(): Promise<void> {
    // Skip the manifest, since that name now refers to the new one.
    for (const name of this.#names.filter((name) => name !== MANIFEST_NAME)) {
      await this.#fileSystem.unlink(this.#fileSystem.join(this.#source, name));
    }
    await syncNames(this.#fileSystem, this.#source);
  }

  /** Removes the folder if it is empty, or if the repair failed before it changed anything. */
  async abandon(): Promise<void> {
    for (const path of this.paths) await this.#fileSystem.unlink(path).catch(() => undefined);
    await this.#fileSystem.removeDirectory(this.directory).catch(() => undefined);
  }
}
