/** Reports a restore that keeps keyspaces from serving. */

import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { listed, type Observation, problem } from "./finding.js";

export function checkRestore({ unfinishedRestore }: ClusterStatus): readonly Observation[] {
  if (unfinishedRestore === undefined) return [];
  const { keyspaces, progressKeyspace } = unfinishedRestore;
  const meaning = `A restore is unfinished, so its keyspaces refuse calls: ${listed(keyspaces)}.`;
  const advice =
    "If `titan restore` has stopped, repeat it with `--resume`. To abandon it, which leaves a part " +
    `of the keys, run \`titan keyspace drop ${progressKeyspace}\`.`;
  return [problem("troubles", meaning, advice)];
}
