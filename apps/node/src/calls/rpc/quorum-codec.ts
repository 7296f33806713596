/**
 * Converts the options and results of calls on quorum keyspaces from and to protobuf messages.
 * *Siblings* are a key's concurrent values, and a *context* is a token with which a later write
 * replaces the siblings that it covers.
 */

import { fromRead } from "@titan/kv-common";
import {
  Consistency,
  type GetRequest,
  type GetResponse,
  type Keyspace,
  QuorumLevel as Level,
  type QuorumOptions,
  type Versions as VersionsMessage,
} from "@titan/proto";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import type { Versions } from "../../model/kv/versions.js";
import type { MapKeyspace, QuorumLevel } from "../../model/map/cluster-map.js";
import type { QuorumLevels, ReadLevel } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";
import { toReadLevel } from "./kv-codec.js";

const NOTHING = new Uint8Array(0);
const DEFAULT_LEVELS: QuorumLevels = {};
const LEVELS = new Map<Level, QuorumLevel | undefined>([
  [Level.UNSPECIFIED, undefined],
  [Level.ONE, 1],
  [Level.QUORUM, "quorum"],
  [Level.ALL, "all"],
]);

/** @throws KvError `NOT_QUORUM_KEYSPACE`, `FIELD_INVALID` */
export function toLevels(
  options: QuorumOptions | undefined,
  { name, quorum }: MapKeyspace,
): QuorumLevels {
  if (options === undefined) return DEFAULT_LEVELS;
  if (quorum === undefined) {
    const message = `keyspace ${name} is a Raft keyspace: R, W, siblings and contexts need a quorum keyspace`;
    throw new KvError({ code: "NOT_QUORUM_KEYSPACE", message, metadata: { keyspace: name } });
  }
  if (!LEVELS.has(options.level)) {
    throw invalidField("quorum.level", `${String(options.level)} is not a known value`);
  }
  const level = LEVELS.get(options.level);
  return { r: options.r || level, w: options.w || level };
}

/** The level of a get or scan in either kind of keyspace. */
export function toKeyspaceLevel(
  { read, quorum, allowUnconfirmed }: Pick<GetRequest, "read" | "quorum" | "allowUnconfirmed">,
  keyspace: MapKeyspace,
  router: Pick<Router, "checkShards">,
): ReadLevel {
  const level = toReadLevel(read, router);
  const { r } = toLevels(quorum, keyspace);
  if (keyspace.quorum === undefined)
    return allowUnconfirmed ? { ...level, allowUnconfirmed } : level;
  const isBounded = level.maxStalenessMs > 0 || level.atLeast.size > 0;
  if (isBounded || read?.consistency === Consistency.LINEARIZABLE) {
    throw needsRaft("a read with guaranteed freshness", keyspace, "use one, quorum or all");
  }
  return { ...level, r: r ?? (level.consistency === "stale" ? 1 : undefined) };
}

export function needsRaft(what: string, { name }: MapKeyspace, advice: string): KvError {
  const message = `${what} needs consensus, and ${name} is a quorum keyspace: ${advice}`;
  return new KvError({ code: "NEEDS_CONSENSUS", message, metadata: { keyspace: name } });
}

export function fromQuorumRead(
  versions: Versions,
  options: QuorumOptions | undefined,
): GetResponse {
  const { siblings, shard, nowMs } = versions;
  const [newest] = siblings;
  const entry = newest && { value: newest.value, expiresAtMs: newest.expiresAtMs, revision: 0 };
  const response: GetResponse = fromRead(entry, { shard, shardRevision: 0, nowMs });
  return withVersions(response, versions, options);
}

/**
 * Adds the number of siblings to a response that has the newest value. If the client asked for the
 * siblings, they replace that value.
 */
export function withVersions<Answer extends Pick<GetResponse, "value" | "versions">>(
  answer: Answer,
  versions: Versions,
  options: QuorumOptions | undefined,
): Answer {
  answer.versions = { count: versions.siblings.length, siblings: [], context: undefined };
  if (options?.siblings !== true) return answer;
  answer.value = NOTHING;
  answer.versions.context = versions.context;
  answer.versions.siblings = versions.siblings.map(({ value, writtenAtMs, expiresAtMs }) => ({
    value,
    writtenAtMs,
    expiresAtMs,
    ttlMs: expiresAtMs === undefined ? undefined : Math.max(0, expiresAtMs - versions.nowMs),
  }));
  return answer;
}

/**
 * Builds the response to a quorum write. It has no values, because the caller may lack the read
 * permission. It has a context only if there are no other writers' values, which the caller could
 * otherwise replace unseen.
 */
export function fromQuorumWrite(
  versions: Versions & { readonly hasOthers: boolean },
  options: QuorumOptions | undefined,
): VersionsMessage {
  const count = versions.siblings.length;
  const context = options?.siblings && !versions.hasOthers ? versions.context : undefined;
  return { count, siblings: [], context };
}

export function toKeyspaceMessage(
  { name, defaultTtlMs, quorum }: MapKeyspace,
  replicationFactor: number,
): Keyspace {
  if (quorum === undefined) return { name, defaultTtlMs };
  const countOf = (level: QuorumLevel): number =>
    typeof level === "number" ? level : { quorum: 0, all: replicationFactor }[level];
  const { r, w, sloppy, savedRules = false } = quorum;
  return { name, defaultTtlMs, quorum: { r: countOf(r), w: countOf(w), sloppy, savedRules } };
}
