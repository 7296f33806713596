/** A built checkout of Titan to measure: this one, or an earlier one to compare with. */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cpus, loadavg, totalmem } from "node:os";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type * as bitcask from "@titan/bitcask";
import type * as client from "@titan/client";
import type * as backup from "@titan/client/backup";
import type * as collections from "@titan/collections";
import type * as queue from "@titan/collections/queue";

/** This checkout. */
export const ROOT = rootAbove(import.meta.dirname);
/** Programs and packages of other stores, installed on demand and outside the workspace. */
export const PEERS_DIRECTORY = join(ROOT, "apps", "bench", "peers");

interface Modules {
  "packages/bitcask/dist/index.js": typeof bitcask;
  "packages/client/dist/index.js": typeof client;
  "packages/client/dist/backup/index.js": typeof backup;
  "packages/collections/dist/index.js": typeof collections;
  "packages/collections/dist/queue/index.js": typeof queue;
}

export function importFrom<Path extends keyof Modules>(checkout: string, path: Path) {
  return import(pathToFileURL(join(checkout, path)).href) as Promise<Modules[Path]>;
}

/**
 * Resolves a path relative to the directory in which the user ran the command. npm changes the
 * working directory, but keeps the original in `INIT_CWD`.
 */
export function fromCaller(path: string): string {
  return resolve(process.env["INIT_CWD"] ?? ".", path);
}

/** @throws TypeError unless Titan is built in `folder` */
export function toCheckout(folder: string): string {
  const checkout = fromCaller(folder);
  if (existsSync(join(checkout, "packages", "bitcask", "dist", "index.js"))) return checkout;
  throw new TypeError(`${folder} is not a built checkout of Titan`);
}

/** The short hash, followed by "-dirty" if a file other than documentation has changed. */
export function describeCommit(): string {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).trim();
  const changed = git("diff", "--name-only", "HEAD", "--", ":!*.md");
  return git("rev-parse", "--short", "HEAD") + (changed === "" ? "" : "-dirty");
}

/** The machine, its load and the commit, as one line. Call it before the run. */
export function describeEnvironment(): string {
  return [
    cpus()[0]?.model.trim() ?? "unknown CPU",
    `${cpus().length} cores, ${Math.round(totalmem() / 1024 ** 3)} GiB`,
    `${process.platform} ${process.arch}, Node.js ${process.versions.node}`,
    `commit ${describeCommit()}, load average ${loadavg()[0]?.toFixed(1)}`,
  ].join(", ");
}

function rootAbove(directory: string): string {
  if (existsSync(join(directory, "pnpm-workspace.yaml"))) return directory;
  const parent = dirname(directory);
  if (parent === directory) throw new Error("this file is not in a checkout of the repository");
  return rootAbove(parent);
}
