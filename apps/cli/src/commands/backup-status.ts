/** What backups have reported to the cluster: its rows in `status`, and `backup forget`. */

import { resolve } from "node:path";
import type { ClusterStatus } from "@titan/client";
import { UsageError } from "../errors.js";
import { counted, formatDuration } from "../output/format.js";
import type { CommandContext, Ending } from "../parse/command.js";
import { clusterOf } from "./cluster.js";

export function backupRows({ backups }: ClusterStatus): [name: string, value: string][] {
  const { ageMs, continuous = [] } = backups ?? {};
  const feeds = continuous.map(({ target, lagMs, gaps, silent, problem }) => {
    const state = `${formatDuration(lagMs)} behind, ${counted(gaps, "gap")}`;
    const notes = [state, silent === true && "its follower is silent", problem];
    return `${target}: ${notes.filter(Boolean).join("; ")}`;
  });
  const last = ageMs === undefined ? [] : [`the last one is ${formatDuration(ageMs)} old`];
  return [...last, ...feeds].map((text) => ["backup", text]);
}

export async function runForget(context: CommandContext, given: string): Ending {
  const { client, call, print } = context;
  const target = given === "all" ? undefined : findTarget(await clusterOf(context), given);
  await client.alter.forgetBackups(target, call);
  await print.done(`Forgot the reports of ${target ?? "all backups"}`, { target: target ?? null });
}

function findTarget({ backups }: ClusterStatus, given: string): string {
  const known = backups?.continuous.map(({ target }) => target) ?? [];
  const spellings = [given, given.replace(/\/+$/, ""), resolve(given)];
  const found = known.find((target) => spellings.includes(target));
  if (found !== undefined) return found;
  const choices = [...known, "all"].join(", ");
  throw new UsageError(
    `no continuous backup has been reported for that target; choose one of: ${choices}`,
  );
}
