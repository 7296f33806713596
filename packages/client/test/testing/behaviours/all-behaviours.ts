import type { Behaviour } from "./behaviour.js";
import { ONE_KEY } from "./one-key.js";
import { ONE_STEP } from "./one-step.js";
import { QUORUM } from "./quorum.js";
import { RANGES } from "./ranges.js";
import { REFUSALS } from "./refusals.js";
import { SNAPSHOTS } from "./snapshots.js";
import { TOGETHER } from "./together.js";
import { WATCHES } from "./watches.js";

/** All cases, by what they are about. */
export const BEHAVIOURS: ReadonlyMap<string, readonly Behaviour[]> = new Map([
  ["calls on one key", ONE_KEY],
  ["snapshots", SNAPSHOTS],
  ["calls on keys together", TOGETHER],
  ["scans", RANGES],
  ["changes in one step", ONE_STEP],
  ["refusals", REFUSALS],
  ["quorum keyspaces", QUORUM],
  ["watches and locks", WATCHES],
]);
