/** Checks the types of what is written to a log, in memory or on disk. */

import {
  requireArray,
  requireBytes,
  requireInteger,
  requireObject,
  requireOneOf,
} from "./arguments.js";
import type { Entry } from "./entry.js";
import type { ConfigState } from "./membership.js";
import type { HardState, Snapshot } from "./storage.js";

const ENTRY_TYPES: readonly Entry["type"][] = ["normal", "config-change", "single-config-change"];
const MEMBER_LISTS = ["voters", "votersOutgoing", "learners", "learnersNext"] as const;

export function checkHardState(hardState: HardState): void {
  requireObject("hardState", hardState);
  requireInteger("hardState.term", hardState.term, 0);
  requireInteger("hardState.commit", hardState.commit, 0);
  if (hardState.vote !== undefined) requireInteger("hardState.vote", hardState.vote, 1);
}

export function checkEntries(entries: readonly Entry[]): void {
  requireArray("entries", entries, "log entries");
  for (const { index, term, type, data } of entries) {
    requireInteger("the index of an entry", index, 0);
    requireInteger("the term of an entry", term, 0);
    if (type !== "normal") requireOneOf("the type of an entry", type, ENTRY_TYPES);
    requireBytes("the data of an entry", data);
  }
}

export function checkConfig(config: ConfigState): void {
  requireObject("config", config, "the result of foundingConfig({ voters })");
  for (const list of MEMBER_LISTS) {
    requireArray(`config.${list}`, config[list], "node IDs, as foundingConfig() returns it");
  }
}

export function checkSnapshot(name: string, snapshot: Snapshot): void {
  requireObject(name, snapshot, "{ meta, data }");
  requireObject(`${name}.meta`, snapshot.meta, "{ index, term, config }");
  requireInteger(`${name}.meta.index`, snapshot.meta.index, 0);
  requireInteger(`${name}.meta.term`, snapshot.meta.term, 0);
  requireBytes(`${name}.data`, snapshot.data);
}
