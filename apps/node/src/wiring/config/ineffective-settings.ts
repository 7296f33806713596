/** Warnings about settings that other settings, or the existing cluster, make ineffective. */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { isWildcard } from "../../model/settings/host-port.js";
import { memoryWarnings } from "../../model/settings/memory-settings.js";
import {
  flagOf,
  isDefault,
  type SettingName,
  type Settings,
} from "../../model/settings/settings.js";
import { TLS_SETTINGS, usesTls } from "../../model/settings/tls-settings.js";

/** An upper bound for the key of a job, in a queue with the longest name. */
const MAX_JOB_KEY_BYTES = 512;

type Rule = readonly [name: SettingName, applies: boolean, reason: string];

/** A setting that has its default value is never reported. */
export function ineffectiveSettings(settings: Settings): string[] {
  const { sync, join, mergeDeadBytes, dataFileBytes, maxConcurrentRequests } = settings;
  const slowLevel = settings.logLevels?.slow ?? settings.logLevel;
  const withoutTls =
    settings.tlsEnabled === false ? "with --tls-enabled=false" : "without --tls-cert-file";
  const rules: readonly Rule[] = [
    ["syncInterval", sync !== "interval", `with --sync ${sync}; it requires --sync interval`],
    ["consoleOrigins", settings.consoleAddr === undefined, "without --console-addr"],
    ["apiHosts", settings.apiAddr === undefined, "without --api-addr"],
    ["apiOrigins", settings.apiAddr === undefined, "without --api-addr"],
    ["apiHttp2", settings.apiAddr === undefined, "without --api-addr"],
    ["maxKeyMemory", settings.index === "disk", "with --index disk; use --max-memory"],
    [
      "joinTokenFile",
      join.length === 0 && !settings.autoJoin,
      "without --join; --root-token-file enables access control",
    ],
    [
      "mergeDeadBytes",
      mergeDeadBytes > dataFileBytes,
      "on new files: it exceeds --data-file-bytes",
    ],
    [
      "maxClientRequests",
      settings.maxClientRequests > maxConcurrentRequests,
      "because it exceeds --max-concurrent-requests",
    ],
    [
      "slowCallThreshold",
      settings.slowCallThreshold !== 0 &&
        settings.consoleAddr === undefined &&
        (slowLevel === "error" || slowLevel === "silent"),
      `at log level ${slowLevel}; add --log-levels slow=warn`,
    ],
    ...(Object.keys(TLS_SETTINGS) as SettingName[])
      .filter((name) => name !== "tlsEnabled")
      .map((name): Rule => [name, !usesTls(settings), `${withoutTls}: all ports use plaintext`]),
  ];
  const ineffective = rules
    .filter(([name, applies]) => applies && !isDefault(name, settings[name]))
    .map(([name, , reason]) => `${flagOf(name)} has no effect ${reason}`);
  const unreachable = (["advertiseGrpcAddr", "advertiseRaftAddr"] as const)
    .filter((name) => isWildcard(settings[name] ?? ""))
    .map(
      (name) =>
        `${flagOf(name)} ${settings[name]} is a wildcard address, which other machines cannot connect to`,
    );
  return [...ineffective, ...unreachable, ...batchWarnings(settings), ...memoryWarnings(settings)];
}

/** A queue claims a job in one request that has the job and three keys. */
function batchWarnings({ maxBatchBytes, maxValueBytes, maxKeyBytes }: Settings): string[] {
  const neededBytes = maxValueBytes + 3 * Math.min(maxKeyBytes, MAX_JOB_KEY_BYTES);
  if (maxBatchBytes >= neededBytes) return [];
  return [
    `${flagOf("maxBatchBytes")} is too small for a queue to claim a job of nearly ${flagOf("maxValueBytes")}; raise it to ${neededBytes}`,
  ];
}

/** The given settings that apply only when a cluster is created, and differ from the cluster's. */
export function settingsFixedByCluster(
  settings: Settings,
  isGiven: (name: SettingName) => boolean,
  map: ClusterMap,
): string[] {
  const problems = {
    shards: shardsProblem(settings.shards, map),
    replicationFactor:
      settings.replicationFactor !== map.replicationFactor &&
      `this cluster has ${map.replicationFactor}; change that with \`titan replication ${settings.replicationFactor}\``,
    virtualNodes:
      settings.virtualNodes !== map.virtualNodes &&
      `this cluster was created with ${map.virtualNodes}`,
    standby:
      settings.standby &&
      map.standby === undefined &&
      `this cluster ${map.promotion ? "has been promoted" : "was created without it"}, so it accepts writes`,
  };
  return (["shards", "replicationFactor", "virtualNodes", "standby"] as const)
    .filter((name) => isGiven(name) && problems[name] !== false)
    .map(
      (name) =>
        `${flagOf(name)} ${settings[name]} has no effect: it applies only to a new cluster, and ${problems[name]}`,
    );
}

/** A cluster that has grown may keep running with its original --shards. */
function shardsProblem(given: Settings["shards"], map: ClusterMap): string | false {
  if (given === "auto") {
    const advice =
      "this cluster does not split automatically; turn that on with `titan shards auto`";
    return map.isAutoSplit !== true && advice;
  }
  const { count, foundingCount } = layoutOf(map);
  if (given === foundingCount || given === count) return false;
  const advice = given > count ? `; raise that with \`titan shards grow ${given}\`` : "";
  const now = count === foundingCount ? "" : ` and has ${count} now`;
  return `this cluster was created with ${foundingCount}${now}${advice}`;
}
