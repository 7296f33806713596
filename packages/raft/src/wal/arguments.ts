/** Checks the types of what is passed to a log. `group-update.ts` checks what an update means. */

import {
  checkOptions,
  requireArray,
  requireBytes,
  requireInteger,
  requireMethods,
  requireObject,
  requireOneOf,
  wrongType,
} from "../core/arguments.js";
import type { Entry } from "../core/entry.js";
import type { Snapshot } from "../core/storage.js";
import type { GroupUpdate } from "./group-update.js";
import type { WalPorts } from "./ports.js";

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
const ENTRY_TYPES: readonly Entry["type"][] = ["normal", "config-change", "single-config-change"];

export function checkWalOpen(path: string, ports: WalPorts): void {
  if (typeof path !== "string" || path === "") throw wrongType("path", "a directory", path);
  requireObject("ports", ports, "an object, such as nodePorts()");
  requireMethods("ports.fileSystem", ports.fileSystem, ["open"], "nodePorts().fileSystem");
  requireMethods("ports.clock", ports.clock, ["schedule"], "nodePorts().clock");
  requireMethods("ports.random", ports.random, ["nextInt"], "nodePorts().random");
  requireMethods("ports.processes", ports.processes, ["self"], "nodePorts().processes");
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
  const { hardState, installSnapshot, entries, saveSnapshot } = update;
  if (hardState !== undefined) {
    requireObject("hardState", hardState);
    requireInteger("hardState.term", hardState.term, 0);
    requireInteger("hardState.commit", hardState.commit, 0);
    if (hardState.vote !== undefined) requireInteger("hardState.vote", hardState.vote, 1);
  }
  if (installSnapshot !== undefined) checkSnapshot("installSnapshot", installSnapshot);
  if (saveSnapshot !== undefined) checkSnapshot("saveSnapshot", saveSnapshot);
  if (entries === undefined) return;
  requireArray("entries", entries, "log entries");
  for (const { index, term, type, data } of entries) {
    requireInteger("the index of an entry", index, 0);
    requireInteger("the term of an entry", term, 0);
    if (type !== "normal") requireOneOf("the type of an entry", type, ENTRY_TYPES);
    requireBytes("the data of an entry", data);
  }
}

function checkSnapshot(name: string, snapshot: Snapshot): void {
  requireObject(name, snapshot, "{ meta, data }");
  requireObject(`${name}.meta`, snapshot.meta, "{ index, term, config }");
  requireInteger(`${name}.meta.index`, snapshot.meta.index, 0);
  requireInteger(`${name}.meta.term`, snapshot.meta.term, 0);
  requireBytes(`${name}.data`, snapshot.data);
}
