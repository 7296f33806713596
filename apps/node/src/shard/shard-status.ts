/** Combines the figures of a replica's Raft group and store. */
import type { NodeStatus } from "@titan/raft";
import { keyspacePrefix, SYSTEM_KEYSPACE } from "../model/kv/keyspace.js";
import type { ShardMachine } from "./shard-machine.js";
import type { ShardStatus } from "./shard-replica.js";
import { isStoreError } from "./store/store-errors.js";

/** After a split, a shard's own keys are counted if the store has at most this many, else estimated. */
const MAX_COUNTED_KEYS = 8192;

type Machine = Pick<
  ShardMachine,
  "stats" | "ownRecords" | "layout" | "db" | "revision" | "appliedIndex"
>;

export function shardStatus(shard: number, status: NodeStatus, machine: Machine): ShardStatus {
  // A failed store has no figures, but its replica still reports a status.
  const store = machine.stats();
  const { voters, votersOutgoing, learners } = status.config;
  const { generation = 0, seal, trim } = machine.layout ?? {};
  const stored = Math.max(0, (store?.keys ?? 0) - machine.ownRecords);
  const keys = trim === undefined || stored === 0 ? stored : ownKeys(machine, stored, trim.removed);
  const revisionOffset = machine.revision - machine.appliedIndex;
  return {
    shard,
    role: roleOf(status),
    leader: status.leader,
    term: status.term,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    keys,
    liveBytes: Math.round((store?.liveBytes ?? 0) * (stored === 0 ? 1 : keys / stored)),
    deadBytes: store?.deadBytes ?? 0,
    indexBytes: store?.indexBytes ?? 0,
    dataFiles: store?.files.length ?? 0,
    voters,
    votersOutgoing,
    learners,
    lag: new Map(
      status.members.map(({ id, match }) => [id, Math.max(0, status.lastIndex - match)]),
    ),
    ...(revisionOffset > 0 && { revisionOffset }),
    ...(generation > 0 && { generation }),
    ...(seal !== undefined && { isSealed: true }),
    ...(trim !== undefined && { isTrimming: true }),
  };
}

/**
 * Returns how many keys this shard owns while its store still has keys of the other half of a split.
 * The estimate assumes that hashing gives both halves equally many.
 */
function ownKeys({ db }: Machine, stored: number, removed: number): number {
  const estimate = Math.min(stored, Math.round((stored + removed) / 2));
  if (stored > MAX_COUNTED_KEYS) return estimate;
  try {
    return Array.from(db.keysSync({ gte: keyspacePrefix(SYSTEM_KEYSPACE + 1) })).length;
  } catch (error) {
    if (isStoreError(error)) return estimate;
    throw error;
  }
}

function roleOf({ id, role, config }: NodeStatus): ShardStatus["role"] {
  if (role === "leader") return "leader";
  if (config.learners.includes(id)) return "learner";
  return role === "follower" ? "follower" : "candidate";
}
