/** Checks what backups have reported. A cluster without reports gets no finding. */

import { formatDuration } from "@titan/platform";
import type { ClusterStatus, ContinuousBackupStatus } from "../features/admin/cluster-status.js";
import { type Observation, ok, orFine, problem, warning } from "./finding.js";

/** The thresholds match those of the monitoring alerts. */
const MAX_AGE_MS = 26 * 3_600_000;
const MAX_LAG_MS = 60_000;
const RECENT_GAP_MS = 3_600_000;
const NEEDS_BASE = "its latest cut cannot be restored until a base backup finishes";
/**
 * The start of the only problem text that a backup follower reports while it still saves changes.
 */
const RIVALRY = "an earlier copy of this cluster";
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
  if (feed.failed) {
    const advice = `Correct that, and start \`titan backup --follow\` again. ${FORGET}`;
    found.push(
      problem("troubles", `${behind}, and its follower has exited: ${feed.problem}.`, advice),
    );
  } else if (silent) {
    const advice = `Start \`titan backup --follow\` again. ${FORGET}`;
    found.push(warning("troubles", `${behind}, and its follower is silent.`, advice));
  } else if (feed.problem?.startsWith(RIVALRY)) {
    const advice = "Find out which copy your clients use.";
    found.push(warning("troubles", `${behind}, and ${feed.problem}.`, advice));
  } else if (feed.problem !== undefined) {
    const observe = lagMs > MAX_LAG_MS ? problem : warning;
    const advice = "Correct that. The follower keeps retrying for a while.";
    const effect = feed.needsBase ? NEEDS_BASE : "saves nothing";
    found.push(observe("troubles", `${behind}, and ${effect}: ${feed.problem}.`, advice));
  } else if (feed.needsBase) {
    const meaning = `${behind}, and ${NEEDS_BASE}.`;
    found.push(warning("troubles", meaning, "If this lasts, read the follower's messages."));
  } else if (lagMs > MAX_LAG_MS) {
    const advice =
      "Read the follower's messages: its target may be slow, full, unreachable or damaged, or its quorum keyspaces may be behind.";
    found.push(warning("troubles", `${behind}.`, advice));
  }
  if (feed.replacedId !== undefined) {
    const meaning = `${name} may be on the wrong disk: the backup ${feed.replacedId} that was there has been replaced by ${feed.id}.`;
    const advice = `Stop the follower, mount the right volume and start it again. If you replaced the backup on purpose, run \`titan backup forget ${target}\`.`;
    found.push(warning("troubles", meaning, advice));
  }
  if (lastGapAgeMs < RECENT_GAP_MS) {
    const meaning = `${name} had a gap ${formatDuration(lastGapAgeMs)} ago, which cannot be restored.`;
    const advice = "Keep the follower running, near the cluster and with a fast target.";
    found.push(warning("troubles", meaning, advice));
  }
  return orFine(found, ok("troubles", `${behind}.`));
}
