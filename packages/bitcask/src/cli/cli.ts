/**
 * Runs one `bitcask` command line. Read-only commands also work while another process has the store
 * open.
 */

import {
  type EntryReader,
  formatEntryLine,
  type ImportTarget,
  MAX_RECORD_LENGTH,
  readStoreKeys,
} from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { closeAfter, escapeControls, reasonOf, SystemClock } from "@titan/platform";
import { Bitcask } from "../api/bitcask.js";
import { repair, verify } from "../api/maintenance/on-demand.js";
import { restore } from "../api/maintenance/restore.js";
import { isHeldByOther, withoutWaysOut } from "../engine/open/lock-file.js";
import { MAX_KEY_BYTES } from "../index/keys/key-probe.js";
import { BitcaskError, isBitcaskError } from "../model/errors.js";
import type { BitcaskOptions } from "../model/options.js";
import { openAsGuest } from "../shared/open-shared.js";
import { forGroup } from "../shared/settings.js";
import { findEndpoints } from "../shared/wire/endpoint.js";
import { describeRepair, describeStats, describeVerification, toJson } from "./describe.js";
import { LoadError, type LoadResult, load } from "./load.js";
import { type CliPorts, OutputClosed } from "./ports.js";
import {
  type CommandLine,
  EXIT,
  type ExitCode,
  HELP,
  parseCommandLine,
  UsageError,
} from "./usage.js";

/** Never rejects. @param argv the arguments without the program's name */
export async function runCli(argv: readonly string[], ports: CliPorts): Promise<ExitCode> {
  try {
    const line = parseCommandLine(argv);
    const command = COMMANDS[line.command];
    if (!line.isHelp && command !== undefined) {
      return await command(line, ports).catch((error: unknown) => {
        throw line.command === "load" ? withAdvice(error) : error;
      });
    }
    await ports.write(HELP);
    return EXIT.ok;
  } catch (error) {
    return report(error, ports);
  }
}

/** Rewrites a "not found" error so that it suggests `--create` instead of the library's option. */
function withAdvice(error: unknown): unknown {
  if (!isBitcaskError(error) || error.code !== "BITCASK_NOT_FOUND") return error;
  const message = `there is no store in ${error.file}; use --create to create one`;
  return new BitcaskError({ code: error.code, message, file: error.file, cause: error });
}

function report(error: unknown, ports: CliPorts): ExitCode {
  if (error instanceof OutputClosed) return EXIT.ok;
  if (error instanceof UsageError) {
    ports.writeError(`bitcask: ${escapeControls(error.message)}\nTry: bitcask --help\n`);
    return EXIT.usage;
  }
  const message = isHeldByOther(error) ? withoutWaysOut(error) : reasonOf(error);
  const known = error instanceof LoadError ? error.cause : error;
  const code = isBitcaskError(known) ? ` (${known.code})` : "";
  ports.writeError(`bitcask: ${escapeControls(message)}${code}\n`);
  if (isBitcaskError(known) && known.code === "BITCASK_LOSS_REFUSED") return EXIT.damaged;
  return isBitcaskError(known) && known.code === "BITCASK_LOCKED" ? EXIT.locked : EXIT.failed;
}

/** Characters of output that are collected before they are written. */
const OUTPUT_CHARACTERS = 64 * 1024;

type Command = (line: CommandLine, ports: CliPorts) => Promise<ExitCode>;

/** The maximum limits, since the command does not know which limits the application uses. */
const LIMITS: BitcaskOptions = {
  maxKeyBytes: MAX_KEY_BYTES,
  maxValueBytes: 1024 * 1024 * 1024,
  maxBatchBytes: 1536 * 1024 * 1024,
};

const COMMANDS: Readonly<Record<string, Command>> = {
  async stat(line, ports) {
    const stats = await withStore(line, ports, "read", async (db) => db.stats());
    return print(line, ports, stats, describeStats(stats));
  },

  async verify(line, ports) {
    const encryption = await readKeys(line.keyFiles, ports);
    const report = await verify(directoryOf(line), { encryption, ports: ports.store });
    await print(line, ports, report, describeVerification(report));
    return report.ok ? EXIT.ok : EXIT.damaged;
  },

  async repair(line, ports) {
    const encryption = await readKeys(line.keyFiles, ports);
    const { indexMemory } = line;
    const report = await repair(directoryOf(line), {
      acceptLoss: line.input.acceptLoss,
      encryption,
      indexMemory,
      ports: forGroup(ports.store),
    });
    await print(line, ports, report, describeRepair(report));
    const isLossless = report.found.damages.every(({ kind }) => kind === "hint");
    return isLossless && report.found.moreDamages === 0 ? EXIT.ok : EXIT.damaged;
  },

  async merge(line, ports) {
    const result = await withWriter(line, ports, (db) => db.merge({ all: line.mergesAll }));
    const { filesMerged, filesCreated, bytesReclaimed } = result;
    const text = `${filesMerged} files merged into ${filesCreated}, ${bytesReclaimed} bytes reclaimed\n`;
    return print(line, ports, result, text);
  },

  async convert(line, ports) {
    const { keys } = await withStore(line, ports, "write", async (db) => db.stats());
    return print(
      line,
      ports,
      { index: line.index, keys },
      `${keys} keys in a ${line.index} index\n`,
    );
  },

  async dump(line, ports) {
    await withStore(line, ports, "read", async (db) => {
      const { prefix, limit } = line;
      let output = "";
      for await (const { key, value, expiresAtMs } of db.entries({ prefix, limit })) {
        output += formatEntryLine({ key, value, expiresAtMs }, MAX_RECORD_LENGTH - "\n".length);
        if (output.length < OUTPUT_CHARACTERS) continue;
        await writeText(output, ports);
        output = "";
      }
      await writeText(output, ports);
    });
    return EXIT.ok;
  },

  async load(line, ports) {
    const file = line.arguments[1] ?? "-";
    // A file is checked whole first, so that a refusal leaves the store as it was.
    const isReadTwice =
      !line.isDryRun && file !== "-" && (await ports.isRereadable?.(file)) === true;
    const ignoresRepeats = isReadTwice && line.input.acceptLoss !== true;
    const reader = createEntryReader({ ...line.input, ignoresRepeats });
    const { expired, ...result } = await loadEntries(line, ports, reader, isReadTwice).finally(() =>
      warn(reader.warnings, ports),
    );
    const { origin } = reader;
    const from = origin === undefined ? "" : ` (${origin} export)`;
    const skipped = expired === 0 ? "" : `; skipped ${expired} that had expired`;
    const extra = { format: origin, expired: expired || undefined };
    if (!line.isDryRun) {
      const text = `${result.entries} entries in ${result.batches} batches${from}${skipped}\n`;
      return print(line, ports, { ...result, ...extra }, text);
    }
    const checked = result.entries + expired;
    const text = `${checked} entries checked${from}; nothing was written${skipped}\n`;
    return print(line, ports, { entries: 0, batches: 0, checked, dryRun: true, ...extra }, text);
  },

  async checkpoint(line, ports) {
    const target = line.arguments[1] ?? "";
    const source = { ...line, index: undefined };
    const report = await withStore(source, ports, "write", (db) =>
      db.checkpoint(target, { index: line.index }),
    ).catch(async (error: unknown) => {
      if (!isShared(error, line, ports)) throw error;
      // The process that serves the store must not write to a path that another process chooses, so
      // this process copies the files itself.
      const { index, indexMemory } = line;
      const options = { index, indexMemory, encryption: await readKeys(line.keyFiles, ports) };
      const { files, bytes } = await withStore(source, ports, "read", (db) =>
        restore(db.backup(), target, options),
      );
      return { files, bytes, copiedBytes: bytes };
    });
    const text = `${report.files} files, ${report.bytes} bytes, ${report.copiedBytes} of them copied\n`;
    return print(line, ports, report, text);
  },

  async backup(line, ports) {
    const file = line.arguments[1] ?? "-";
    await withStore(line, ports, "read", async (db) => {
      if (file !== "-") return ports.writeFile(file, db.backup());
      try {
        for await (const chunk of db.backup()) await ports.write(chunk);
      } catch (cause) {
        if (!(cause instanceof OutputClosed)) throw cause;
        throw new Error("the output was closed, so it is not a complete backup", { cause });
      }
    });
    return file === "-" ? EXIT.ok : print(line, ports, { file }, `written to ${file}\n`);
  },

  async restore(line, ports) {
    const [file = "-", directory = ""] = line.arguments;
    const source = file === "-" ? ports.stdin : ports.openInput(file);
    const { index, indexMemory } = line;
    const report = await restore(source, directory, {
      index,
      indexMemory,
      ports: ports.store,
    });
    warn(report.warnings ?? [], ports);
    const madeAt = new Date(report.createdAtMs).toISOString();
    const text = `${report.files} files, ${report.bytes} bytes, as of ${madeAt}\n`;
    return print(line, ports, report, text);
  },
};

async function loadEntries(
  line: CommandLine,
  ports: CliPorts,
  reader: EntryReader,
  isReadTwice: boolean,
): Promise<LoadResult> {
  const file = line.arguments[1] ?? "-";
  const source = (): AsyncIterable<Uint8Array> =>
    file === "-" ? ports.stdin : ports.openInput(file);
  const clock = ports.store?.clock ?? new SystemClock();
  const mayRepeat = line.input.acceptLoss === true;
  const options = { batchEntries: line.batchLines, clock, mayRepeat, showStatus: ports.showStatus };
  const check = (checker: EntryReader, db?: ImportTarget): Promise<LoadResult> => {
    const target = db && { entries: db.entries.bind(db) };
    return load(undefined, checker.read(source(), target), options);
  };
  if (!line.isDryRun) {
    return withWriter(line, ports, async (db) => {
      if (isReadTwice) {
        await check(createEntryReader({ ...line.input, ignoresRepeats: mayRepeat }), db);
      }
      return load(db, reader.read(source(), db), options);
    });
  }
  const existing = { ...line, mayCreate: false };
  return withStore(existing, ports, "read", (db) => check(reader, db)).catch((error: unknown) => {
    const isNew = line.mayCreate && isBitcaskError(error) && error.code === "BITCASK_NOT_FOUND";
    if (!isNew) throw error;
    return check(reader);
  });
}

/** A pipe or file gets the text unchanged, because programs compare and search those bytes. */
function writeText(text: string, ports: CliPorts): Promise<void> {
  return ports.write(ports.isTerminal ? escapeControls(text, "\n") : text);
}

function warn(warnings: readonly string[], ports: CliPorts): void {
  for (const warning of warnings)
    ports.writeError(`bitcask: warning: ${escapeControls(warning)}\n`);
}

async function readKeys(
  keyFiles: readonly string[],
  ports: CliPorts,
): Promise<BitcaskOptions["encryption"]> {
  try {
    return await readStoreKeys(keyFiles, { ...ports, warn: (text) => warn([text], ports) });
  } catch (error) {
    throw error instanceof TypeError ? new UsageError(error.message) : error;
  }
}

function directoryOf({ arguments: [directory = ""] }: CommandLine): string {
  return directory;
}

/** Whether `error` says that the store is in use, by a process that shares it. */
function isShared(error: unknown, line: CommandLine, ports: CliPorts): boolean {
  const isOnDisk = ports.store?.fileSystem === undefined;
  return isHeldByOther(error) && isOnDisk && findEndpoints(directoryOf(line)).length > 0;
}

/**
 * Runs `work` with the store opened as a *guest*, a mode that lets an application share the store
 * before or during the command.
 */
async function withWriter<T>(
  line: CommandLine,
  ports: CliPorts,
  work: (db: Pick<Bitcask, "batch" | "merge"> & ImportTarget) => Promise<T>,
): Promise<T> {
  if (ports.store?.fileSystem !== undefined) return withStore(line, ports, "write", work);
  const opening = openAsGuest(directoryOf(line), await storeOptions(line, ports));
  const db = await opening.finally(() => line.index && ports.showStatus?.(""));
  return closeAfter(db, () => work(db));
}

async function storeOptions(line: CommandLine, ports: CliPorts): Promise<BitcaskOptions> {
  const showStatus = line.index && ports.showStatus;
  return {
    ...LIMITS,
    createIfMissing: line.mayCreate,
    autoMerge: false,
    encryption: await readKeys(line.keyFiles, ports),
    ports: forGroup(ports.store),
    index: line.index,
    indexMemory: line.indexMemory,
    onOpenProgress: ({ loadedBytes, totalBytes }) =>
      showStatus?.(`indexing: ${Math.floor((100 * loadedBytes) / totalBytes)}%`),
  };
}

/** Opens the store, runs `work`, and closes the store. */
async function withStore<T>(
  line: CommandLine,
  ports: CliPorts,
  access: "read" | "write",
  work: (db: Bitcask) => Promise<T>,
): Promise<T> {
  const db = await Bitcask.open(directoryOf(line), {
    ...(await storeOptions(line, ports)),
    readOnly: access === "read" && "snapshot",
  }).finally(() => line.index && ports.showStatus?.(""));
  return closeAfter(db, () => work(db));
}

async function print(
  line: CommandLine,
  ports: CliPorts,
  result: unknown,
  text: string,
): Promise<ExitCode> {
  try {
    await writeText(line.isJson ? toJson(result) : text, ports);
  } catch (error) {
    // The command's exit code holds even if nobody reads its report.
    if (!(error instanceof OutputClosed)) throw error;
  }
  return EXIT.ok;
}
