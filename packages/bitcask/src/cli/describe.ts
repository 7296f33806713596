/** Formats results for people, or as JSON. */
import { jsonBytes } from "@titan/kv-common/import";
import { isBytes } from "@titan/platform";
import type { Damage, LostRecord } from "../api/maintenance/damage.js";
import type { RepairReport } from "../api/maintenance/repair.js";
import type { VerifyReport } from "../api/maintenance/verify.js";
import type { BitcaskStats } from "../model/stats.js";

/** The maximum number of damages that are printed as text. `--json` lists all of them. */
const MAX_LISTED = 20;

export function describeStats(stats: BitcaskStats): string {
  const { keys, liveBytes, deadBytes, files, open } = stats;
  const lines = [
    `keys        ${keys}`,
    `live bytes  ${liveBytes}`,
    `dead bytes  ${deadBytes}`,
    `files       ${files.length}`,
    ...files.map(({ id, bytes, deadBytes, isActive, encryptionKeyId }) => {
      const key = encryptionKeyId === undefined ? "" : `, encrypted with key ${encryptionKeyId}`;
      return `  ${id}: ${bytes} bytes, ${deadBytes} dead${key}${isActive ? ", active" : ""}`;
    }),
    ...describeIndex(stats),
    ...open.ignoredHints.map(({ file, reason }) => `unusable hint ${file}: ${reason}`),
  ];
  return `${lines.join("\n")}\n`;
}

function describeIndex({ index }: BitcaskStats): string[] {
  if (index === undefined) return [];
  return [
    `disk index  ${index.diskBytes} bytes, ${index.compactionBacklogBytes} to compact`,
    ...index.levels.map(
      ({ runs, entries, bytes }, level) =>
        `  level ${level}: ${runs} runs, ${entries} entries, ${bytes} bytes`,
    ),
  ];
}

const INDEX_VERDICTS = {
  sound: "matches the data",
  missing: "is missing; repair or opening for writing builds it",
  damaged: "is damaged; repair rebuilds it",
  unchecked: "could not be compared with the data",
};

export function describeVerification(report: VerifyReport): string {
  const { files, records, hints, damages, moreDamages, tornTail } = report;
  const lines = [`${files.length} files, ${records} valid records, ${hints} valid hints`];
  if (report.index !== undefined) lines.push(`the disk index ${INDEX_VERDICTS[report.index]}`);
  if (tornTail !== undefined) {
    lines.push(
      `${tornTail.file}: an incomplete tail of ${tornTail.bytes} bytes, never acknowledged`,
    );
  }
  lines.push(...damages.slice(0, MAX_LISTED).flatMap(describeDamage));
  const more = damages.length + moreDamages - Math.min(damages.length, MAX_LISTED);
  if (more > 0) lines.push(`and ${more} more`);
  lines.push(report.ok ? "no damage found" : `${damages.length + moreDamages} problem(s) found`);
  return `${lines.join("\n")}\n`;
}

function describeDamage({ file, offset, bytes, what, lost }: Damage): string[] {
  const where = bytes > 0 ? ` at ${offset}, ${bytes} bytes` : "";
  return [`damaged: ${file}${where}: ${what}`, ...lost.map(describeLost)];
}

function describeLost({ key, isDeletion, source }: LostRecord): string {
  const probably = source === "record" ? "probably " : "";
  return `  ${probably}${isDeletion ? "the deletion" : "a value"} of ${JSON.stringify(jsonBytes(key))}`;
}

export function describeRepair(report: RepairReport): string {
  const { found, isChanged, recordsSalvaged, asideDirectory, movedAside, warnings } = report;
  const lines = [describeVerification(found).trimEnd()];
  if (asideDirectory !== undefined) {
    lines.push(
      `repaired: ${recordsSalvaged} records copied out of damaged files; ` +
        `${movedAside.length} files moved to ${asideDirectory}`,
    );
  }
  if (report.isIndexRebuilt) lines.push("the disk index was rebuilt");
  if (!isChanged) lines.push("nothing was changed");
  lines.push(...describeDoubts(report), ...warnings.map((warning) => `warning: ${warning}`));
  return `${lines.join("\n")}\n`;
}

const DOUBTS = {
  "older-value": "has an older value again",
  undeleted: "was deleted and is back",
  unknown: "may have been overwritten or deleted by a lost record",
};

function describeDoubts({ keysInDoubt, moreKeysInDoubt = 0 }: RepairReport): string[] {
  if (keysInDoubt === undefined) return [];
  const count = keysInDoubt.length + moreKeysInDoubt;
  if (count === 0) return ["no key has an older or deleted value again"];
  // Print every listed key, because running repair again would not report them.
  return [
    `${count} key(s) in doubt; rewrite or delete them:`,
    ...keysInDoubt.map(
      ({ key, reason }) => `  ${JSON.stringify(jsonBytes(key))} ${DOUBTS[reason]}`,
    ),
    ...(moreKeysInDoubt > 0 ? [`  and ${moreKeysInDoubt} more`] : []),
  ];
}

/** Results as one line of JSON; keys as strings, or `{ base64 }`. */
export function toJson(result: unknown): string {
  const text = JSON.stringify(result, (_, value: unknown) => {
    return isBytes(value) ? jsonBytes(value) : value;
  });
  return `${text}\n`;
}
