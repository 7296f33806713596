/** Checks what backups have reported. A cluster without reports gets no finding. */

import { formatDuration } from "@titan/platform";
import type { ClusterStatus, ContinuousBackupStatus } from "../features/admin/cluster-status.js";
import { type Observation, ok, orFine, warning } from "./finding.js";

/** These match the alerts. */
const MAX_AGE_MS = 26 * 3_600_000;
const MAX_LAG_MS = 60_000;
const RECENT_GAP_MS = 3_600_000;
const FORGET = "If it was stopped on purpose, use `titan backup forget`.";

export function checkBackups({ backups }: ClusterStatus): readonly Observation[] {
  if (backups === undefined) return [];
  const { ageMs, continuous } = backups;
  const feeds = continuous.flatMap(checkFeed);
  if (ageMs === undefined) return feeds;
  const meaning = `The last backup of all keys is ${formatDuration(ageMs)} old.`;
  const advice = `Check the job that runs \`titan backup\`. ${FORGET}`;
  return [
    ageMs > MAX_AGE_MS ? warning("troubles", meaning, advice) : ok("troubles", meaning),
    ...feeds,
  ];
}

function checkFeed(feed: ContinuousBackupStatus): readonly Observation[] {
  const { target, lagMs, silent, lastGapAgeMs = Infinity } = feed;
  const name = `The continuous backup to ${target}`;
  const behind = `${name} is ${formatDuration(lagMs)} behind`;
  const found: Observation[] = [];
  if (silent) {
    const advice = `Start \`titan backup --follow\` again. ${FORGET}`;
    found.push(warning("troubles", `${behind}, and its follower is silent.`, advice));
  } else if (feed.needsBase) {
    const meaning = `${behind}, and its latest cut cannot be restored until a base backup finishes.`;
    found.push(warning("troubles", meaning, "If this lasts, read the follower's messages."));
  } else if (lagMs > MAX_LAG_MS) {
    const advice =
      "Read the follower's messages: its target may be slow, full, unreachable or damaged, or its quorum keyspaces may be behind.";
    found.push(warning("troubles", `${behind}.`, advice));
  }
  if (lastGapAgeMs < RECENT_GAP_MS) {
    const meaning = `${name} had a gap ${formatDuration(lastGapAgeMs)} ago, which cannot be restored.`;
    const advice = "Keep the follower running, near the cluster and with a fast target.";
    found.push(warning("troubles", meaning, advice));
  }
  return orFine(found, ok("troubles", `${behind}.`));
}
