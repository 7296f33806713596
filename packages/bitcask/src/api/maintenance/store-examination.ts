/** Examines every file of a store, for verification and for repair. Changes nothing. */

import { guardRejection, posixCode } from "@titan/platform";
import { type DirectoryContext, findLeftovers } from "../../engine/open/directory.js";
import { dataFileName, hintFileName } from "../../files/data-file.js";
import type { KeyRing } from "../../files/encryption/key-ring.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { MANIFEST_NAME } from "../../files/format/manifest.js";
import { runIdOf } from "../../files/format/run-format.js";
import { COVERS_MORE, HintCursor } from "../../files/hint-cursor.js";
import type { ByteRange } from "../../files/record-scanner.js";
import { openIfPresent } from "../../files/unreadable-blocks.js";
import {
  type CheckContext,
  type IndexCheck,
  importDiskIndex,
  type RecordObserver,
} from "../../index/create-key-index.js";
import { isBitcaskError } from "../../model/errors.js";
import { DamageList } from "./damage.js";
import { FileExamination } from "./file-examination.js";
import { type FileSecrets, secretsOf } from "./file-secrets.js";
import { withoutReplacedFiles } from "./replaced-files.js";
import {
  type MemberFile,
  type StoreSurvey,
  type SurveyContext,
  surveyStore,
} from "./store-survey.js";

/** How far `verify` or `repair` has come, in bytes. Parts of a damaged file may be read twice. */
export interface CareProgress {
  readonly file: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface ExaminedFile extends FileSecrets {
  readonly member: MemberFile;
  readonly examination: FileExamination;
  readonly range: ByteRange;
  readonly hint: "sound" | "missing" | "damaged";
  /**
   * Whether repair must copy the intact records to a new file, because this one is damaged,
   * misnamed, or torn and not listed in the manifest.
   */
  readonly mustBeSalvaged: boolean;
}

export interface StoreExamination {
  readonly survey: StoreSurvey;
  readonly damages: DamageList;
  readonly files: readonly ExaminedFile[];
  readonly index: IndexVerdict | undefined;
}

/**
 * The state of a disk index. `"missing"`: the next opening for writing builds it. `"unchecked"`: it
 * could not be compared, because data is damaged or a writer replaced files meanwhile.
 */
export type IndexVerdict = "sound" | "missing" | "damaged" | "unchecked";

/**
 * The most attempts. The check restarts if a concurrent compaction removes a run (a file of the
 * disk index) before it is opened.
 */
const MAX_ATTEMPTS = 8;

/** @throws BitcaskError `BITCASK_NOT_FOUND`, `BITCASK_NEWER_FORMAT`, `BITCASK_READ_FAILED`, … */
export async function examineStore(
  context: CheckContext & SurveyContext,
  keys: KeyRing,
  onProgress?: (progress: CareProgress) => void,
): Promise<StoreExamination> {
  for (let attempt = 1; ; attempt += 1) {
    const survey = await surveyStore(context);
    const { IndexCheck } = await importDiskIndex();
    const check = await IndexCheck.open(context, survey.manifest, keys);
    try {
      const faults = check?.damage === undefined ? [] : [check.damage];
      const lasting = await withoutReplacedFiles(context, survey.manifest, faults);
      const isOutdated = lasting.length < faults.length;
      if (isOutdated && attempt < MAX_ATTEMPTS) continue;
      const found = await examineData(context, survey, keys, onProgress, check);
      return { ...found, index: isOutdated ? "unchecked" : await examineIndex(found, check) };
    } finally {
      await check?.close().catch(() => undefined);
    }
  }
}

async function examineIndex(
  { survey, damages, files }: Omit<StoreExamination, "index">,
  check: IndexCheck | undefined,
): Promise<IndexVerdict | undefined> {
  const { manifest, names } = survey;
  if (check === undefined) {
    const isOnDisk = manifest
      ? manifest.index === "disk"
      : names.some((name) => runIdOf(name) !== undefined);
    return isOnDisk ? "missing" : undefined;
  }
  const intact = files.filter(({ member, mustBeSalvaged }) => member.listed && !mustBeSalvaged);
  const hasAllRecords = intact.length === manifest?.files.length;
  const fault = await check.finish(hasAllRecords);
  if (fault === undefined) return hasAllRecords ? "sound" : "unchecked";
  damages.add({ kind: "hint", offset: 0, bytes: 0, ...fault });
  return "damaged";
}

async function examineData(
  context: DirectoryContext,
  survey: StoreSurvey,
  keys: KeyRing,
  onProgress: ((progress: CareProgress) => void) | undefined,
  check: IndexCheck | undefined,
): Promise<Omit<StoreExamination, "index">> {
  // Loads all keys first, because a file with a damaged header may need any of them.
  for (const { header, path } of survey.members) {
    if (header !== undefined) await keys.cipherOf(header, path);
  }
  const damages = new DamageList();
  await reportNames(context, survey, damages);
  const totalBytes = survey.members.reduce((sum, { size }) => sum + size, 0);
  const files: ExaminedFile[] = [];
  const report = onProgress && guardRejection("onProgress", onProgress);
  let doneBytes = 0;
  for (const member of survey.members) {
    const before = doneBytes;
    const progress = (position: number): void =>
      report?.({ file: member.path, doneBytes: before + position, totalBytes });
    const observer = check?.observerOf(member.id, member.header?.isMerged === true);
    const examined = await examineFile(context, survey, member, {
      damages,
      progress,
      keys,
      observer,
    });
    await observer?.drain();
    if (examined !== undefined) files.push(examined);
    doneBytes += member.size;
    progress(member.size);
  }
  return { survey, damages, files };
}

async function reportNames(
  context: DirectoryContext,
  survey: StoreSurvey,
  damages: DamageList,
): Promise<void> {
  const { manifest, manifestFault, missing, intruders, members } = survey;
  const pathOf = (name: string) => context.fileSystem.join(context.directory, name);
  const add = (file: string, bytes: number, what: string) =>
    damages.add({ kind: "name", file, offset: 0, bytes, what });
  if (manifestFault !== undefined) {
    const file = pathOf(MANIFEST_NAME);
    damages.add({ kind: "manifest", file, offset: 0, bytes: 0, what: manifestFault });
  }
  for (const { id, durableBytes } of missing) {
    const path = pathOf(dataFileName(id));
    add(path, durableBytes, "it is missing, with all its records");
  }
  for (const name of intruders) add(pathOf(name), 0, "it was replaced by another file");
  for (const { id, path, name, listed, size } of members) {
    if (name !== dataFileName(id)) {
      add(path, size, `it is data file ${id} under another name`);
    } else if (listed === undefined && manifest !== undefined) {
      add(path, size, "the manifest does not list it: the manifest is older than the data");
    }
  }
  if (manifest !== undefined) await reportUnlisted(context, survey, damages);
}

/** Reports files outside of the store that would make opening it fail. */
async function reportUnlisted(
  context: DirectoryContext,
  { manifest, names, members }: StoreSurvey,
  damages: DamageList,
): Promise<void> {
  const known = new Set(members.map(({ name }) => name));
  for (const name of names) {
    if (known.has(name) || manifest === undefined) continue;
    try {
      await findLeftovers(context, manifest, [name]);
    } catch (error) {
      if (posixCode(error) === "ENOENT") continue;
      if (!isBitcaskError(error) || error.code !== "BITCASK_CORRUPT") throw error;
      const file = context.fileSystem.join(context.directory, name);
      damages.add({ kind: "name", file, offset: 0, bytes: 0, what: error.message });
    }
  }
}

/** @returns `undefined` for a file that a merge removed meanwhile */
async function examineFile(
  context: DirectoryContext,
  survey: StoreSurvey,
  member: MemberFile,
  report: {
    readonly damages: DamageList;
    readonly progress: (position: number) => void;
    readonly keys: KeyRing;
    readonly observer: RecordObserver | undefined;
  },
): Promise<ExaminedFile | undefined> {
  const { fileSystem, directory } = context;
  const { damages, progress, keys } = report;
  const handle = await openIfPresent(fileSystem, member.path);
  if (handle === undefined) return undefined;
  const hintPath = fileSystem.join(directory, hintFileName(member.id));
  const { storeId } = survey;
  let hint: HintCursor | string | undefined;
  try {
    const secrets = await secretsOf(context, handle, member, storeId, keys);
    const { salt, cipher } = secrets;
    const about = { fileId: member.id, storeId, salt, cipher };
    hint = await HintCursor.open(await openIfPresent(fileSystem, hintPath), about, member.size);
    // A writer in another process may have written a newer hint, of a file that is longer by now.
    if (hint === COVERS_MORE && member.listed?.isSealed === false) hint = undefined;
    const cursor = typeof hint === "object" ? hint : undefined;
    const before = damages.count;
    const range = rangeOf(member, damages);
    reportHeader(member, secrets, damages);
    const { path, listed } = member;
    const subject = { path, handle, range, salt: salt ?? 0, cipher, listed };
    const examination = new FileExamination(subject, damages, cursor);
    if (salt !== undefined) await examination.run(progress, report.observer);
    const { tornTail, hasReserve } = examination;
    const isTornStranger = (tornTail !== undefined || hasReserve) && member.listed === undefined;
    const isMisnamed = member.name !== dataFileName(member.id);
    const mustBeSalvaged = damages.count > before || isTornStranger || isMisnamed;
    const hintFault = typeof hint === "string" ? hint : examination.hintFault;
    if (hintFault !== undefined) {
      damages.add({ kind: "hint", file: hintPath, offset: 0, bytes: 0, what: hintFault });
    }
    const hintState =
      hint === undefined ? "missing" : hintFault === undefined ? "sound" : "damaged";
    return { member, examination, salt, cipher, range, hint: hintState, mustBeSalvaged };
  } finally {
    if (typeof hint === "object") await hint.close().catch(() => undefined);
    await handle.close().catch(() => undefined);
  }
}

/** The range where records may lie. A size that contradicts the manifest is reported as damage. */
function rangeOf({ path, size, listed }: MemberFile, damages: DamageList): ByteRange {
  const from = DATA_HEADER_BYTES;
  if (listed === undefined) return { from, to: Math.max(from, size) };
  const { durableBytes, isSealed } = listed;
  if (size < durableBytes) {
    const bytes = durableBytes - size;
    const what = `it was truncated: ${durableBytes} bytes had been stored durably`;
    damages.add({ kind: "data", file: path, offset: size, bytes, what });
  }
  if (!isSealed || size <= durableBytes) return { from, to: Math.max(from, size) };
  const bytes = size - durableBytes;
  const what = "it was longer than this when it was sealed";
  damages.add({ kind: "data", file: path, offset: durableBytes, bytes, what });
  return { from, to: durableBytes };
}

/** Reports a damaged header, even if salt and key could be recovered. */
function reportHeader(
  { header, path, size }: MemberFile,
  { salt }: FileSecrets,
  damages: DamageList,
): void {
  if (header !== undefined) return;
  const bytes = Math.min(size, DATA_HEADER_BYTES);
  const what = "its header is damaged";
  damages.add({ kind: "data", file: path, offset: 0, bytes, what });
  if (salt !== undefined || size <= DATA_HEADER_BYTES) return;
  const rest = { file: path, offset: DATA_HEADER_BYTES, bytes: size - DATA_HEADER_BYTES };
  const why = "its records cannot be identified without its header";
  damages.add({ kind: "data", ...rest, what: why });
}
