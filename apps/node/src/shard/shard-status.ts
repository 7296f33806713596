/** Combines the figures of a replica's Raft group and store. */
import type { NodeStatus } from "@titan/raft";
import type { ShardMachine } from "./shard-machine.js";
import type { ShardStatus } from "./shard-replica.js";

export function shardStatus(
  shard: number,
  status: NodeStatus,
  machine: Pick<ShardMachine, "stats" | "ownRecords">,
): ShardStatus {
  // A failed store has no figures, but its replica still reports a status.
  const store = machine.stats();
  const { voters, votersOutgoing, learners } = status.config;
  return {
    shard,
    role: roleOf(status),
    leader: status.leader,
    term: status.term,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    keys: Math.max(0, (store?.keys ?? 0) - machine.ownRecords),
    liveBytes: store?.liveBytes ?? 0,
    deadBytes: store?.deadBytes ?? 0,
    dataFiles: store?.files.length ?? 0,
    voters,
    votersOutgoing,
    learners,
    lag: new Map(
      status.members.map(({ id, match }) => [id, Math.max(0, status.lastIndex - match)]),
    ),
  };
}

function roleOf({ id, role, config }: NodeStatus): ShardStatus["role"] {
  if (role === "leader") return "leader";
  if (config.learners.includes(id)) return "learner";
  return role === "follower" ? "follower" : "candidate";
}
