/**
 * Loads a bundled program with the bytecode of an earlier run. Unlike Node's compile cache, this one
 * is saved after the program has run, so it includes the functions that V8 compiles on first use.
 */
import { closeSync, fstatSync, lstatSync, openSync, readFileSync, type Stats } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";

const CHECKSUM_BYTES = 4;
const FILE_PREFIX = "program-";
/** Each combination of program, Node.js version and flags has its own file. */
export const MAX_CACHE_FILES = 8;

export interface LoadedProgram {
  readonly exports: unknown;
  /** Whether the bytecode came from the cache. */
  readonly wasCached: boolean;
  /** Saves the bytecode compiled so far, unless the cache is current. Never rejects. */
  saveCache(): Promise<void>;
}

/** @param file the absolute path of a CommonJS module that does not use `import()` */
export function loadProgram(file: string, env: NodeJS.ProcessEnv = process.env): LoadedProgram {
  const source = readFileSync(file);
  const path = cachePath(file, env);
  // V8 checks only the length of the source and does not detect damage, so the cache file has a
  // checksum of both source and bytecode.
  const sourceChecksum = crc32(source);
  const cachedData = path === undefined ? undefined : readCache(path, sourceChecksum);
  const script = new Script(
    `(function (exports, require, module, __filename, __dirname) {${source.toString()}\n})`,
    { filename: file, ...(cachedData && { cachedData }) },
  );
  const wasCached = script.cachedDataRejected === false;
  const module = { exports: {} };
  const run = script.runInThisContext() as (...args: unknown[]) => void;
  run(module.exports, createRequire(file), module, file, dirname(file));
  const saveCache = async (): Promise<void> => {
    if (path === undefined || wasCached) return;
    // A failure is ignored, since a missing cache only makes the next start slower.
    await writeCache(path, sourceChecksum, script).catch(() => undefined);
  };
  return { exports: module.exports, wasCached, saveCache };
}

/** @returns undefined if the cache is turned off, or if files have no owner to check, as on Windows */
function cachePath(file: string, env: NodeJS.ProcessEnv): string | undefined {
  const user = process.geteuid?.();
  if (user === undefined || env["NODE_DISABLE_COMPILE_CACHE"]) return undefined;
  // Bun starts no faster with a cache, and saving one would stall a serving node for a long time.
  if (process.versions["bun"] !== undefined) return undefined;
  const { version, arch, execArgv } = process;
  const variant = crc32([file, version, arch, ...execArgv, env["NODE_OPTIONS"]].join("\n"));
  const directory = join(env["NODE_COMPILE_CACHE"] || tmpdir(), `titan-code-cache-${user}`);
  return join(directory, `${FILE_PREFIX}${variant.toString(16)}`);
}

/** Bytecode is executed, so nobody else may be able to write it. */
function isPrivate({ uid, mode }: Stats): boolean {
  return uid === process.geteuid?.() && (mode & 0o077) === 0;
}

function isPrivateDirectory(path: string): boolean {
  const stats = lstatSync(path);
  return stats.isDirectory() && isPrivate(stats);
}

function readCache(path: string, sourceChecksum: number): Buffer | undefined {
  let descriptor: number | undefined;
  try {
    if (!isPrivateDirectory(dirname(path))) return undefined;
    descriptor = openSync(path, "r");
    if (!isPrivate(fstatSync(descriptor))) return undefined;
    const bytes = readFileSync(descriptor);
    const data = bytes.subarray(0, -CHECKSUM_BYTES);
    return crc32(data, sourceChecksum) === bytes.readUInt32LE(data.length) ? data : undefined;
  } catch {
    return undefined;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

async function writeCache(path: string, sourceChecksum: number, script: Script): Promise<void> {
  const { mkdir, readdir, rename, rm, writeFile } = await import("node:fs/promises");
  const directory = dirname(path);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  if (!isPrivateDirectory(directory)) return;
  const newestFirst = (await readdir(directory))
    .filter((name) => name.startsWith(FILE_PREFIX))
    .map((name) => join(directory, name))
    .map((one) => ({ one, atMs: lstatSync(one, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .toSorted((a, b) => b.atMs - a.atMs);
  for (const { one } of newestFirst.slice(MAX_CACHE_FILES - 1)) await rm(one, { force: true });
  const data = script.createCachedData();
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(data, sourceChecksum));
  const aside = `${path}.${process.pid}`;
  try {
    await writeFile(aside, [data, checksum], { flag: "wx", mode: 0o600 });
    await rename(aside, path);
  } finally {
    await rm(aside, { force: true });
  }
}
