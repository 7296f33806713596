/** The small files of backups, at a path or an `s3://` URL. */

import { Buffer } from "node:buffer";
import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { BackupStorage } from "@titan/client/backup";
import { posixCode } from "@titan/platform";
import type { NewFile } from "../ports.js";

type Signal = AbortSignal | undefined;

/**
 * Whether a location is a URL. That includes URLs that the SDK does not support, so that they are
 * never treated as directory names.
 */
export function isUrl(location: string): boolean {
  return /^(s3:|[a-z][a-z\d+]+:\/\/)/i.test(location);
}

export function absolute(location: string): string {
  return isUrl(location) ? location.replace(/(?<=[^:/])\/+$/, "") : resolve(location);
}

export function child(directory: string, name: string): string {
  return isUrl(directory) ? `${absolute(directory)}/${name}` : join(directory, name);
}

export async function storageAt(url: string, signal: Signal): Promise<BackupStorage> {
  const { openStorage } = await import("@titan/client/backup");
  return openStorage(url, { signal });
}

async function parentOf(url: string, signal: Signal): Promise<[BackupStorage, string]> {
  const { location } = await storageAt(url, signal);
  const at = location.lastIndexOf("/");
  return [await storageAt(location.slice(0, at), signal), location.slice(at + 1)];
}

/** The names of the files and directories in a directory. */
export async function namesIn(directory: string, signal: Signal): Promise<string[]> {
  if (!isUrl(directory)) return readdir(directory);
  const names: string[] = [];
  for await (const { name } of (await storageAt(directory, signal)).list({ shallow: true })) {
    names.push(name.replace(/\/$/, ""));
  }
  return names;
}

/** @returns `undefined` for a missing object; a missing file is an error */
export async function readAt(location: string, signal: Signal): Promise<Uint8Array | undefined> {
  if (!isUrl(location)) return readFile(location);
  const [storage, name] = await parentOf(location, signal);
  const reader = await storage.open(name);
  try {
    return await reader?.read(reader.size);
  } finally {
    await reader?.close().catch(() => {});
  }
}

export async function writeAt(location: string, text: string, signal: Signal): Promise<void> {
  if (!isUrl(location)) return writeFile(location, text, { flush: true });
  const [storage, name] = await parentOf(location, signal);
  await storage.write(name, Buffer.from(text));
}

/** Whether it is certain that nothing is there. */
export async function isGone(location: string, signal: Signal): Promise<boolean> {
  try {
    if (!isUrl(location)) return (await stat(location)) === undefined;
    for await (const _ of (await storageAt(location, signal)).list()) return false;
    return (await readAt(location, signal)) === undefined;
  } catch (error) {
    return posixCode(error) === "ENOENT";
  }
}

/** Creates an S3 object whose content is buffered and uploaded on `commit`. */
export async function newObject(url: string, signal: Signal): Promise<NewFile> {
  const [storage, name] = await parentOf(url, signal);
  // A wrong bucket or credentials should be reported before the work is done.
  await (await storage.open(name))?.close();
  let content = "";
  return {
    write: async (text) => void (content += text),
    commit: () => storage.write(name, Buffer.from(content)),
    [Symbol.asyncDispose]: async () => {},
  };
}
