/** Checks the types of what is passed to a log. `group-update.ts` checks what an update means. */

import {
  checkOptions,
  requireArray,
  requireMethods,
  requireObject,
  wrongType,
} from "../core/arguments.js";
import {
  checkConfig,
  checkEntries,
  checkHardState,
  checkSnapshot,
} from "../core/storage-checks.js";
import type { GroupUpdate } from "./group-update.js";
import type { FileSystem, WalPorts } from "./ports.js";

const UPDATE_FIELDS = {
  group: true,
  hardState: true,
  installSnapshot: true,
  entries: true,
  config: true,
  saveSnapshot: true,
  compactTo: true,
  remove: true,
};
const APPEND_OPTIONS = { sync: true };

export function checkWalOpen(path: string, ports: WalPorts): void {
  if (typeof path !== "string" || path === "") throw wrongType("path", "a directory", path);
  requireObject("ports", ports, "an object, such as nodePorts()");
  requireMethods("ports.fileSystem", ports.fileSystem, ["open"], "nodePorts().fileSystem");
  requireMethods("ports.clock", ports.clock, ["schedule"], "nodePorts().clock");
  requireMethods("ports.random", ports.random, ["nextInt"], "nodePorts().random");
  requireMethods("ports.processes", ports.processes, ["self"], "nodePorts().processes");
}

export function checkInspection(fileSystem: FileSystem, directory: string): void {
  requireMethods("fileSystem", fileSystem, ["open"], "a NodeFileSystem");
  if (typeof directory !== "string") throw wrongType("directory", "the path of a log", directory);
}

export function checkBatch(updates: readonly GroupUpdate[], options: object): void {
  requireArray("updates", updates, "group updates");
  checkOptions("append()", options, APPEND_OPTIONS);
  for (const update of updates) checkUpdate(update);
}

function checkUpdate(update: GroupUpdate): void {
  checkOptions("an update", update, UPDATE_FIELDS);
  if ("remove" in update) {
    // Any value would remove the group, even false.
    const remove: unknown = update.remove;
    if (remove !== true) throw wrongType("remove", "true or absent", remove);
    return;
  }
  const { hardState, installSnapshot, entries, config, saveSnapshot } = update;
  if (hardState !== undefined) checkHardState(hardState);
  if (installSnapshot !== undefined) checkSnapshot("installSnapshot", installSnapshot);
  if (entries !== undefined) checkEntries(entries);
  if (config !== undefined) checkConfig(config);
  if (saveSnapshot !== undefined) checkSnapshot("saveSnapshot", saveSnapshot);
}
